# Each Service without an address says the true cause and the next step.
- test: without any configuration a Service says so, and gets its address with the first one
  steps:
    - create: {name: x}
    - expect: {x: {reason: NoConfiguration, message: [there is no configuration, create an IPAddressPool]}}
    - configure: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
    - expect: {x: [10.9.0.0]}
- test: under a broken first configuration a Service names the fault, and the next one
  config: {pools: [{name: a, addresses: [10.9.0.254]}]}
  steps:
    - create: {name: x}
    - expect: {x: {reason: NoConfiguration, message: ["pools[0].addresses[0]", "write \"10.9.0.254/32\""]}}
    - configure: "pools:\n- name: a\n   addresses: []\n"
    - expect: {x: {reason: NoConfiguration, message: [invalid YAML]}}
    - restart
    - expect: {x: {reason: NoConfiguration, message: [invalid YAML]}}
    - configure: {pools: [{name: a, addresses: [10.9.0.254/32]}]}
    - expect: {x: [10.9.0.254]}
- test: a broken second configuration takes nothing and serves new Services as before
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.0]}
    - configure: "pools: 7"
    - restart
    - create: {name: w}
    - expect: {x: [10.9.0.0], w: [10.9.0.1]}
- test: a Service whose deletion hangs keeps its address, and who waits for it is told
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: x, finalizers: [example.com/hangs]}
    - expect: {x: [10.9.0.1]}
    - delete: x
    - create: {name: w}
    - create: {name: z, spec: {loadBalancerIP: 10.9.0.1}}
    - expect:
        w: {reason: NoAddressAvailable, message: [Service default/x is being deleted, until its finalizers are removed]}
        z: {reason: RequestedAddressUnavailable, message: [10.9.0.1 is held by Service default/x, until its finalizers are removed]}
    - change: {name: x, finalizers: []}
    - expect: {z: [10.9.0.1], w: {reason: NoAddressAvailable}}
- test: whoever waits for the address of another tenant's Service does not see the text of its finalizers
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  namespaces: {mallory: {}}
  steps:
    - create: {name: mallory/x, finalizers: [example.com/your-password-has-expired]}
    - expect: {mallory/x: [10.9.0.1]}
    - delete: mallory/x
    - create: {name: w}
    - create: {name: z, spec: {loadBalancerIP: 10.9.0.1}}
    - expect:
        w: {reason: NoAddressAvailable, message: [Service mallory/x is being deleted], without: [password]}
        z: {reason: RequestedAddressUnavailable, message: [Service mallory/x is being deleted], without: [password]}
