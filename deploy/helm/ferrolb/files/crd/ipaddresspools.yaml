# Generated from the types in shared/api by `make reference`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: ipaddresspools.metallb.io
spec:
  group: metallb.io
  names:
    kind: IPAddressPool
    plural: ipaddresspools
    singular: ipaddresspool
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.autoAssign
      name: Auto Assign
      type: boolean
    - jsonPath: .spec.avoidBuggyIPs
      name: Avoid Buggy IPs
      type: boolean
    - jsonPath: .spec.addresses
      name: Addresses
      type: string
    - jsonPath: .status.assignedIPv4
      name: Used IPv4
      type: integer
    - jsonPath: .status.availableIPv4
      name: Free IPv4
      type: integer
    - jsonPath: .status.assignedIPv6
      name: Used IPv6
      type: integer
    - jsonPath: .status.availableIPv6
      name: Free IPv6
      type: integer
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for IPAddressPoolSpec via `CustomResource`
        properties:
          spec:
            description: IPAddressPool is a pool of addresses for Services of type LoadBalancer.
            properties:
              addresses:
                description: Prefixes (10.0.0.0/24) and ranges (10.0.0.1-10.0.0.9), IPv4 or IPv6.
                items:
                  type: string
                type: array
              autoAssign:
                default: true
                description: Whether Services may get an address from this pool without requesting it.
                type: boolean
              avoidBuggyIPs:
                default: false
                description: Whether IPv4 addresses that end in .0 or .255 are skipped.
                type: boolean
              serviceAllocation:
                description: Which Services may use the pool. Without it, all Services.
                nullable: true
                properties:
                  fallback:
                    default: true
                    description: |-
                      Whether an allowed Service may get an address from a general pool when its own pools
                      are exhausted.
                    type: boolean
                  maxPerNamespace:
                    description: Maximum number of addresses per namespace and IP family.
                    format: int64
                    maximum: 4294967295.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  namespaceSelectors:
                    description: Allowed namespaces by label.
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
                  namespaces:
                    description: Allowed namespaces by name.
                    items:
                      type: string
                    type: array
                  priority:
                    default: 0
                    description: Priority of the pool. Lower values are tried first; 0 is tried last.
                    format: int64
                    type: integer
                  serviceSelectors:
                    description: Allowed Services by label. Empty means all Services.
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
            required:
            - addresses
            type: object
          status:
            description: Usage of a pool.
            nullable: true
            properties:
              assignedIPv4:
                description: IPv4 addresses in use.
                format: int64
                type: integer
              assignedIPv6:
                description: IPv6 addresses in use.
                format: int64
                type: integer
              availableIPv4:
                description: Free IPv4 addresses.
                format: int64
                type: integer
              availableIPv6:
                description: Free IPv6 addresses, at most the largest 64-bit integer.
                format: int64
                type: integer
            required:
            - assignedIPv4
            - assignedIPv6
            - availableIPv4
            - availableIPv6
            type: object
        required:
        - spec
        title: IPAddressPool
        type: object
    served: true
    storage: true
    subresources:
      status: {}
