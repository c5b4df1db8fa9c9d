# Requests that can all be met together are met. Otherwise each Service keeps its address.
- test: two Services swap their addresses, even at their quota
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9], serviceAllocation: {maxPerNamespace: 2}}]}
  steps:
    - create: {name: a, spec: {loadBalancerIP: 10.9.0.1}}
    - create: {name: b, spec: {loadBalancerIP: 10.9.0.2}}
    - change: {name: a, spec: {loadBalancerIP: 10.9.0.2}}
    - expect: {a: {has: [10.9.0.1], reason: RequestedAddressUnavailable}, b: [10.9.0.2]}
    - change: {name: b, spec: {loadBalancerIP: 10.9.0.1}}
    - expect: {a: [10.9.0.2], b: [10.9.0.1]}
- test: dual-stack Services swap one family while no controller runs
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.2, "fd09::1-fd09::2"]}]}
  steps:
    - create: {name: a, spec: {ipFamilyPolicy: RequireDualStack}}
    - create: {name: b, spec: {ipFamilyPolicy: RequireDualStack}}
    - stop
    - change: {name: a, annotations: {metallb.io/loadBalancerIPs: "10.9.0.2,fd09::1"}}
    - change: {name: b, annotations: {metallb.io/loadBalancerIPs: "10.9.0.1,fd09::2"}}
    - restart
    - expect: {a: [10.9.0.2, "fd09::1"], b: [10.9.0.1, "fd09::2"]}
- test: a swap waits while a third Service requests one of the addresses
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  steps:
    - create: {name: a}
    - create: {name: b}
    - create: {name: c}
    - change: {name: a, spec: {loadBalancerIP: 10.9.0.3}}
    - change: {name: b, spec: {loadBalancerIP: 10.9.0.3}}
    - change: {name: c, spec: {loadBalancerIP: 10.9.0.2}}
    - expect:
        b: {has: [10.9.0.2], reason: RequestedAddressUnavailable}
        c: {has: [10.9.0.3], reason: RequestedAddressUnavailable}
    - delete: a
    - expect: {b: [10.9.0.3], c: [10.9.0.2]}
- test: a swap waits until the pools admit both Services
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}, {name: b, addresses: [10.9.1.1/32], serviceAllocation: {serviceSelectors: [{matchLabels: {team: b}}]}}]}
  steps:
    - create: {name: a}
    - create: {name: b, labels: {team: b}}
    - change: {name: a, spec: {loadBalancerIP: 10.9.1.1}}
    - change: {name: b, spec: {loadBalancerIP: 10.9.0.1}}
    - expect:
        a: {has: [10.9.0.1], reason: RequestedAddressUnavailable}
        b: {has: [10.9.1.1], reason: RequestedAddressUnavailable}
    - change: {name: a, labels: {team: b}}
    - expect: {a: [10.9.1.1], b: [10.9.0.1]}
- test: a swap waits while the namespace is above its quota
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  steps:
    - create: {name: a}
    - create: {name: b}
    - configure: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9], serviceAllocation: {maxPerNamespace: 1}}]}
    - restart
    - change: {name: a, spec: {loadBalancerIP: 10.9.0.2}}
    - change: {name: b, spec: {loadBalancerIP: 10.9.0.1}}
    - expect:
        a: {has: [10.9.0.1], reason: RequestedAddressUnavailable}
        b: {has: [10.9.0.2], reason: RequestedAddressUnavailable}
    - configure: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
    - expect: {a: [10.9.0.2], b: [10.9.0.1]}
- test: a swap waits while a sharing partner still wants the address
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  steps:
    - create: {name: a, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: partner, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - create: {name: b}
    - change: {name: a, spec: {loadBalancerIP: 10.9.0.2}}
    - change: {name: b, spec: {loadBalancerIP: 10.9.0.1}}
    - expect:
        a: {has: [10.9.0.1], reason: RequestedAddressUnavailable}
        b: {has: [10.9.0.2], reason: RequestedAddressUnavailable}
        partner: [10.9.0.1]
    - change: {name: partner, spec: {loadBalancerIP: 10.9.0.2}}
    - expect: {a: [10.9.0.2], partner: [10.9.0.2], b: [10.9.0.1]}
