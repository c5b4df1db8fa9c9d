# Generated from the types in shared/api by `make reference`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: bgppeers.metallb.io
spec:
  group: metallb.io
  names:
    kind: BGPPeer
    plural: bgppeers
    singular: bgppeer
  scope: Namespaced
  versions:
  - name: v1beta2
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for BGPPeerSpec via `CustomResource`
        properties:
          spec:
            description: BGPPeer is a BGP neighbour.
            properties:
              bfdProfile:
                description: Name of a BFDProfile.
                nullable: true
                type: string
              connectTime:
                description: Interval of connection attempts; 5 s by default.
                nullable: true
                type: string
              disableMP:
                description: Deprecated and without effect.
                nullable: true
                type: boolean
              dualStackAddressFamily:
                description: >-
                  Whether the session carries both IP families, and not only that of
                  `peerAddress`.
                nullable: true
                type: boolean
              dynamicASN:
                description: "`internal` or `external`, in place of `peerASN`."
                nullable: true
                type: string
              ebgpMultiHop:
                description: Multihop for an eBGP peer in the node's subnet. Other peers get multihop anyway.
                nullable: true
                type: boolean
              enableGracefulRestart:
                description: Whether the router keeps the routes for up to 20 s while the pod is replaced.
                nullable: true
                type: boolean
              holdTime:
                description: "Hold time, such as `9s`. Unset or `0s`: three times `keepaliveTime`, or 90 s."
                nullable: true
                type: string
              interface:
                description: |-
                  Interface for unnumbered BGP, in place of `peerAddress`. Exactly one neighbour must send IPv6
                  router advertisements there.
                nullable: true
                type: string
              keepaliveTime:
                description: Interval of keepalives; a third of the hold time by default.
                nullable: true
                type: string
              localASN:
                description: AS number that this peer sees in place of `myASN`.
                format: int64
                maximum: 4294967295.0
                minimum: 0.0
                nullable: true
                type: integer
              myASN:
                description: AS number of the nodes.
                format: int64
                maximum: 4294967295.0
                minimum: 0.0
                type: integer
              nodeSelectors:
                description: Nodes that open the session. Empty means all nodes.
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
              password:
                description: "TCP MD5 password: up to 80 bytes, without a double quote or a line break."
                nullable: true
                type: string
              passwordSecret:
                description: >-
                  Secret of type `kubernetes.io/basic-auth` with the password. It is read every
                  ten seconds.
                nullable: true
                properties:
                  name:
                    description: Name of the Secret.
                    nullable: true
                    type: string
                  namespace:
                    description: "Without effect: the Secret is in the namespace of MetalLB's resources."
                    nullable: true
                    type: string
                type: object
                x-kubernetes-map-type: atomic
              peerASN:
                description: AS number of the peer.
                format: int64
                maximum: 4294967295.0
                minimum: 0.0
                nullable: true
                type: integer
              peerAddress:
                description: Address of the peer; 127.0.0.1 for a routing daemon on the node.
                nullable: true
                type: string
              peerPort:
                description: TCP port of the peer; 179 by default.
                format: int64
                nullable: true
                type: integer
              routerID:
                description: BGP identifier; by default the Node's IPv4 address, or else a hash of its name.
                nullable: true
                type: string
              sourceAddress:
                description: >-
                  Local address of the session. Use `nodeSelectors` to select the node that has
                  it.
                nullable: true
                type: string
              vrf:
                description: VRF of the session, which must exist on the node.
                nullable: true
                type: string
            required:
            - myASN
            type: object
          status:
            type: object
        title: BGPPeer
        type: object
    served: true
    storage: true
    subresources:
      status: {}
  - deprecated: true
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for BGPPeerSpec via `CustomResource`
        properties:
          spec:
            description: BGPPeer is a BGP neighbour.
            properties:
              bfdProfile:
                description: Name of a BFDProfile.
                nullable: true
                type: string
              connectTime:
                description: Interval of connection attempts; 5 s by default.
                nullable: true
                type: string
              disableMP:
                description: Deprecated and without effect.
                nullable: true
                type: boolean
              dualStackAddressFamily:
                description: >-
                  Whether the session carries both IP families, and not only that of
                  `peerAddress`.
                nullable: true
                type: boolean
              dynamicASN:
                description: "`internal` or `external`, in place of `peerASN`."
                nullable: true
                type: string
              ebgpMultiHop:
                description: Multihop for an eBGP peer in the node's subnet. Other peers get multihop anyway.
                nullable: true
                type: boolean
              enableGracefulRestart:
                description: Whether the router keeps the routes for up to 20 s while the pod is replaced.
                nullable: true
                type: boolean
              holdTime:
                description: "Hold time, such as `9s`. Unset or `0s`: three times `keepaliveTime`, or 90 s."
                nullable: true
                type: string
              interface:
                description: |-
                  Interface for unnumbered BGP, in place of `peerAddress`. Exactly one neighbour must send IPv6
                  router advertisements there.
                nullable: true
                type: string
              keepaliveTime:
                description: Interval of keepalives; a third of the hold time by default.
                nullable: true
                type: string
              localASN:
                description: AS number that this peer sees in place of `myASN`.
                format: int64
                maximum: 4294967295.0
                minimum: 0.0
                nullable: true
                type: integer
              myASN:
                description: AS number of the nodes.
                format: int64
                maximum: 4294967295.0
                minimum: 0.0
                type: integer
              nodeSelectors:
                description: Nodes that open the session. Empty means all nodes.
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
              password:
                description: "TCP MD5 password: up to 80 bytes, without a double quote or a line break."
                nullable: true
                type: string
              passwordSecret:
                description: >-
                  Secret of type `kubernetes.io/basic-auth` with the password. It is read every
                  ten seconds.
                nullable: true
                properties:
                  name:
                    description: Name of the Secret.
                    nullable: true
                    type: string
                  namespace:
                    description: "Without effect: the Secret is in the namespace of MetalLB's resources."
                    nullable: true
                    type: string
                type: object
                x-kubernetes-map-type: atomic
              peerASN:
                description: AS number of the peer.
                format: int64
                maximum: 4294967295.0
                minimum: 0.0
                nullable: true
                type: integer
              peerAddress:
                description: Address of the peer; 127.0.0.1 for a routing daemon on the node.
                nullable: true
                type: string
              peerPort:
                description: TCP port of the peer; 179 by default.
                format: int64
                nullable: true
                type: integer
              routerID:
                description: BGP identifier; by default the Node's IPv4 address, or else a hash of its name.
                nullable: true
                type: string
              sourceAddress:
                description: >-
                  Local address of the session. Use `nodeSelectors` to select the node that has
                  it.
                nullable: true
                type: string
              vrf:
                description: VRF of the session, which must exist on the node.
                nullable: true
                type: string
            required:
            - myASN
            type: object
          status:
            type: object
        title: BGPPeer
        type: object
    served: true
    storage: false
    subresources:
      status: {}
