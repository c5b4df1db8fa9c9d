# Neighbours of cases in other files: the other IP family, another door, another policy, deleted
# instead of changed, done twice.
# Addresses with another role.
- test: an IPv6 external IP of a Service is not assigned to another until that Service is deleted
  config: {pools: [{name: a, addresses: ["fd09::5/128"]}]}
  steps:
    - create: {name: x, spec: {type: ClusterIP, externalIPs: ["fd09::5"]}}
    - create: {name: w, spec: {ipFamilies: [IPv6]}}
    - expect: {w: {reason: NoAddressAvailable, message: ["fd09::5 is an external IP of Service default/x"]}}
    - delete: x
    - expect: {w: ["fd09::5"]}
- test: an external IP of two Services is free only without both
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: x, spec: {type: ClusterIP, externalIPs: [10.9.0.1]}}
    - create: {name: z, spec: {type: ClusterIP, externalIPs: [10.9.0.1]}}
    - create: {name: w}
    - delete: x
    - expect: {w: {reason: NoAddressAvailable}}
    - delete: z
    - expect: {w: [10.9.0.1]}
- test: an address requested from another load balancer by annotation is not assigned, and follows the annotation
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.3]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/loadBalancerIPs: 10.9.0.1}, spec: {loadBalancerClass: example.com/other}}
    - create: {name: w}
    - expect: {w: [10.9.0.2]}
    - change: {name: x, annotations: {metallb.io/loadBalancerIPs: 10.9.0.3}}
    - create: {name: z}
    - create: {name: v}
    - expect: {w: [10.9.0.2], z: [10.9.0.1], v: {reason: NoAddressAvailable}}
- test: the address that a Service of another class shows is free once that Service is deleted
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.2]}]}
  steps:
    - create: {name: x, spec: {loadBalancerClass: example.com/other}}
    - overwrite: {name: x, by: other, addresses: [10.9.0.1]}
    - create: {name: w}
    - expect: {w: [10.9.0.2]}
    - delete: x
    - create: {name: z}
    - expect: {w: [10.9.0.2], z: [10.9.0.1]}
- test: the cluster IP of a Service is refused to others by name
  config: {pools: [{name: a, addresses: [10.96.0.77/32]}]}
  steps:
    - create: {name: x, spec: {type: ClusterIP, clusterIP: 10.96.0.77}}
    - create: {name: w, spec: {loadBalancerIP: 10.96.0.77}}
    - expect: {w: {reason: RequestedAddressUnavailable, message: [10.96.0.77 is the cluster IP of Service default/x]}}
- test: the address of a BGP peer is skipped and refused by name while it is a peer
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.2]}], bgpPeers: [{name: router, myASN: 64512, peerASN: 64513, peerAddress: 10.9.0.1}]}
  steps:
    - create: {name: x}
    - create: {name: w, spec: {loadBalancerIP: 10.9.0.1}}
    - expect:
        x: [10.9.0.2]
        w: {reason: RequestedAddressUnavailable, message: [10.9.0.1 is the address of BGP peer router]}
    - configure: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.2]}]}
    - expect: {x: [10.9.0.2], w: [10.9.0.1]}
- test: a node that joins with the IPv6 address of a Service takes only that one
  config: {pools: [{name: a, addresses: [10.9.0.5-10.9.0.6, "fd09::5-fd09::6"]}]}
  steps:
    - create: {name: x, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6]}}
    - expect: {x: [10.9.0.5, "fd09::5"]}
    - nodes: {n1: ["fd09::5"]}
    - expect: {x: [10.9.0.5, "fd09::6"]}
- test: beside a node's IPv6 address no address is taken for a broadcast
  config: {pools: [{name: a, addresses: ["fd09::ff-fd09::100"]}]}
  nodes: {n1: ["fd09::7"]}
  steps:
    - create: {name: x, spec: {ipFamilies: [IPv6]}}
    - create: {name: w, spec: {ipFamilies: [IPv6]}}
    - expect: {x: ["fd09::ff"], w: ["fd09::100"]}
# Sharing.
- test: a shared IPv6 address stays with the others when one Service is deleted
  config: {pools: [{name: a, addresses: ["fd09::/120"]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}, spec: {ipFamilies: [IPv6]}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ipFamilies: [IPv6], ports: [{port: 81}]}}
    - delete: x
    - create: {name: z, spec: {ipFamilies: [IPv6]}}
    - expect: {w: ["fd09::1"], z: ["fd09::2"]}
- test: two Services with two families share both addresses until one gives up a family
  config: {pools: [{name: a, addresses: [10.9.0.0/24, "fd09::/120"]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6]}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6], ports: [{port: 81}]}}
    - expect: {x: [10.9.0.0, "fd09::1"], w: [10.9.0.0, "fd09::1"]}
    - change: {name: w, spec: {ipFamilyPolicy: SingleStack, ipFamilies: [IPv4]}}
    - expect: {x: [10.9.0.0, "fd09::1"], w: [10.9.0.0]}
- test: a Service with one family shares that address of one with two
  config: {pools: [{name: a, addresses: [10.9.0.0/24, "fd09::/120"]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6]}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ipFamilies: [IPv6], ports: [{port: 81}]}}
    - create: {name: z, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 82}]}}
    - expect: {x: [10.9.0.0, "fd09::1"], w: ["fd09::1"], z: [10.9.0.0]}
- test: a Service that changes its port to one in use leaves the shared address, the other stays
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - expect: {x: [10.9.0.0], w: [10.9.0.0]}
    - change: {name: w, spec: {ports: [{port: 80}]}}
    - expect: {x: [10.9.0.0], w: {reason: RequestedAddressUnavailable}}
    - wait: 30
    - expect: {x: [10.9.0.0], w: [10.9.0.1]}
