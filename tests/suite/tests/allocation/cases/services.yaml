- test: reads requested addresses under all three prefixes
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {ferrolb.io/loadBalancerIPs: 10.9.0.1}}
    - create: {name: w, annotations: {metallb.io/loadBalancerIPs: 10.9.0.2}}
    - create: {name: z, annotations: {metallb.universe.tf/loadBalancerIPs: 10.9.0.3}}
    - expect: {x: [10.9.0.1], w: [10.9.0.2], z: [10.9.0.3]}
    - change: {name: x, annotations: {ferrolb.io/loadBalancerIPs: 10.9.0.9}}
    - expect: {x: [10.9.0.9]}
    - change: {name: x, annotations: {ferrolb.io/loadBalancerIPs: 10.9.0.2}}
    - expect: {x: {has: [10.9.0.9], reason: RequestedAddressUnavailable, message: ["10.9.0.2 is held by Service default/w", "keeping 10.9.0.9"]}}
    - delete: w
    - expect: {x: [10.9.0.2]}
- test: invalid and contradictory requests are refused and release nothing
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/loadBalancerIPs: nonsense}}
    - create: {name: w}
    - expect: {x: {reason: InvalidRequest, message: [nonsense]}, w: [10.9.0.0]}
    - change: {name: w, annotations: {metallb.io/loadBalancerIPs: "10.9.0.1,10.9.0.2"}}
    - expect: {w: {has: [10.9.0.0], reason: InvalidRequest}}
    - change: {name: w, annotations: {metallb.io/loadBalancerIPs: null, metallb.io/address-pool: a, ferrolb.io/address-pool: b}}
    - expect: {w: {has: [10.9.0.0], reason: InvalidRequest, message: ["metallb.io/address-pool is \"a\"", remove one of them]}}
- test: a requested address outside all pools or of the wrong family is refused
  config: {pools: [{name: a, addresses: [10.9.0.0/24, "fd09::/120"]}]}
  steps:
    - create: {name: x, spec: {loadBalancerIP: 192.0.2.1}}
    - create: {name: w, spec: {loadBalancerIP: "fd09::1"}}
    - expect:
        x: {reason: RequestedAddressUnavailable, message: ["no pool contains 192.0.2.1"]}
        w: {reason: FamilyMismatch}
- test: a requested pool is the only one tried, and moves a Service that has another
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}, {name: b, addresses: [10.9.1.1/32]}]}
  steps:
    - create: {name: x}
    - create: {name: w, annotations: {metallb.io/address-pool: nowhere}}
    - expect: {x: [10.9.0.0], w: {reason: UnknownPool, message: [nowhere, "a, b"]}}
    - change: {name: x, annotations: {metallb.io/address-pool: b}}
    - expect: {x: [10.9.1.1]}
    - change: {name: w, annotations: {metallb.io/address-pool: b}}
    - expect: {w: {reason: NoAddressAvailable, message: ["pool b: no free IPv4 address"]}}
    - delete: x
    - expect: {w: [10.9.1.1]}
- test: a requested address must be in the requested pool
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}, {name: b, addresses: [10.9.1.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/address-pool: b, metallb.io/loadBalancerIPs: 10.9.0.1}}
    - expect: {x: {reason: RequestedAddressUnavailable, message: ["10.9.0.1 is in pool a, not in the requested pool b"]}}
- test: required dual stack takes both from one pool, in the order of the families
  config: {pools: [{name: four, addresses: [10.9.0.0/24]}, {name: both, addresses: [10.9.1.0/24, "fd09::/120"]}]}
  steps:
    - create: {name: x, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv6, IPv4]}}
    - expect: {x: ["fd09::1", 10.9.1.0]}
    - create: {name: w, annotations: {metallb.io/loadBalancerIPs: "10.9.1.5,fd09::5"}, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv6, IPv4]}}
    - restart
    - expect: {w: ["fd09::5", 10.9.1.5]}
    - change: {name: x, spec: {ipFamilyPolicy: SingleStack, ipFamilies: [IPv6]}}
    - expect: {x: ["fd09::1"]}
- test: preferred dual stack accepts one and reports what is missing
  config: {pools: [{name: a, addresses: [10.9.0.0/24, "fd09::1/128"]}]}
  steps:
    - create: {name: six, spec: {ipFamilies: [IPv6]}}
    - expect: {six: ["fd09::1"]}
    - create: {name: x, spec: {ipFamilyPolicy: PreferDualStack, ipFamilies: [IPv4, IPv6]}}
    - expect: {x: {has: [10.9.0.0], reason: PartiallyAssigned, message: ["no IPv6 address: pool a: no free IPv6 address"]}}
    - delete: six
    - expect: {x: [10.9.0.0, "fd09::1"]}
- test: another class is left alone
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: x, spec: {loadBalancerClass: example.com/other}}
    - create: {name: w}
    - expect: {x: [], w: [10.9.0.1]}
