apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: speakerreports.ferrolb.io
spec:
  group: ferrolb.io
  names: {kind: SpeakerReport, plural: speakerreports, singular: speakerreport}
  scope: Namespaced
  versions:
    - name: v1
      served: true
      storage: true
      additionalPrinterColumns:
        - {name: Reporting Node, type: string, jsonPath: .status.node}
        - {name: Service Name, type: string, jsonPath: .status.serviceName}
        - {name: Service Namespace, type: string, jsonPath: .status.serviceNamespace}
      schema:
        openAPIV3Schema:
          description: >-
            A speaker's report to the controller: why a Service is not announced, which addresses and
            settings the node has, which other nodes are silent, or what the speaker has witnessed.
          type: object
          properties:
            spec: {type: object}
            status:
              type: object
              properties:
                node: {type: string, description: The reporting node.}
                serviceName: {type: string, description: The Service that is not announced.}
                serviceNamespace: {type: string, description: The namespace of that Service.}
                conflicts:
                  description: By address, the other host that uses the address or is probing it.
                  type: object
                  maxProperties: 64
                  additionalProperties:
                    type: object
                    properties:
                      mac: {type: string}
                      probing: {type: boolean}
                unannounced:
                  description: By address, why no node may announce the address.
                  type: object
                  maxProperties: 64
                  additionalProperties:
                    type: object
                    properties:
                      reason: {type: string, description: The reason of the condition ferrolb.io/Announced.}
                      nodes:
                        description: The nodes, grouped by their own reason.
                        type: array
                        maxItems: 64
                        items:
                          type: object
                          properties:
                            reason: {type: string}
                            count: {type: integer}
                            nodes: {type: array, maxItems: 3, items: {type: string}, description: The first names.}
                            taint: {type: string, description: The taint that drains the nodes.}
                            of: {type: string, description: The node that has the address itself.}
                            network: {type: string, description: The network with this broadcast address.}
                            what: {type: string, description: The use for which the standards reserve the address.}
                networks:
                  description: The node's own addresses, with their prefix lengths.
                  type: array
                  maxItems: 64
                  items: {type: string}
                silentNodes:
                  description: The other nodes whose kernel replies to no probe.
                  type: array
                  maxItems: 64
                  items: {type: string}
                graceSeconds:
                  description: For how long the marks of those nodes' pods must wait.
                  type: integer
                  minimum: 0
                  maximum: 60
                podsLackDetours:
                  description: This node's pods get no lasting detours around those nodes, so the marks should cover all Services.
                  type: boolean
                facts:
                  description: The absent nodes, moves and outages that the speaker has witnessed lately, for the history.
                  type: array
                  maxItems: 256
                  items: {type: object, x-kubernetes-preserve-unknown-fields: true}
                settings:
                  description: The speaker's effective settings, by the names of their flags.
                  type: object
                  properties:
                    loadBalancerClass: {type: string}
                    defaultClass: {type: boolean}
                    drainTaints: {type: array, maxItems: 64, items: {type: string}}
                    ignoreExcludeLabel: {type: boolean}
                    gossipPort: {type: integer}
