# Addresses that have another role are in a pool and never assigned.
- test: the address of a node is skipped, and refused by name with its role
  config: {pools: [{name: a, addresses: [10.9.0.4-10.9.0.6]}]}
  nodes: {n1: [10.9.0.4], n2: [10.9.0.5, "fd09::5"]}
  steps:
    - create: {name: x}
    - create: {name: w}
    - create: {name: z, annotations: {metallb.io/loadBalancerIPs: 10.9.0.5}}
    - expect:
        x: [10.9.0.6]
        w: {reason: NoAddressAvailable, message: [2 withheld, 10.9.0.4 is an address of node n1]}
        z: {reason: RequestedAddressUnavailable, message: [10.9.0.5 is an address of node n2, alone in a pool]}
- test: a pool of nothing but a node's address serves only a Service that requests the address
  config: {pools: [{name: nodes, addresses: [10.9.0.13/32], autoAssign: false}]}
  nodes: {n3: [10.9.0.13]}
  steps:
    - create: {name: x, annotations: {ferrolb.io/address-pool: nodes}}
    - expect: {x: {reason: NoAddressAvailable, message: [10.9.0.13 is an address of node n3]}}
    - restart
    - expect: {x: {reason: NoAddressAvailable, message: [10.9.0.13 is an address of node n3]}}
    - create: {name: w, spec: {loadBalancerIP: 10.9.0.13}}
    - restart
    - expect: {w: {has: [10.9.0.13], reason: Assigned, without: [but]}}
- test: a node's IPv6 address is skipped like its IPv4 address
  config: {pools: [{name: a, addresses: ["fd09::5-fd09::6"]}]}
  nodes: {n1: [10.9.0.5, "fd09::5"]}
  steps:
    - create: {name: x, spec: {ipFamilies: [IPv6]}}
    - create: {name: w, spec: {ipFamilies: [IPv6], loadBalancerIP: "fd09::5"}}
    - expect:
        x: ["fd09::6"]
        w: {reason: RequestedAddressUnavailable, message: ["fd09::5 is an address of node n1"]}
- test: a node that joins with the address of a Service that no node announces gets it back
  config: {pools: [{name: a, addresses: [10.9.0.5-10.9.0.6]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.5]}
    - nodes: {n1: [10.9.0.5]}
    - expect: {x: [10.9.0.6]}
- test: beside a node's address .0 and .255 are probably broadcasts and only given on request
  config: {pools: [{name: a, addresses: [10.9.0.254-10.9.1.1]}]}
  nodes: {n1: [10.9.0.7], n2: [10.9.1.7]}
  steps:
    - create: {name: x}
    - create: {name: w}
    - create: {name: z}
    - expect: {x: [10.9.0.254], w: [10.9.1.1], z: {reason: NoAddressAvailable, message: [10.9.0.255 is probably a broadcast address]}}
    - create: {name: v, annotations: {ferrolb.io/loadBalancerIPs: 10.9.1.0}}
    - expect: {v: [10.9.1.0]}
- test: away from the nodes' networks .0 and .255 are addresses like any other
  config: {pools: [{name: a, addresses: [10.9.8.255-10.9.9.0]}]}
  nodes: {n1: [10.9.0.7]}
  steps:
    - create: {name: x}
    - create: {name: w}
    - expect: {x: [10.9.8.255], w: [10.9.9.0]}
- test: multicast, loopback and link-local addresses are never assigned
  config: {pools: [{name: a, addresses: [127.0.0.0/8, 169.254.0.0/16, 224.0.0.0/4, 255.255.255.255/32, 10.9.0.1/32]}]}
  steps:
    - create: {name: x}
    - create: {name: w, spec: {loadBalancerIP: 224.0.0.5}}
    - create: {name: z, spec: {loadBalancerIP: 169.254.20.10}}
    - create: {name: v, spec: {loadBalancerIP: 255.255.255.255}}
    - expect:
        x: [10.9.0.1]
        w: {reason: RequestedAddressUnavailable, message: [224.0.0.5 is a multicast address]}
        z: {reason: RequestedAddressUnavailable, message: [169.254.20.10 is a link-local address]}
        v: {reason: RequestedAddressUnavailable, message: [255.255.255.255 is a reserved address]}
- test: the special addresses of IPv6 are never assigned
  config: {pools: [{name: a, addresses: ["::/127", "fe80::/64", "ff02::/64", "fd09::/127"]}]}
  steps:
    - create: {name: x, spec: {ipFamilies: [IPv6]}}
    - create: {name: w, spec: {ipFamilies: [IPv6], loadBalancerIP: "fe80::5"}}
    - create: {name: z, spec: {ipFamilies: [IPv6], loadBalancerIP: "fd09::"}}
    - create: {name: v, spec: {ipFamilies: [IPv6], loadBalancerIP: "ff02::1"}}
    - expect:
        x: ["fd09::1"]
        w: {reason: RequestedAddressUnavailable, message: ["fe80::5 is a link-local address"]}
        z: {reason: RequestedAddressUnavailable, message: ["fd09:: is the subnet-router anycast address"]}
        v: {reason: RequestedAddressUnavailable, message: ["ff02::1 is a multicast address"]}
- test: the reserved anycast addresses at the end of an IPv6 subnet are skipped
  config: {pools: [{name: a, addresses: ["fd09::fdff:ffff:ffff:ff7f-fd09::fdff:ffff:ffff:ffff"]}]}
  steps:
    - create: {name: x, spec: {ipFamilies: [IPv6]}}
    - create: {name: w, spec: {ipFamilies: [IPv6]}}
    - expect:
        x: ["fd09::fdff:ffff:ffff:ff7f"]
        w: {reason: NoAddressAvailable, message: [128 withheld, a reserved anycast address]}
- test: an external IP of one Service is not assigned to another, and is free again without it
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: x, spec: {type: ClusterIP, externalIPs: [10.9.0.1]}}
    - create: {name: w}
    - create: {name: z, spec: {loadBalancerIP: 10.9.0.1}}
    - expect:
        w: {reason: NoAddressAvailable, message: [10.9.0.1 is an external IP of Service default/x]}
        z: {reason: RequestedAddressUnavailable, message: [10.9.0.1 is an external IP of Service default/x]}
    - change: {name: x, spec: {externalIPs: null}}
    - expect: {z: [10.9.0.1]}
    - delete: z
    - expect: {w: [10.9.0.1]}
- test: a Service may request the address that it lists as its external IP
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: x, spec: {externalIPs: [10.9.0.1], loadBalancerIP: 10.9.0.1}}
    - expect: {x: [10.9.0.1]}
- test: external IPs take no address from a Service that has it
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.2]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.1]}
    - create: {name: w, spec: {type: ClusterIP, externalIPs: [10.9.0.1, 10.9.0.2]}}
    - restart
    - create: {name: z}
    - expect: {x: [10.9.0.1], z: {reason: NoAddressAvailable}}
- test: an address that a Service requests from another load balancer is not assigned
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.2]}]}
  steps:
    - create: {name: x, spec: {loadBalancerClass: example.com/other, loadBalancerIP: 10.9.0.1}}
    - create: {name: w}
    - create: {name: z}
    - expect: {w: [10.9.0.2], z: {reason: NoAddressAvailable, message: [requested from another load balancer by Service default/x]}}
    - delete: x
    - expect: {z: [10.9.0.1]}