- test: a Service that changes from Local to Cluster traffic may share with other pods again
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}, spec: {externalTrafficPolicy: Local}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {selector: {app: other}, ports: [{port: 81}]}}
    - expect: {x: [10.9.0.1], w: {reason: NoAddressAvailable, message: [another externalTrafficPolicy]}}
    - change: {name: x, spec: {externalTrafficPolicy: Cluster}}
    - expect: {x: [10.9.0.1], w: [10.9.0.1]}
- test: a Service that gives up its sharing key leaves a shared address and keeps one of its own
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - expect: {x: [10.9.0.0], w: [10.9.0.0]}
    - change: {name: w, annotations: {metallb.io/allow-shared-ip: null}}
    - expect: {x: [10.9.0.0], w: [10.9.0.1]}
    - change: {name: x, annotations: {metallb.io/allow-shared-ip: null}}
    - restart
    - expect: {x: [10.9.0.0], w: [10.9.0.1]}
# The order of the pools may keep a Service off the LAN of another.
- test: a sharing key leads to no pool that comes later, a requested pool does
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}, {name: b, addresses: [10.9.1.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k, metallb.io/address-pool: b}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - expect: {x: [10.9.1.0], w: [10.9.0.0]}
    - change: {name: w, annotations: {metallb.io/address-pool: b}}
    - expect: {x: [10.9.1.0], w: [10.9.1.0]}
- test: a namespace at its quota may still share the address that it has
  config: {pools: [{name: a, addresses: [10.9.0.0/24], serviceAllocation: {maxPerNamespace: 1}}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - create: {name: z}
    - expect: {x: [10.9.0.0], w: [10.9.0.0], z: {reason: NoAddressAvailable, message: [maxPerNamespace]}}
- test: a quota counts each family by itself
  config: {pools: [{name: a, addresses: [10.9.0.0/24, "fd09::/120"], serviceAllocation: {maxPerNamespace: 1}}]}
  steps:
    - create: {name: x}
    - create: {name: w, spec: {ipFamilies: [IPv6]}}
    - create: {name: z, spec: {ipFamilies: [IPv6]}}
    - expect: {x: [10.9.0.0], w: ["fd09::1"], z: {reason: NoAddressAvailable, message: [already holds 1 IPv6 addresses]}}
- test: an address shared by two namespaces stays with one when the Service of the other is deleted
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  namespaces: {shop: {}}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k, ferrolb.io/allow-shared-ip-namespaces: shop}}
    - create: {name: shop/w, annotations: {metallb.io/allow-shared-ip: k, ferrolb.io/allow-shared-ip-namespaces: default}, spec: {ports: [{port: 81}]}}
    - expect: {x: [10.9.0.1], shop/w: [10.9.0.1]}
    - delete: x
    - create: {name: z, spec: {loadBalancerIP: 10.9.0.1}}
    - expect: {shop/w: [10.9.0.1], z: {reason: RequestedAddressUnavailable, message: [10.9.0.1 is held by Service shop/w]}}
# Requests as they are written.
- test: two spellings of one IPv6 address are one request
  config: {pools: [{name: a, addresses: ["fd09::/120"]}]}
  steps:
    - create: {name: x, annotations: {ferrolb.io/loadBalancerIPs: "fd09:0:0::5", metallb.io/loadBalancerIPs: "FD09::5"}, spec: {ipFamilies: [IPv6]}}
    - expect: {x: ["fd09::5"]}
- test: an address with leading zeros or a prefix length is refused, not guessed
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/loadBalancerIPs: "10.9.0.05"}}
    - create: {name: w, annotations: {metallb.io/loadBalancerIPs: "10.9.0.5/32"}}
    - expect:
        x: {reason: InvalidRequest, message: ['"10.9.0.05" is not an IP address']}
        w: {reason: InvalidRequest, message: ['"10.9.0.5/32" is not an IP address']}
- test: line breaks separate requested addresses too
  config: {pools: [{name: a, addresses: [10.9.0.0/24, "fd09::/120"]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/loadBalancerIPs: "10.9.0.5\nfd09::5\n"}, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6]}}
    - expect: {x: [10.9.0.5, "fd09::5"]}
- test: a field with one address and an annotation with two contradict each other
  config: {pools: [{name: a, addresses: [10.9.0.0/24, "fd09::/120"]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/loadBalancerIPs: "10.9.0.5,fd09::5"}, spec: {loadBalancerIP: 10.9.0.5, ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6]}}
    - expect: {x: {reason: InvalidRequest, message: ['spec.loadBalancerIP is "10.9.0.5"', remove one of them]}}
    - change: {name: x, spec: {loadBalancerIP: null}}
    - expect: {x: [10.9.0.5, "fd09::5"]}
- test: a request that moves to another name or becomes blank moves no address
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.universe.tf/loadBalancerIPs: 10.9.0.5}}
    - expect: {x: [10.9.0.5]}
    - change: {name: x, annotations: {metallb.universe.tf/loadBalancerIPs: null, ferrolb.io/loadBalancerIPs: 10.9.0.5}}
    - restart
    - expect: {x: [10.9.0.5]}
    - change: {name: x, annotations: {ferrolb.io/loadBalancerIPs: " "}}
    - restart
    - expect: {x: [10.9.0.5]}
- test: an IPv6 prefix with host bits begins at its network
  config: {pools: [{name: a, addresses: ["fd09::25/124"]}]}
  steps:
    - create: {name: x, spec: {ipFamilies: [IPv6]}}
    - expect: {x: ["fd09::20"]}
