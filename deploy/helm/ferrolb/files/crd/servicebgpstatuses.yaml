# Generated from the types in shared/api by `make reference`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: servicebgpstatuses.metallb.io
spec:
  group: metallb.io
  names:
    kind: ServiceBGPStatus
    plural: servicebgpstatuses
    singular: servicebgpstatus
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.node
      name: Node
      type: string
    - jsonPath: .status.serviceName
      name: Service Name
      type: string
    - jsonPath: .status.serviceNamespace
      name: Service Namespace
      type: string
    - jsonPath: .status.peers
      name: Peers
      type: string
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for ServiceBGPStatusSpec via `CustomResource`
        properties:
          spec:
            description: >-
              ServiceBGPStatus reports the peers to which one node exports the addresses of
              one Service. The spec is empty.
            type: object
          status:
            description: The node that exports the addresses of a Service, and its peers.
            nullable: true
            properties:
              node:
                description: Name of the exporting node.
                nullable: true
                type: string
              peers:
                description: Names of the peers.
                items:
                  type: string
                nullable: true
                type: array
              serviceName:
                description: Name of the Service.
                nullable: true
                type: string
              serviceNamespace:
                description: Namespace of the Service.
                nullable: true
                type: string
            type: object
        title: ServiceBGPStatus
        type: object
    served: true
    storage: true
    subresources:
      status: {}