- test: a change of type frees the address
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: x}
    - create: {name: w}
    - expect: {x: [10.9.0.1], w: {reason: NoAddressAvailable}}
    - change: {name: x, spec: {type: ClusterIP}}
    - expect: {x: [], w: [10.9.0.1]}
# The field and the annotations may agree, not contradict.
- test: a field and an annotation with the same addresses are one request, else the request is invalid
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/loadBalancerIPs: 10.9.0.5}, spec: {loadBalancerIP: 10.9.0.5}}
    - create: {name: w, annotations: {metallb.io/loadBalancerIPs: 10.9.0.6}, spec: {loadBalancerIP: 10.9.0.7}}
    - expect: {x: [10.9.0.5], w: {reason: InvalidRequest, message: [spec.loadBalancerIP, remove one of them]}}
# Blanks around a comma are ignored; three addresses are one too many.
- test: one address for each family may be requested, no more
  config: {pools: [{name: a, addresses: [10.9.0.0/24, "fd09::/120"]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/loadBalancerIPs: " fd09::5 , 10.9.0.5 "}, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6]}}
    - create: {name: w, annotations: {metallb.io/loadBalancerIPs: "10.9.0.6,fd09::6,10.9.0.7"}, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6]}}
    - expect: {x: [10.9.0.5, "fd09::5"], w: {reason: InvalidRequest}}
# MetalLB requires one pool for both; here two requested addresses are a choice.
- test: two requested addresses may be in two pools
  config: {pools: [{name: four, addresses: [10.9.0.0/24]}, {name: six, addresses: ["fd09::/120"]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/loadBalancerIPs: "10.9.0.5,fd09::5"}, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6]}}
    - expect: {x: [10.9.0.5, "fd09::5"]}
    - restart
    - expect: {x: [10.9.0.5, "fd09::5"]}
# A request for one address does not cover two families.
- test: a dual-stack Service must request both addresses
  config: {pools: [{name: a, addresses: [10.9.0.0/24, "fd09::/120"]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/loadBalancerIPs: 10.9.0.5}, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6]}}
    - expect: {x: {reason: FamilyMismatch}}
    - change: {name: x, annotations: {metallb.io/loadBalancerIPs: "10.9.0.5,fd09::5"}}
    - expect: {x: [10.9.0.5, "fd09::5"]}
# A pool with both comes first, though one with half is written before it.
- test: preferred dual stack prefers a pool with both families
  config: {pools: [{name: four, addresses: [10.9.0.0/24]}, {name: both, addresses: [10.9.1.0/24, "fd09::/120"]}]}
  steps:
    - create: {name: x, spec: {ipFamilyPolicy: PreferDualStack, ipFamilies: [IPv4, IPv6]}}
    - expect: {x: [10.9.1.0, "fd09::1"]}
# Where only one family is available, the Service's first choice is tried first.
- test: of two single families preferred dual stack takes its first
  config: {pools: [{name: four, addresses: [10.9.0.0/24]}, {name: six, addresses: ["fd09::/120"]}]}
  steps:
    - create: {name: x, spec: {ipFamilyPolicy: PreferDualStack, ipFamilies: [IPv6, IPv4]}}
    - create: {name: w, spec: {ipFamilyPolicy: PreferDualStack, ipFamilies: [IPv4, IPv6]}}
    - expect: {x: {has: ["fd09::1"], reason: PartiallyAssigned}, w: {has: [10.9.0.0], reason: PartiallyAssigned}}
# The other family of a Service that has one comes from the pool it has it from.
- test: required dual stack gets nothing where no pool has both
  config: {pools: [{name: four, addresses: [10.9.0.0/24]}, {name: six, addresses: ["fd09::/120"]}]}
  steps:
    - create: {name: x, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6]}}
    - expect: {x: {reason: NoAddressAvailable, message: ["pool four", "pool six"]}}
    - configure: {pools: [{name: four, addresses: [10.9.0.0/24, "fd09:1::/120"]}, {name: six, addresses: ["fd09::/120"]}]}
    - expect: {x: [10.9.0.0, "fd09:1::1"]}
# A removed request leaves its address.
- test: a requested address stays when the request is removed
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/loadBalancerIPs: 10.9.0.9}}
    - expect: {x: [10.9.0.9]}
    - change: {name: x, annotations: {metallb.io/loadBalancerIPs: null}}
    - restart
    - expect: {x: [10.9.0.9]}
# A released address is not remembered.
- test: a Service that becomes a load balancer again gets its address back
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x}
    - create: {name: w}
    - expect: {w: [10.9.0.1]}
    - change: {name: w, spec: {type: ClusterIP}}
    - expect: {w: []}
    - delete: x
    - change: {name: w, spec: {type: LoadBalancer}}
    - expect: {w: [10.9.0.1]}
