- test: allocates addresses in the order written
  config: {pools: [{name: a, addresses: [10.9.1.1/32, 10.9.0.0/31]}]}
  steps:
    - create: {name: x}
    - create: {name: w}
    - expect: {x: [10.9.1.1], w: [10.9.0.0]}
- test: goes on to the next pool when one is exhausted
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}, {name: b, addresses: [10.9.1.1/32]}]}
  steps:
    - create: {name: x}
    - create: {name: w}
    - create: {name: z}
    - expect:
        x: [10.9.0.1]
        w: [10.9.1.1]
        z: {reason: NoAddressAvailable, message: ["pool a: no free IPv4 address", "pool b: no free IPv4 address"]}
    - delete: x
    - expect: {z: [10.9.0.1]}
- test: without autoAssign a pool serves only Services that request it or its addresses
  config: {pools: [{name: manual, addresses: [10.9.0.0/24], autoAssign: false}]}
  steps:
    - create: {name: none}
    - create: {name: ip, spec: {loadBalancerIP: 10.9.0.7}}
    - create: {name: pool, annotations: {metallb.io/address-pool: manual}}
    - expect:
        none: {reason: NoAddressAvailable, message: ["pool manual: autoAssign is false"]}
        ip: [10.9.0.7]
        pool: [10.9.0.0]
- test: an assigned address survives autoAssign being turned off
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.0]}
    - configure: {pools: [{name: a, addresses: [10.9.0.0/24], autoAssign: false}]}
    - restart
    - create: {name: w}
    - expect: {x: [10.9.0.0], w: {reason: NoAddressAvailable}}
