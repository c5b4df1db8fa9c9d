# Generated from the types in shared/api by `make reference`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: bgpadvertisements.metallb.io
spec:
  group: metallb.io
  names:
    kind: BGPAdvertisement
    plural: bgpadvertisements
    singular: bgpadvertisement
  scope: Namespaced
  versions:
  - name: v1beta1
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for BGPAdvertisementSpec via `CustomResource`
        properties:
          spec:
            description: BGPAdvertisement announces addresses by BGP.
            properties:
              aggregationLength:
                description: Length of the announced IPv4 prefixes.
                format: int32
                minimum: 1.0
                nullable: true
                type: integer
              aggregationLengthV6:
                description: Length of the announced IPv6 prefixes.
                format: int32
                nullable: true
                type: integer
              ipAddressPoolSelectors:
                description: Pools by label.
                items:
                  description: |-
                    A Kubernetes label selector. All requirements must match; an empty selector matches
                    everything.
                  properties:
                    matchExpressions:
                      description: Further requirements.
                      items:
                        description: A requirement on a label.
                        properties:
                          key:
                            description: The label key.
                            type: string
                          operator:
                            description: In, NotIn, Exists or DoesNotExist.
                            type: string
                          values:
                            description: Distinct values for In and NotIn; empty for Exists and DoesNotExist.
                            items:
                              type: string
                            type: array
                        required:
                        - key
                        - operator
                        type: object
                      type: array
                    matchLabels:
                      additionalProperties:
                        type: string
                      description: Labels that must have these values.
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                type: array
              ipAddressPools:
                description: Pools by name. Without names and selectors, all pools.
                items:
                  type: string
                type: array
            type: object
            x-kubernetes-preserve-unknown-fields: true
          status:
            type: object
        title: BGPAdvertisement
        type: object
    served: true
    storage: true
    subresources:
      status: {}
