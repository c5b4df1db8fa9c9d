# Generated from the types in shared/api by `make reference`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: bfdprofiles.metallb.io
spec:
  group: metallb.io
  names:
    kind: BFDProfile
    plural: bfdprofiles
    singular: bfdprofile
  scope: Namespaced
  versions:
  - name: v1beta1
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for BFDProfileSpec via `CustomResource`
        properties:
          spec:
            description: BFDProfile configures failure detection for BGP sessions.
            properties:
              detectMultiplier:
                description: Number of missed packets after which the session is down; 3 by default.
                format: int32
                maximum: 255.0
                minimum: 2.0
                nullable: true
                type: integer
              echoInterval:
                description: "Without effect: BIRD has no echo mode."
                format: int32
                maximum: 60000.0
                minimum: 10.0
                nullable: true
                type: integer
              echoMode:
                description: Without effect, apart from a ConfigWarning Event.
                nullable: true
                type: boolean
              minimumTtl:
                description: Without effect, apart from a ConfigWarning Event.
                format: int32
                maximum: 254.0
                minimum: 1.0
                nullable: true
                type: integer
              passiveMode:
                description: Whether the peer must start the session.
                nullable: true
                type: boolean
              receiveInterval:
                description: Minimum interval between received packets, in milliseconds; 300 by default.
                format: int32
                maximum: 60000.0
                minimum: 10.0
                nullable: true
                type: integer
              transmitInterval:
                description: Minimum interval between sent packets, in milliseconds; 300 by default.
                format: int32
                maximum: 60000.0
                minimum: 10.0
                nullable: true
                type: integer
            type: object
          status:
            type: object
        title: BFDProfile
        type: object
    served: true
    storage: true
    subresources:
      status: {}
