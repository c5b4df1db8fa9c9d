# Generated from the types in shared/api by `make reference`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: l2advertisements.metallb.io
spec:
  group: metallb.io
  names:
    kind: L2Advertisement
    plural: l2advertisements
    singular: l2advertisement
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.ipAddressPools
      name: IPAddressPools
      type: string
    - jsonPath: .spec.ipAddressPoolSelectors
      name: IPAddressPool Selectors
      type: string
    - jsonPath: .spec.interfaces
      name: Interfaces
      type: string
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for L2AdvertisementSpec via `CustomResource`
        properties:
          spec:
            description: L2Advertisement announces the addresses of pools on the LAN by ARP and NDP.
            properties:
              interfaces:
                description: |-
                  Names of interfaces to announce on, with `*` at the end as a wildcard. Empty means
                  every suitable interface.
                items:
                  type: string
                type: array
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
              nodeSelectors:
                description: Nodes that may announce. Empty means all nodes.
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
              preferredNodeSelectors:
                description: Preferences among the nodes that may announce. An IP moves to a preferred node.
                items:
                  description: A node preference.
                  properties:
                    preference:
                      description: The preferred nodes.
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
                    weight:
                      description: >-
                        Weight from 1 to 100. The weights of all preferences that match a node are
                        added.
                      format: int32
                      maximum: 100.0
                      minimum: 1.0
                      type: integer
                  required:
                  - preference
                  - weight
                  type: object
                type: array
              serviceSelectors:
                description: Services that are announced. Empty means all Services.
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
            type: object
          status:
            type: object
        title: L2Advertisement
        type: object
    served: true
    storage: true
    subresources:
      status: {}
