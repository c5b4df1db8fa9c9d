# Addresses that users name in objects of their own. Anybody can name any address there.
- test: a namespace that names a whole pool withholds four addresses of it
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.6]}]}
  namespaces: {mallory: {}}
  steps:
    - create: {name: mallory/x, spec: {type: ClusterIP, externalIPs: [10.9.0.6, 10.9.0.5, 10.9.0.4, 10.9.0.3, 10.9.0.2, 10.9.0.1]}}
    - create: {name: w}
    - create: {name: z}
    - create: {name: v}
    - expect:
        w: [10.9.0.5]
        z: [10.9.0.6]
        v: {reason: NoAddressAvailable, message: [4 withheld, 10.9.0.1 is an external IP of Service mallory/x]}
    - delete: mallory/x
    - expect: {w: [10.9.0.5], z: [10.9.0.6], v: [10.9.0.1]}
- test: what a namespace names beyond that is assigned on request, or when no other is free
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.7]}]}
  namespaces: {mallory: {}}
  steps:
    - create: {name: mallory/x, spec: {type: ClusterIP, externalIPs: [10.9.0.1, 10.9.0.2, 10.9.0.3, 10.9.0.4, 10.9.0.5, 10.9.0.6]}}
    - create: {name: w}
    - create: {name: z, spec: {loadBalancerIP: 10.9.0.6}}
    - create: {name: v, spec: {loadBalancerIP: 10.9.0.4}}
    - create: {name: u}
    - expect:
        w: [10.9.0.7]
        z: [10.9.0.6]
        v: {reason: RequestedAddressUnavailable, message: [10.9.0.4 is an external IP of Service mallory/x]}
        u: [10.9.0.5]
- test: the same addresses stay withheld whichever Service comes first, and after a restart
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.6]}]}
  namespaces: {mallory: {}}
  steps:
    - create: {name: mallory/x, spec: {type: ClusterIP, externalIPs: [10.9.0.5, 10.9.0.6]}}
    - create: {name: mallory/y, spec: {type: ClusterIP, externalIPs: [10.9.0.1, 10.9.0.2, 10.9.0.3, 10.9.0.4]}}
    - create: {name: w}
    - expect: {w: [10.9.0.5]}
    - restart
    - create: {name: z}
    - create: {name: v}
    - expect: {w: [10.9.0.5], z: [10.9.0.6], v: {reason: NoAddressAvailable, message: [4 withheld]}}
- test: what a namespace names and what it has are together no more than its quota
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.5], serviceAllocation: {maxPerNamespace: 2}}]}
  namespaces: {shop: {}, blog: {}}
  steps:
    - create: {name: shop/web}
    - create: {name: shop/x, spec: {type: ClusterIP, externalIPs: [10.9.0.2, 10.9.0.3, 10.9.0.4, 10.9.0.5]}}
    - create: {name: w}
    - create: {name: z}
    - create: {name: blog/w}
    - create: {name: blog/z}
    - expect:
        shop/web: [10.9.0.1]
        w: [10.9.0.3]
        z: [10.9.0.4]
        blog/w: [10.9.0.5]
        blog/z: {reason: NoAddressAvailable, message: [1 withheld, 10.9.0.2 is an external IP of Service shop/x]}
    - delete: shop/web
    - expect: {w: [10.9.0.3], z: [10.9.0.4], blog/w: [10.9.0.5], blog/z: [10.9.0.1]}
- test: a namespace withholds nothing of a pool that is for another one
  config: {pools: [{name: a, addresses: [10.9.0.1/32], serviceAllocation: {namespaces: [shop]}}]}
  namespaces: {shop: {}, mallory: {}}
  steps:
    - create: {name: mallory/x, spec: {type: ClusterIP, externalIPs: [10.9.0.1]}}
    - create: {name: shop/w}
    - expect: {shop/w: [10.9.0.1]}
- test: a namespace withholds an address of a pool only as long as its labels admit it there
  config: {pools: [{name: a, addresses: [10.9.0.1/32], serviceAllocation: {namespaceSelectors: [{matchLabels: {team: a}}]}}]}
  namespaces: {shop: {team: a}, blog: {team: a}}
  steps:
    - create: {name: shop/x, spec: {type: ClusterIP, externalIPs: [10.9.0.1]}}
    - create: {name: blog/w}
    - expect: {blog/w: {reason: NoAddressAvailable, message: [10.9.0.1 is an external IP of Service shop/x]}}
    - label: {shop: {team: b}}
    - expect: {blog/w: [10.9.0.1]}
- test: requests to other load balancers withhold no more than external IPs do
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.5]}]}
  namespaces: {mallory: {}}
  steps:
    - create: {name: mallory/a, spec: {loadBalancerClass: example.com/other, loadBalancerIP: 10.9.0.1}}
    - create: {name: mallory/b, spec: {loadBalancerClass: example.com/other, loadBalancerIP: 10.9.0.2}}
    - create: {name: mallory/c, spec: {loadBalancerClass: example.com/other, loadBalancerIP: 10.9.0.3}}
    - create: {name: mallory/d, spec: {type: ClusterIP, externalIPs: [10.9.0.4, 10.9.0.5]}}
    - create: {name: w}
    - create: {name: z}
    - expect: {w: [10.9.0.5], z: {reason: NoAddressAvailable, message: [4 withheld]}}
# Hosts outside of the cluster, entered by hand as endpoints of a Service without a selector.
- test: the address of an endpoint outside of the cluster is not assigned, and free again without it
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.2]}]}
  endpoints: {db: [10.9.0.1]}
  steps:
    - create: {name: x}
    - create: {name: w}
    - create: {name: z, spec: {loadBalancerIP: 10.9.0.1}}
    - expect:
        x: [10.9.0.2]
        w: {reason: NoAddressAvailable, message: [10.9.0.1 is an endpoint in EndpointSlice default/db]}
        z: {reason: RequestedAddressUnavailable, message: [10.9.0.1 is an endpoint in EndpointSlice default/db]}
    - endpoints: {db: []}
    - expect: {x: [10.9.0.2], z: [10.9.0.1]}
    - delete: z
    - expect: {w: [10.9.0.1]}
- test: the IPv6 address of an endpoint outside of the cluster is not assigned
  config: {pools: [{name: a, addresses: ["fd09::5-fd09::6"]}]}
  endpoints: {db: ["fd09::5"]}
  steps:
    - create: {name: x, spec: {ipFamilies: [IPv6]}}
    - expect: {x: ["fd09::6"]}
- test: an endpoint takes no address from a Service that has it
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.2]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.1]}
    - endpoints: {db: [10.9.0.1]}
    - restart
    - create: {name: w}
    - expect: {x: [10.9.0.1], w: [10.9.0.2]}
- test: endpoints and external IPs of a namespace are counted together
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.5]}]}
  namespaces: {mallory: {}}
  endpoints: {mallory/e: [10.9.0.1, 10.9.0.2, 10.9.0.3]}
  steps:
    - create: {name: mallory/x, spec: {type: ClusterIP, externalIPs: [10.9.0.4, 10.9.0.5]}}
    - create: {name: w}
    - create: {name: z}
    - expect: {w: [10.9.0.5], z: {reason: NoAddressAvailable, message: [4 withheld, 10.9.0.1 is an endpoint in EndpointSlice mallory/e]}}
