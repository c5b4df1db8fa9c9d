- test: one key and different ports share one address
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 443}]}}
    - create: {name: udp, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 80, protocol: UDP}]}}
    - expect: {x: [10.9.0.0], w: [10.9.0.0], udp: [10.9.0.0]}
    - delete: x
    - create: {name: z}
    - expect: {w: [10.9.0.0], z: [10.9.0.1]}
    - restart
    - expect: {w: [10.9.0.0], udp: [10.9.0.0], z: [10.9.0.1]}
- test: the same port is a conflict and is reported
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: web, annotations: {metallb.io/allow-shared-ip: k}, spec: {loadBalancerIP: 10.9.0.1}}
    - expect:
        x: [10.9.0.1]
        w: {reason: NoAddressAvailable, message: ["10.9.0.1 is held by Service default/x with the same port TCP 80"]}
        web: {reason: RequestedAddressUnavailable, message: ["10.9.0.1 is held by Service default/x with the same port TCP 80"]}
    - change: {name: x, spec: {ports: [{port: 443}]}}
    - expect: {x: [10.9.0.1], web: [10.9.0.1], w: {reason: NoAddressAvailable, message: [default/web]}}
- test: another key or none does not share
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: other}, spec: {ports: [{port: 443}], loadBalancerIP: 10.9.0.1}}
    - create: {name: z, spec: {ports: [{port: 444}], loadBalancerIP: 10.9.0.1}}
    - expect:
        x: [10.9.0.1]
        w: {reason: RequestedAddressUnavailable, message: [with another sharing key]}
        z: {reason: RequestedAddressUnavailable, message: [held by Service default/x]}
    - change: {name: w, annotations: {metallb.io/allow-shared-ip: k}}
    - expect: {w: [10.9.0.1]}
- test: a Service whose request cannot be parsed keeps the address that it shares
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 443}]}}
    - expect: {x: [10.9.0.0], w: [10.9.0.0]}
    - change: {name: w, annotations: {metallb.io/loadBalancerIPs: nonsense}}
    - expect: {x: [10.9.0.0], w: {has: [10.9.0.0], reason: InvalidRequest}}
    - restart
    - expect: {x: [10.9.0.0], w: {has: [10.9.0.0], reason: InvalidRequest}}
- test: a Service that changes its key away from a shared address moves
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 443}]}}
    - expect: {x: [10.9.0.0], w: [10.9.0.0]}
    - change: {name: w, annotations: {metallb.io/allow-shared-ip: other}}
    - wait: 30
    - expect: {x: [10.9.0.0], w: [10.9.0.1]}
- test: the sole user may change its key and ports in place
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: w}
    - expect: {x: [10.9.0.0], w: [10.9.0.1]}
    - change: {name: x, annotations: {metallb.io/allow-shared-ip: other}, spec: {ports: [{port: 81}]}}
    - change: {name: w, annotations: {metallb.io/allow-shared-ip: other}}
    - expect: {x: [10.9.0.0], w: [10.9.0.1]}
- test: with Local traffic only the same pods share
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}, spec: {externalTrafficPolicy: Local}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {externalTrafficPolicy: Local, ports: [{port: 443}]}}
    - create: {name: z, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 444}]}}
    - expect:
        x: [10.9.0.1]
        w: [10.9.0.1]
        z: {reason: NoAddressAvailable, message: [another externalTrafficPolicy]}
- test: namespaces share only if each lists the other
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  namespaces: {shop: {}}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k, ferrolb.io/allow-shared-ip-namespaces: shop}}
    - create: {name: shop/w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 443}]}}
    - expect:
        x: [10.9.0.1]
        shop/w: {reason: NoAddressAvailable, message: ["held by Service default/x in another namespace"]}
    - change: {name: shop/w, annotations: {ferrolb.io/allow-shared-ip-namespaces: default}}
    - expect: {shop/w: [10.9.0.1]}
# A Local Service without a selector has no pods to compare.
- test: with Local traffic other pods do not share
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}, spec: {externalTrafficPolicy: Local}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {externalTrafficPolicy: Local, selector: {app: other}, ports: [{port: 443}]}}
    - expect: {x: [10.9.0.1], w: {reason: NoAddressAvailable, message: [selects other pods]}}
    - change: {name: w, spec: {selector: {app: web}}}
    - expect: {w: [10.9.0.1]}
