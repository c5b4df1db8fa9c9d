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
              myASN:
                description: Local AS number.
                format: int64
                maximum: 4294967295.0
                minimum: 0.0
                type: integer
              peerASN:
                description: AS number of the peer.
                format: int64
                maximum: 4294967295.0
                minimum: 0.0
                nullable: true
                type: integer
              peerAddress:
                description: Address of the peer.
                nullable: true
                type: string
            required:
            - myASN
            type: object
            x-kubernetes-preserve-unknown-fields: true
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
              myASN:
                description: Local AS number.
                format: int64
                maximum: 4294967295.0
                minimum: 0.0
                type: integer
              peerASN:
                description: AS number of the peer.
                format: int64
                maximum: 4294967295.0
                minimum: 0.0
                nullable: true
                type: integer
              peerAddress:
                description: Address of the peer.
                nullable: true
                type: string
            required:
            - myASN
            type: object
            x-kubernetes-preserve-unknown-fields: true
          status:
            type: object
        title: BGPPeer
        type: object
    served: true
    storage: false
    subresources:
      status: {}