- test: avoidBuggyIPs skips, refuses and releases
  config: {pools: [{name: a, addresses: [10.9.0.255-10.9.1.1]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.255]}
    - configure: {pools: [{name: a, addresses: [10.9.0.255-10.9.1.1], avoidBuggyIPs: true}]}
    - expect: {x: [10.9.1.1]}
    - create: {name: w, spec: {loadBalancerIP: 10.9.1.0}}
    - expect: {w: {reason: RequestedAddressUnavailable, message: [avoidBuggyIPs]}}
- test: of pinned pools the lower priority comes first, those without one last
  config:
    pools:
      - {name: general, addresses: [10.9.0.1/32]}
      - {name: none, addresses: [10.9.1.1/32], serviceAllocation: {namespaces: [shop]}}
      - {name: twenty, addresses: [10.9.2.1/32], serviceAllocation: {priority: 20, namespaces: [shop]}}
      - {name: ten, addresses: [10.9.3.1/32], serviceAllocation: {priority: 10, namespaces: [shop]}}
  namespaces: {shop: {}}
  steps:
    - create: {name: shop/a}
    - create: {name: shop/b}
    - create: {name: shop/c}
    - create: {name: shop/d}
    - expect:
        shop/a: [10.9.3.1]
        shop/b: [10.9.2.1]
        shop/c: [10.9.1.1]
        shop/d: {has: [10.9.0.1], reason: Assigned, message: ["falling back from pool ten"]}
- test: a pinned tenant without fallback gets nothing from general pools
  config:
    pools:
      - {name: mine, addresses: [10.9.0.1/32], serviceAllocation: {namespaces: [shop], fallback: false}}
      - {name: general, addresses: [10.9.1.0/24]}
  namespaces: {shop: {}}
  steps:
    - create: {name: shop/a}
    - create: {name: shop/b}
    - create: {name: other}
    - expect:
        shop/a: [10.9.0.1]
        shop/b: {reason: NoAddressAvailable, message: ["pool mine: no free IPv4 address", "pool general: not used, because pool mine has fallback: false"]}
        other: [10.9.1.0]
    - delete: shop/a
    - expect: {shop/b: [10.9.0.1]}
- test: a pinned pool serves only selected Services, even if requested by name or address
  config:
    pools: [{name: mine, addresses: [10.9.0.0/24], serviceAllocation: {namespaces: [shop]}}]
  namespaces: {shop: {}}
  steps:
    - create: {name: any}
    - create: {name: ip, spec: {loadBalancerIP: 10.9.0.7}}
    - create: {name: pool, annotations: {ferrolb.io/address-pool: mine}}
    - expect:
        any: {reason: NoAddressAvailable, message: ["pool mine: namespace default is not selected"]}
        ip: {reason: RequestedAddressUnavailable, message: ["namespace default is not selected"]}
        pool: {reason: NoAddressAvailable, message: ["namespace default is not selected"]}
- test: selectors that match no namespace select none, until a namespace gets the label
  config:
    pools: [{name: mine, addresses: [10.9.0.0/24], serviceAllocation: {namespaceSelectors: [{matchLabels: {team: red}}]}}]
  namespaces: {shop: {team: blue}}
  steps:
    - create: {name: shop/a}
    - create: {name: shop/ip, spec: {loadBalancerIP: 10.9.0.7}}
    - expect: {shop/a: {reason: NoAddressAvailable}, shop/ip: {reason: RequestedAddressUnavailable}}
    - label: {shop: {team: red}}
    - expect: {shop/a: [10.9.0.0], shop/ip: [10.9.0.7]}
    - label: {shop: {team: blue}}
    - expect: {shop/a: {reason: NoAddressAvailable}, shop/ip: {reason: RequestedAddressUnavailable}}
- test: the namespace part and the Service part must both match
  config:
    pools: [{name: mine, addresses: [10.9.0.0/24], serviceAllocation: {namespaces: [shop], serviceSelectors: [{matchExpressions: [{key: tier, operator: In, values: [front, edge]}]}]}}]
  namespaces: {shop: {}}
  steps:
    - create: {name: shop/a}
    - create: {name: b, labels: {tier: front}}
    - create: {name: shop/c, labels: {tier: edge}}
    - expect:
        shop/a: {reason: NoAddressAvailable, message: ["labels of the Service are not selected"]}
        b: {reason: NoAddressAvailable, message: ["namespace default is not selected"]}
        shop/c: [10.9.0.0]
    - change: {name: shop/a, labels: {tier: front}}
    - expect: {shop/a: [10.9.0.1]}
    - change: {name: shop/c, labels: {tier: null}}
    - expect: {shop/c: {reason: NoAddressAvailable}}
- test: maxPerNamespace is a quota for each namespace
  config:
    pools: [{name: a, addresses: [10.9.0.0/24], serviceAllocation: {maxPerNamespace: 2}}]
  namespaces: {shop: {}}
  steps:
    - create: {name: shop/a}
    - create: {name: shop/b}
    - create: {name: shop/c}
    - create: {name: shop/d, spec: {loadBalancerIP: 10.9.0.9}}
    - create: {name: other}
    - expect:
        shop/a: [10.9.0.0]
        shop/b: [10.9.0.1]
        shop/c: {reason: NoAddressAvailable, message: ["pool a: namespace shop already holds 2 IPv4 addresses (maxPerNamespace)"]}
        shop/d: {reason: RequestedAddressUnavailable, message: [maxPerNamespace]}
        other: [10.9.0.2]
    - restart
    # The new controller must have seen shop/a before the deletion, to remember its address.
    - create: {name: later, spec: {loadBalancerIP: 10.9.0.99}}
    - expect: {shop/a: [10.9.0.0], shop/b: [10.9.0.1], shop/c: {reason: NoAddressAvailable}}
    - delete: shop/a
    - expect: {shop/d: [10.9.0.9], shop/c: {reason: NoAddressAvailable}}
    - delete: shop/d
    - expect: {shop/c: [10.9.0.3]}
# A pin without names and selectors is still a pin: it comes before general pools.
- test: a pool with a priority alone is for everyone and comes before the general pools
  config:
    pools:
      - {name: general, addresses: [10.9.0.0/24]}
      - {name: first, addresses: [10.9.1.1/32], serviceAllocation: {priority: 5}}
  steps:
    - create: {name: x}
    - create: {name: w}
    - expect: {x: [10.9.1.1], w: [10.9.0.0]}
# MetalLB decides ties at random.
- test: pinned pools of one priority are tried in the order written
  config:
    pools:
      - {name: z, addresses: [10.9.1.1/32], serviceAllocation: {priority: 5}}
      - {name: a, addresses: [10.9.0.1/32], serviceAllocation: {priority: 5}}
  steps:
    - create: {name: x}
    - create: {name: w}
    - expect: {x: [10.9.1.1], w: [10.9.0.1]}
# Where autoAssign is false, selected Services must request the pool, and others cannot.
- test: a pinned pool without autoAssign serves only selected Services that request it
  config:
    pools: [{name: mine, addresses: [10.9.0.0/24], autoAssign: false, serviceAllocation: {namespaces: [shop]}}]
  namespaces: {shop: {}}
  steps:
    - create: {name: shop/none}
    - create: {name: shop/pool, annotations: {metallb.io/address-pool: mine}}
    - create: {name: pool, annotations: {metallb.io/address-pool: mine}}
    - expect:
        shop/none: {reason: NoAddressAvailable, message: ["pool mine: autoAssign is false"]}
        shop/pool: [10.9.0.0]
        pool: {reason: NoAddressAvailable, message: ["namespace default is not selected"]}
# Only in IPv4 does old equipment mistake .0 and .255.
- test: avoidBuggyIPs leaves IPv6 alone
  config: {pools: [{name: a, addresses: ["fd09::/120"], avoidBuggyIPs: true}]}
  steps:
    - create: {name: x, spec: {ipFamilies: [IPv6]}}
    - create: {name: w, spec: {ipFamilies: [IPv6], loadBalancerIP: "fd09::ff"}}
    - expect: {x: ["fd09::1"], w: ["fd09::ff"]}
# An address has one owner in the whole cluster.
- test: two namespaces use one pool and never get the same address
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.2]}]}
  namespaces: {shop: {}}
  steps:
    - create: {name: x}
    - create: {name: shop/x}
    - create: {name: shop/w, spec: {loadBalancerIP: 10.9.0.1}}
    - expect:
        x: [10.9.0.1]
        shop/x: [10.9.0.2]
        shop/w: {reason: RequestedAddressUnavailable, message: ["10.9.0.1 is held by Service default/x"]}
    - delete: x
    - expect: {shop/w: [10.9.0.1], shop/x: [10.9.0.2]}
    - restart
    - expect: {shop/w: [10.9.0.1], shop/x: [10.9.0.2]}
