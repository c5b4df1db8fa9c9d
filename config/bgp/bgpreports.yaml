apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: bgpreports.ferrolb.io
spec:
  group: ferrolb.io
  names: {kind: BGPReport, plural: bgpreports, singular: bgpreport}
  scope: Namespaced
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          description: The BGP sessions and exports of the node with this name.
          type: object
          properties:
            spec:
              type: object
              properties:
                nodeFailed: {type: boolean, description: Set by the controller; the node withdraws its routes.}
            status:
              description: The same as /state of ferrolb-bgp. Between two pods, only node and awaited.
              type: object
              x-kubernetes-preserve-unknown-fields: true
