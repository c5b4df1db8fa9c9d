# Requests come before automatic choices.
- test: a rebuild gives a requested address to the Service that requests it
  steps:
    - create: {name: argo}
    - create: {name: traefik, spec: {loadBalancerIP: 10.9.0.1}}
    - create: {name: vip, annotations: {kube-vip.io/loadbalancerIPs: 10.9.0.2}}
    - configure: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
    - expect: {traefik: [10.9.0.1], vip: [10.9.0.2], argo: [10.9.0.3]}
- test: a requested pool goes first to the Service that requests it
  steps:
    - create: {name: argo}
    - create: {name: traefik, annotations: {metallb.io/address-pool: a}}
    - configure: {pools: [{name: a, addresses: [10.9.0.1/32]}, {name: b, addresses: [10.9.1.1/32]}]}
    - expect: {traefik: [10.9.0.1], argo: [10.9.1.1]}
- test: the address of a request that waits for its second pool is assigned last
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.2]}]}
  steps:
    - create: {name: traefik, annotations: {metallb.io/loadBalancerIPs: "10.9.0.1,fd09::1"}, spec: {ipFamilyPolicy: RequireDualStack}}
    - restart
    - create: {name: argo}
    - create: {name: last}
    - expect: {argo: [10.9.0.2], last: [10.9.0.1]}
    - delete: last
    - configure: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.2]}, {name: b, addresses: ["fd09::1/128"]}]}
    - expect: {traefik: [10.9.0.1, "fd09::1"]}
- test: a request takes no address away, but is first when the address is released
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: a}
    - create: {name: b}
    - create: {name: c, spec: {loadBalancerIP: 10.9.0.1}}
    - restart
    - expect: {a: [10.9.0.1], c: {reason: RequestedAddressUnavailable}}
    - delete: a
    - expect: {c: [10.9.0.1], b: {reason: NoAddressAvailable}}
