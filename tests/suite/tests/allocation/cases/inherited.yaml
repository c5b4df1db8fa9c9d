# Addresses that MetalLB assigned; its controller writes as `controller`.
- test: Services that share across namespaces go on sharing, with a warning until both agree
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  namespaces: {shop: {}}
  steps:
    - stop
    - create: {name: web, annotations: {metallb.universe.tf/allow-shared-ip: front}}
    - create: {name: shop/ssh, annotations: {metallb.universe.tf/allow-shared-ip: front}, spec: {ports: [{port: 22}]}}
    - overwrite: {name: web, by: controller, addresses: [10.9.0.5]}
    - overwrite: {name: shop/ssh, by: controller, addresses: [10.9.0.5]}
    - restart
    - expect:
        web: {has: [10.9.0.5], reason: Assigned, message: [Service shop/ssh, allow-shared-ip-namespaces]}
        shop/ssh: {has: [10.9.0.5], reason: Assigned, message: [Service default/web]}
    - restart
    - create: {name: shop/new, annotations: {metallb.universe.tf/allow-shared-ip: front}, spec: {ports: [{port: 23}]}}
    - change: {name: web, annotations: {ferrolb.io/allow-shared-ip-namespaces: shop}}
    - change: {name: shop/ssh, annotations: {ferrolb.io/allow-shared-ip-namespaces: default}}
    - expect:
        web: {has: [10.9.0.5], reason: Assigned, without: [but]}
        shop/ssh: {has: [10.9.0.5], reason: Assigned, without: [but]}
        shop/new: [10.9.0.1]
- test: Services with the same port do not go on sharing
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  namespaces: {shop: {}}
  steps:
    - stop
    - create: {name: web, annotations: {metallb.io/allow-shared-ip: front}}
    - create: {name: shop/web, annotations: {metallb.io/allow-shared-ip: front}}
    - overwrite: {name: web, by: controller, addresses: [10.9.0.5]}
    - overwrite: {name: shop/web, by: controller, addresses: [10.9.0.5]}
    - restart
    - expect: {web: [10.9.0.5], shop/web: {reason: RequestedAddressUnavailable}}
    - wait: 30
    - expect: {web: [10.9.0.5], shop/web: [10.9.0.1]}
- test: a Service keeps an address that FerroLB would not assign, with a warning
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9, "fd09::/124"]}]}
  nodes: {n1: [10.9.0.5]}
  steps:
    - stop
    - create: {name: a}
    - create: {name: b, spec: {ipFamilies: [IPv6]}}
    - overwrite: {name: a, by: controller, addresses: [10.9.0.5]}
    - overwrite: {name: b, by: controller, addresses: ["fd09::"]}
    - restart
    - restart
    - expect:
        a: {has: [10.9.0.5], reason: Assigned, message: [an address of node n1]}
        b: {has: ["fd09::"], reason: Assigned, message: [anycast, request another address]}
