- test: Services of one namespace with one key have a warning while their addresses differ
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  namespaces: {shop: {}}
  steps:
    - create: {name: a, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: b, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: shop/c, annotations: {metallb.io/allow-shared-ip: k}}
    - change: {name: b, spec: {ports: [{port: 81}]}}
    - expect:
        a: {has: [10.9.0.1], reason: Assigned, message: [same sharing key]}
        b: {has: [10.9.0.2], reason: Assigned, message: [same sharing key]}
        shop/c: {has: [10.9.0.3], reason: Assigned, without: [sharing key]}
    - change: {name: b, spec: {loadBalancerIP: 10.9.0.1}}
    - expect:
        a: {has: [10.9.0.1], reason: Assigned, without: [sharing key]}
        b: {has: [10.9.0.1], reason: Assigned, without: [sharing key]}
