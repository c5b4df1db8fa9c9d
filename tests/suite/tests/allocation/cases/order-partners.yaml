# Services that share an address, and are edited one after the other.
- test: partners that change to Local traffic stay on their address
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  steps:
    - create: {name: tcp, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: udp, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 80, protocol: UDP}]}}
    - change: {name: tcp, spec: {externalTrafficPolicy: Local}}
    - expect:
        tcp: {has: [10.9.0.1], reason: RequestedAddressUnavailable, message: [default/udp, another externalTrafficPolicy, 30 s]}
        udp: {has: [10.9.0.1], reason: Assigned, without: [but]}
    - change: {name: udp, spec: {externalTrafficPolicy: Local}}
    - expect: {tcp: [10.9.0.1], udp: [10.9.0.1]}
- test: partners that rename their key stay together through a restart and a new pool
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  steps:
    - create: {name: a, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: b, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - change: {name: a, annotations: {metallb.io/allow-shared-ip: new}}
    - expect: {a: {has: [10.9.0.1], reason: RequestedAddressUnavailable}}
    - restart
    - configure: {pools: [{name: b, addresses: [10.9.0.1-10.9.0.9]}]}
    - expect: {b: {has: [10.9.0.1], reason: Assigned, message: [from pool b], without: [but]}}
    - change: {name: b, annotations: {metallb.io/allow-shared-ip: new}}
    - expect: {a: [10.9.0.1], b: [10.9.0.1]}
- test: a Service that takes its partner's port has no address until the partner gives the port up
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  steps:
    - create: {name: a, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: b, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - change: {name: a, spec: {ports: [{port: 81}]}}
    - expect: {a: {reason: RequestedAddressUnavailable, message: [the same port TCP 81]}, b: [10.9.0.1]}
    - change: {name: b, spec: {ports: [{port: 80}]}}
    - expect: {a: [10.9.0.1], b: [10.9.0.1]}
- test: if the partner does not follow, the edited Service moves, even under the next leader
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  steps:
    - create: {name: a, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: b, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - change: {name: a, spec: {externalTrafficPolicy: Local}}
    - expect: {a: {has: [10.9.0.1], reason: RequestedAddressUnavailable}}
    - restart
    - wait: 15
    - change: {name: a, spec: {ports: [{port: 82}]}}
    - expect: {a: {has: [10.9.0.1], reason: RequestedAddressUnavailable}}
    - wait: 15
    - expect: {a: [10.9.0.2], b: [10.9.0.1]}
- test: a Service that drops its key, or requests another address, waits for no partner
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  steps:
    - create: {name: a, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: b, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - create: {name: c, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 82}]}}
    - change: {name: a, spec: {externalTrafficPolicy: Local}}
    - expect: {a: {has: [10.9.0.1], reason: RequestedAddressUnavailable}}
    - change: {name: a, annotations: {metallb.io/allow-shared-ip: null}}
    - change: {name: b, spec: {externalTrafficPolicy: Local, loadBalancerIP: 10.9.0.9}}
    - expect: {a: [10.9.0.2], b: [10.9.0.9], c: [10.9.0.1]}
- test: a waiting Service joins the partner that an edited Service has left
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: a, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: b, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - change: {name: b, annotations: {metallb.io/allow-shared-ip: new}}
    - create: {name: c, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - expect: {c: {reason: NoAddressAvailable}}
    - delete: b
    - expect: {a: [10.9.0.1], c: [10.9.0.1]}
