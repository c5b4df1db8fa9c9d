apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: speakerreports.ferrolb.io
spec:
  group: ferrolb.io
  names: {kind: SpeakerReport, plural: speakerreports, singular: speakerreport}
  scope: Namespaced
  versions:
    - name: v1
      served: true
      storage: true
      additionalPrinterColumns:
        - {name: Reporting Node, type: string, jsonPath: .status.node}
        - {name: Service Name, type: string, jsonPath: .status.serviceName}
        - {name: Service Namespace, type: string, jsonPath: .status.serviceNamespace}
      schema:
        openAPIV3Schema:
          description: >-
            A speaker's report to the controller. The annotations say why a Service is not announced,
            which addresses the node has, or which other nodes are silent.
          type: object
          properties:
            spec: {type: object}
            status:
              type: object
              properties:
                node: {type: string, description: The reporting node.}
                serviceName: {type: string, description: The Service that is not announced.}
                serviceNamespace: {type: string, description: The namespace of that Service.}
