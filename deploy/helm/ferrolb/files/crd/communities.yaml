# Generated from the types in shared/api by `make reference`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: communities.metallb.io
spec:
  group: metallb.io
  names:
    kind: Community
    plural: communities
    singular: community
  scope: Namespaced
  versions:
  - name: v1beta1
    schema:
      openAPIV3Schema:
        description: Auto-generated derived type for CommunitySpec via `CustomResource`
        properties:
          spec:
            description: Community defines names for BGP communities.
            properties:
              communities:
                description: The names.
                items:
                  description: A named BGP community.
                  properties:
                    name:
                      default: ""
                      description: The name.
                      type: string
                    value:
                      default: ""
                      description: "`16bit:16bit`, or `large:32bit:32bit:32bit`."
                      type: string
                  type: object
                type: array
            type: object
          status:
            type: object
        title: Community
        type: object
    served: true
    storage: true
    subresources:
      status: {}
