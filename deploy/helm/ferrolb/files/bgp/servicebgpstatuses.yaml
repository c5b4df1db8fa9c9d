apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: servicebgpstatuses.metallb.io
  labels: {app.kubernetes.io/component: crd}
spec:
  group: metallb.io
  names: {kind: ServiceBGPStatus, plural: servicebgpstatuses, singular: servicebgpstatus}
  scope: Namespaced
  versions:
    - name: v1beta1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
        - {name: Node, type: string, jsonPath: .status.node}
        - {name: Service Name, type: string, jsonPath: .status.serviceName}
        - {name: Service Namespace, type: string, jsonPath: .status.serviceNamespace}
        - {name: Peers, type: string, jsonPath: .status.peers}
      schema:
        openAPIV3Schema:
          description: The peers to which one node exports the addresses of one Service.
          type: object
          properties:
            spec: {type: object}
            status:
              type: object
              properties:
                node: {type: string}
                serviceName: {type: string}
                serviceNamespace: {type: string}
                peers: {type: array, items: {type: string}}