# Only a requested address is sure to be shared, but sharing is preferred.
- test: a newcomer with a key joins the lowest address it may share
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: z, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 443}]}}
    - expect: {x: [10.9.0.0], w: [10.9.0.1], z: [10.9.0.1]}
# A key that is added or changed may help Services that wait.
- test: a Service that gets a key helps those that wait for it
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: x}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 443}]}}
    - expect: {x: [10.9.0.1], w: {reason: NoAddressAvailable}}
    - change: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - expect: {x: [10.9.0.1], w: [10.9.0.1]}
# Listing a namespace applies to that namespace only.
- test: a third namespace that is not listed does not share
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  namespaces: {shop: {}, bank: {}}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k, ferrolb.io/allow-shared-ip-namespaces: shop}}
    - create: {name: shop/w, annotations: {metallb.io/allow-shared-ip: k, ferrolb.io/allow-shared-ip-namespaces: default}, spec: {ports: [{port: 443}]}}
    - create: {name: bank/z, annotations: {metallb.io/allow-shared-ip: k, ferrolb.io/allow-shared-ip-namespaces: "default,shop"}, spec: {ports: [{port: 444}]}}
    - expect: {x: [10.9.0.1], shop/w: [10.9.0.1], bank/z: {reason: NoAddressAvailable, message: [in another namespace]}}
# A shared address counts for each namespace that holds it.
- test: a shared address needs room in the quota too
  config: {pools: [{name: a, addresses: [10.9.0.0/24], serviceAllocation: {maxPerNamespace: 1}}]}
  namespaces: {shop: {}}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k, ferrolb.io/allow-shared-ip-namespaces: shop}}
    - create: {name: shop/own}
    - create: {name: shop/w, annotations: {metallb.io/allow-shared-ip: k, ferrolb.io/allow-shared-ip-namespaces: default}, spec: {ports: [{port: 443}]}}
    - expect: {x: [10.9.0.0], shop/own: [10.9.0.1], shop/w: {reason: NoAddressAvailable, message: [maxPerNamespace]}}
# What one Service lacks never takes the address from another.
- test: a shared address stays when one of its Services loses its selector
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: web, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: dead, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 9000}]}}
    - expect: {web: [10.9.0.0], dead: [10.9.0.0]}
    - change: {name: dead, spec: {selector: null}}
    - restart
    - expect: {web: [10.9.0.0], dead: [10.9.0.0]}
- test: a shared address stays with the others when one Service is deleted, even the first
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - create: {name: z, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 82}]}}
    - delete: x
    - create: {name: v}
    - expect: {w: [10.9.0.0], z: [10.9.0.0], v: [10.9.0.1]}
- test: a Service that moves to another address leaves the shared one to the others
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - change: {name: x, spec: {loadBalancerIP: 10.9.0.9}}
    - expect: {x: [10.9.0.9], w: [10.9.0.0]}
    - change: {name: x, spec: {loadBalancerIP: null}}
    - restart
    - expect: {x: [10.9.0.9], w: [10.9.0.0]}
- test: a Service that shares and changes to Local traffic with other pods leaves, the rest stays
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {selector: {app: other}, ports: [{port: 81}]}}
    - expect: {x: [10.9.0.0], w: [10.9.0.0]}
    - change: {name: w, spec: {externalTrafficPolicy: Local}}
    - wait: 30
    - expect: {x: [10.9.0.0], w: [10.9.0.1]}
- test: a shared address with another role by now stays with neither of its Services
  config: {pools: [{name: a, addresses: [10.9.0.5-10.9.0.6]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - expect: {x: [10.9.0.5], w: [10.9.0.5]}
    - nodes: {n1: [10.9.0.5]}
    - expect: {x: [10.9.0.6], w: [10.9.0.6]}
- test: of several addresses with its key, a Service joins the first in the order of the pool
  config: {pools: [{name: a, addresses: [10.9.0.5/32, 10.9.0.1/32]}]}
  steps:
    - create: {name: a, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: b, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: c, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - expect: {a: [10.9.0.5], b: [10.9.0.1], c: [10.9.0.5]}
