# Services that another provider serves are left alone where no pool is for them.
# cilium/cilium#39805
- test: an address from another provider stays where no pool serves the Service
  config: {pools: [{name: shop, addresses: [10.9.0.0/24], serviceAllocation: {namespaces: [shop]}}]}
  namespaces: {shop: {}}
  steps:
    - create: {name: x}
    - expect: {x: {reason: NoAddressAvailable}}
    - overwrite: {name: x, by: other-ipam, addresses: [192.0.2.7]}
    - restart
    - create: {name: shop/w}
    - expect: {x: {has: [192.0.2.7], reason: NoAddressAvailable}, shop/w: [10.9.0.0]}
# metallb/metallb#2887
- test: without any configuration an address from another provider stays
  steps:
    - create: {name: x}
    - expect: {x: {reason: NoConfiguration}}
    - overwrite: {name: x, by: other-ipam, addresses: [192.0.2.7]}
    - restart
    - create: {name: w}
    - expect: {x: {has: [192.0.2.7], reason: NoConfiguration}, w: {reason: NoConfiguration}}
# Who gives Services one key wants one address for them, not the lowest one.
# cilium/cilium#45720
- test: a Service with the sharing key of a requested address joins it though a lower one is free
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}, spec: {loadBalancerIP: 10.9.0.22}}
    - expect: {x: [10.9.0.22]}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - create: {name: z, annotations: {metallb.io/allow-shared-ip: k}}
    - expect: {x: [10.9.0.22], w: [10.9.0.22], z: [10.9.0.0]}
# cilium/cilium#34106
- test: a Service that is created again joins the address it shared before
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: first}
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - expect: {first: [10.9.0.0], x: [10.9.0.1], w: [10.9.0.1]}
    - delete: first
    - delete: w
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - expect: {x: [10.9.0.1], w: [10.9.0.1]}
# A range needs no network of its own.
# metallb/metallb#2779
- test: a range beside a node's address is used in full
  config: {pools: [{name: a, addresses: [10.9.0.5-10.9.0.7]}]}
  nodes: {n1: [10.9.0.4]}
  steps:
    - create: {name: x}
    - create: {name: w}
    - create: {name: z}
    - expect: {x: [10.9.0.5], w: [10.9.0.6], z: [10.9.0.7]}
# Pools that gain or lose a family.
# metallb/metallb#1776
- test: a Service that prefers two families keeps its address when a pool with both is added
  config: {pools: [{name: four, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, spec: {ipFamilyPolicy: PreferDualStack, ipFamilies: [IPv4, IPv6]}}
    - expect: {x: {has: [10.9.0.0], reason: PartiallyAssigned}}
    - configure: {pools: [{name: four, addresses: [10.9.0.0/24]}, {name: both, addresses: [10.9.1.0/24, "fd09::/120"]}]}
    - restart
    - create: {name: w, spec: {ipFamilyPolicy: PreferDualStack, ipFamilies: [IPv4, IPv6]}}
    - expect: {x: {has: [10.9.0.0], reason: PartiallyAssigned}, w: [10.9.1.0, "fd09::1"]}
    - configure: {pools: [{name: four, addresses: [10.9.0.0/24, "fd09:1::/120"]}, {name: both, addresses: [10.9.1.0/24, "fd09::/120"]}]}
    - expect: {x: [10.9.0.0, "fd09:1::1"], w: [10.9.1.0, "fd09::1"]}
# metallb/metallb#2587
- test: a pool that loses one family leaves the address of the other
  config: {pools: [{name: a, addresses: [10.9.0.0/24, "fd09::/120"]}]}
  steps:
    - create: {name: x, spec: {ipFamilyPolicy: PreferDualStack, ipFamilies: [IPv4, IPv6]}}
    - expect: {x: [10.9.0.0, "fd09::1"]}
    - configure: {pools: [{name: a, addresses: ["fd09::/120"]}]}
    - expect: {x: {has: ["fd09::1"], reason: PartiallyAssigned, message: ["no IPv4 address"]}}
# metallb/metallb#2003
- test: an empty serviceAllocation serves everybody
  pools: {a: {addresses: [10.9.0.0/24], serviceAllocation: {}}}
  namespaces: {shop: {}}
  steps:
    - create: {name: x}
    - create: {name: shop/w}
    - expect: {x: [10.9.0.0], shop/w: [10.9.0.1]}
