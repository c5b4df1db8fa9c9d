# What other controllers write, and pools that come and go: other forms, twice, and only in part.
- test: a host name written by another controller is replaced like an address
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.0]}
    - overwrite: {name: x, by: cloud-controller-manager, addresses: [lb.example.com]}
    - expect: {x: [10.9.0.0]}
- test: without any configuration a host name from another provider stays
  steps:
    - create: {name: x}
    - expect: {x: {reason: NoConfiguration}}
    - overwrite: {name: x, by: other-ipam, addresses: [lb.example.com]}
    - configure: "pools: 7"
    - create: {name: w}
    - restart
    - expect: {x: {has: [lb.example.com], reason: NoConfiguration}, w: {reason: NoConfiguration}}
- test: where no pool serves a Service, a host name from another provider survives every new reason
  config: {pools: [{name: shop, addresses: [10.9.0.0/24], serviceAllocation: {namespaces: [shop]}}]}
  namespaces: {shop: {}}
  steps:
    - create: {name: x}
    - expect: {x: {reason: NoAddressAvailable}}
    - overwrite: {name: x, by: other-ipam, addresses: [lb.example.com]}
    - expect: {x: {has: [lb.example.com], reason: NoAddressAvailable, message: [pool shop, leaving the status to other-ipam]}}
    - configure: {pools: [{name: renamed, addresses: [10.9.0.0/24], serviceAllocation: {namespaces: [shop]}}]}
    - expect: {x: {has: [lb.example.com], reason: NoAddressAvailable, message: [pool renamed, leaving the status to other-ipam]}}
- test: an address from another provider stays while no pool has what the Service requests
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, spec: {loadBalancerIP: 192.0.2.7}}
    - expect: {x: {reason: RequestedAddressUnavailable}}
    - overwrite: {name: x, by: other-ipam, addresses: [192.0.2.7]}
    - restart
    - create: {name: w}
    - expect: {x: {has: [192.0.2.7], reason: RequestedAddressUnavailable}, w: [10.9.0.0]}
    - configure: {pools: [{name: a, addresses: [10.9.0.0/24]}, {name: b, addresses: [192.0.2.0/24]}]}
    - expect: {x: [192.0.2.7]}
- test: an address from another provider is replaced once a pool serves the namespace
  config: {pools: [{name: red, addresses: [10.9.0.0/24], serviceAllocation: {namespaceSelectors: [{matchLabels: {team: red}}]}}]}
  namespaces: {shop: {team: blue}}
  steps:
    - create: {name: shop/x}
    - overwrite: {name: shop/x, by: other-ipam, addresses: [192.0.2.7]}
    - expect: {shop/x: {has: [192.0.2.7], reason: NoAddressAvailable}}
    - label: {shop: {team: red}}
    - expect: {shop/x: [10.9.0.0]}
- test: an address of a family that the Service does not have is taken back and free again
  config: {pools: [{name: a, addresses: [10.9.0.0/24, "fd09::/120"]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.0]}
    - overwrite: {name: x, by: kubectl-edit, addresses: ["fd09::9"]}
    - expect: {x: [10.9.0.0]}
    - create: {name: w, spec: {ipFamilies: [IPv6], loadBalancerIP: "fd09::9"}}
    - expect: {x: [10.9.0.0], w: ["fd09::9"]}
- test: a status that is cleared twice is restored twice with the same address
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x}
    - create: {name: w}
    - expect: {w: [10.9.0.1]}
    - delete: x
    - overwrite: {name: w, by: kubectl-edit, addresses: []}
    - expect: {w: [10.9.0.1]}
    - overwrite: {name: w, by: kubectl-edit, addresses: []}
    - expect: {w: [10.9.0.1]}
- test: the address of another Service that a controller writes is taken back, and nobody moves
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x}
    - create: {name: w}
    - expect: {x: [10.9.0.0], w: [10.9.0.1]}
    - overwrite: {name: w, by: k3s, addresses: [10.9.0.0]}
    - expect: {x: [10.9.0.0], w: [10.9.0.1]}