# Each tenant has its own pool and cannot use that of the other.
- test: two tenants with a pool each do not affect each other
  config:
    pools:
      - {name: one, addresses: [10.9.0.1/32], serviceAllocation: {namespaces: [shop], fallback: false}}
      - {name: two, addresses: [10.9.1.1/32], serviceAllocation: {namespaces: [bank], fallback: false}}
  namespaces: {shop: {}, bank: {}}
  steps:
    - create: {name: shop/a}
    - create: {name: shop/b}
    - create: {name: bank/a}
    - expect:
        shop/a: [10.9.0.1]
        shop/b: {reason: NoAddressAvailable, message: ["pool one: no free IPv4 address", "pool two: namespace shop is not selected"]}
        bank/a: [10.9.1.1]
    - delete: bank/a
    - expect: {shop/b: {reason: NoAddressAvailable}}
# An address is kept only as long as its pool selects the Service.
- test: a Service that is no longer selected loses the address and falls back to a general pool
  config:
    pools:
      - {name: mine, addresses: [10.9.0.0/24], serviceAllocation: {namespaceSelectors: [{matchLabels: {team: red}}]}}
      - {name: general, addresses: [10.9.1.0/24]}
  namespaces: {shop: {team: red}}
  steps:
    - create: {name: shop/a}
    - expect: {shop/a: [10.9.0.0]}
    - label: {shop: {team: blue}}
    - expect: {shop/a: [10.9.1.0]}
    - label: {shop: {team: red}}
    - expect: {shop/a: [10.9.0.0]}
- test: a Service does not fall back from a pool that it could not have used
  config:
    pools:
      - {name: other, addresses: [10.9.1.1/32], serviceAllocation: {namespaces: [shop]}}
      - {name: manual, addresses: [10.9.2.1/32], autoAssign: false, serviceAllocation: {namespaces: [default]}}
      - {name: general, addresses: [10.9.0.1/32]}
  steps:
    - create: {name: a}
    - expect: {a: {has: [10.9.0.1], reason: Assigned, without: [falling back]}}
