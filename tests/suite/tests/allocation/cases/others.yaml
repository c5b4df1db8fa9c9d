# Other controllers and pools that come and go.
- test: an address written by another controller is replaced
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.0]}
    - overwrite: {name: x, by: k3s, addresses: [192.0.2.11]}
    - expect: {x: [10.9.0.0]}
- test: a controller that writes again and again is named and left alone for a while
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.0]}
    - overwrite: {name: x, by: k3s, addresses: [192.0.2.11]}
    - expect: {x: [10.9.0.0]}
    - overwrite: {name: x, by: k3s, addresses: [192.0.2.11]}
    - expect: {x: [10.9.0.0]}
    - overwrite: {name: x, by: k3s, addresses: [192.0.2.11]}
    - expect: {x: [10.9.0.0]}
    - overwrite: {name: x, by: k3s, addresses: [192.0.2.11]}
    - expect: {x: {has: [192.0.2.11], reason: OtherProvider, message: [K3s ServiceLB, replaced 10.9.0.0 by 192.0.2.11, spec.loadBalancerClass]}}
    - create: {name: w}
    - expect: {w: [10.9.0.1]}
- test: a status cleared by another controller is restored with the same address
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x}
    - create: {name: w}
    - expect: {x: [10.9.0.0], w: [10.9.0.1]}
    - overwrite: {name: w, by: kubectl-edit, addresses: []}
    - expect: {w: [10.9.0.1]}
- test: the address of a node is not adopted from another controller's write
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  nodes: {n1: [10.9.0.9]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.1]}
    - overwrite: {name: x, by: k3s, addresses: [10.9.0.9]}
    - expect: {x: [10.9.0.1]}
- test: a pool that is deleted and created again gives everybody the address it had
  pools: {lan: {addresses: [10.9.0.1-10.9.0.9]}}
  steps:
    - create: {name: a}
    - create: {name: b}
    - create: {name: c}
    - expect: {a: [10.9.0.1], b: [10.9.0.2], c: [10.9.0.3]}
    - delete: a
    - create: {name: d}
    - delete: b
    - expect: {c: [10.9.0.3], d: [10.9.0.4]}
    - pools: {lan: null}
    - expect: {c: [10.9.0.3], d: [10.9.0.4]}
    - pools: {lan: {addresses: [10.9.0.1-10.9.0.9]}}
    - restart
    - expect: {c: [10.9.0.3], d: [10.9.0.4]}
- test: a deleted pool gives no address to new Services
  pools: {lan: {addresses: [10.9.0.1-10.9.0.9]}}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.1]}
    - pools: {lan: null}
    - expect: {x: [10.9.0.1]}
    - create: {name: v}
    - expect: {x: [10.9.0.1], v: {reason: NoAddressAvailable, message: [autoAssign is false]}}
    - restart
    - create: {name: w}
    - expect: {x: [10.9.0.1], w: {reason: NoAddressAvailable, message: [autoAssign is false]}}
- test: a pool that is split and renamed as objects moves nobody
  pools: {lan: {addresses: [10.9.0.0/28]}}
  steps:
    - create: {name: x}
    - create: {name: w, spec: {loadBalancerIP: 10.9.0.9}}
    - expect: {x: [10.9.0.0], w: [10.9.0.9]}
    - pools: {lan: null}
    - pools: {high: {addresses: [10.9.0.8/29]}, low: {addresses: [10.9.0.0/29]}}
    - expect:
        x: {has: [10.9.0.0], reason: Assigned, message: [from pool low]}
        w: {has: [10.9.0.9], reason: Assigned, message: [from pool high]}
- test: pools of both sources are one configuration
  config: {pools: [{name: text, addresses: [10.9.0.1/32]}]}
  pools: {object: {addresses: [10.9.1.0/24]}}
  steps:
    - create: {name: x}
    - create: {name: w}
    - expect: {x: [10.9.0.1], w: [10.9.1.0]}
    - configure: {pools: []}
    - expect: {x: [10.9.1.1], w: [10.9.1.0]}
- test: a fault in one source changes nothing in the other
  config: {pools: [{name: text, addresses: [10.9.0.1/32]}]}
  pools: {object: {addresses: [10.9.1.0/24]}}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.1]}
    - configure: {pools: [{name: text, addresses: [10.9.1.0/31]}]}
    - create: {name: w}
    - expect: {x: [10.9.0.1], w: [10.9.1.0]}