# Pools.
- test: an IPv6 pool that is deleted and created again gives everybody the address it had
  pools: {lan: {addresses: ["fd09::1-fd09::9"]}}
  steps:
    - create: {name: x, spec: {ipFamilies: [IPv6]}}
    - create: {name: w, spec: {ipFamilies: [IPv6]}}
    - expect: {x: ["fd09::1"], w: ["fd09::2"]}
    - delete: x
    - pools: {lan: null}
    - pools: {lan: {addresses: ["fd09::1-fd09::9"]}}
    - restart
    - expect: {w: ["fd09::2"]}
- test: a pool that is deleted and created again twice moves nobody
  pools: {lan: {addresses: [10.9.0.1-10.9.0.9]}}
  steps:
    - create: {name: x}
    - create: {name: w}
    - expect: {x: [10.9.0.1], w: [10.9.0.2]}
    - delete: x
    - pools: {lan: null}
    - pools: {lan: {addresses: [10.9.0.1-10.9.0.9]}}
    - restart
    - pools: {lan: null}
    - restart
    - pools: {lan: {addresses: [10.9.0.1-10.9.0.9]}}
    - restart
    - create: {name: z}
    - expect: {w: [10.9.0.2], z: [10.9.0.1]}
- test: a pool that comes back smaller moves only who had what it lacks
  pools: {lan: {addresses: [10.9.0.1-10.9.0.9]}}
  steps:
    - create: {name: x}
    - create: {name: w}
    - expect: {x: [10.9.0.1], w: [10.9.0.2]}
    - pools: {lan: null}
    - pools: {lan: {addresses: [10.9.0.2-10.9.0.9]}}
    - expect: {x: [10.9.0.3], w: [10.9.0.2]}
- test: a pool of the ConfigMap that is split and renamed moves nobody
  config: {pools: [{name: lan, addresses: [10.9.0.0/28]}]}
  steps:
    - create: {name: x}
    - create: {name: w, spec: {loadBalancerIP: 10.9.0.9}}
    - expect: {x: [10.9.0.0], w: [10.9.0.9]}
    - configure: {pools: [{name: high, addresses: [10.9.0.8/29]}, {name: low, addresses: [10.9.0.0/29]}]}
    - expect:
        x: {has: [10.9.0.0], reason: Assigned, message: [from pool low]}
        w: {has: [10.9.0.9], reason: Assigned, message: [from pool high]}
- test: a pool that moves from the ConfigMap to an object moves nobody
  config: {pools: [{name: text, addresses: [10.9.0.0/28]}]}
  pools: {other: {addresses: [10.9.5.0/24], autoAssign: false}}
  steps:
    - create: {name: x}
    - create: {name: w}
    - expect: {x: [10.9.0.0], w: [10.9.0.1]}
    - delete: x
    - pools: {object: {addresses: [10.9.0.0/28]}}
    - restart
    - configure: {pools: []}
    - expect: {w: {has: [10.9.0.1], reason: Assigned, message: [from pool object]}}
- test: an address that a pool lost for a while is given back
  config: {pools: [{name: a, addresses: [10.9.0.0-10.9.0.3]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.0]}
    - configure: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.3]}]}
    - expect: {x: [10.9.0.1]}
    - configure: {pools: [{name: a, addresses: [10.9.0.0-10.9.0.3]}]}
    - restart
    - create: {name: w}
    - expect: {x: [10.9.0.0], w: [10.9.0.2]}
- test: another IPv6 range in a pool replaces only the IPv6 address
  config: {pools: [{name: a, addresses: [10.9.0.0/24, "fd09::1-fd09::4"]}]}
  steps:
    - create: {name: x, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6]}}
    - expect: {x: [10.9.0.0, "fd09::1"]}
    - configure: {pools: [{name: a, addresses: [10.9.0.0/24, "fd09::5-fd09::8"]}]}
    - expect: {x: [10.9.0.0, "fd09::5"]}
- test: a Service whose requested pool is renamed keeps its address and is told
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/address-pool: a}}
    - expect: {x: [10.9.0.0]}
    - configure: {pools: [{name: b, addresses: [10.9.0.0/24]}]}
    - expect: {x: {has: [10.9.0.0], reason: UnknownPool, message: ["available pools: b", keeping 10.9.0.0]}}
    - change: {name: x, annotations: {metallb.io/address-pool: b}}
    - expect: {x: [10.9.0.0]}
