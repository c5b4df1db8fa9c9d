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
                description: |-
                  Length of the announced IPv4 prefixes; 32 by default. An aggregate draws the traffic of all its
                  addresses, so do not use it alone with policy Local.
                format: int32
                minimum: 1.0
                nullable: true
                type: integer
              aggregationLengthV6:
                description: Length of the announced IPv6 prefixes; 128 by default.
                format: int32
                nullable: true
                type: integer
              asPathPrepend:
                description: |-
                  Repeats the own AS number so many more times in the path, only for eBGP. If several advertisements
                  match a route, the highest counts. A drained node adds three.
                format: int32
                maximum: 10.0
                minimum: 1.0
                nullable: true
                type: integer
              communities:
                description: Values such as `65000:1` and `large:1:2:3`, or names from a Community.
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
              localPref:
                description: >-
                  Local preference, only for iBGP. If several advertisements match a route, the
                  highest counts.
                format: int64
                nullable: true
                type: integer
              nodeSelectors:
                description: Nodes that export the routes. Empty means all nodes.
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
              peers:
                description: Peers by name. Empty means all peers.
                items:
                  type: string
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
        title: BGPAdvertisement
        type: object
    served: true
    storage: true
    subresources:
      status: {}
