# Requests in the annotations of Cilium, kube-vip and PureLB.
- test: a new Service gets the address that it requests from another provider
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  steps:
    - create: {name: a, annotations: {lbipam.cilium.io/ips: 10.9.0.5}}
    - create: {name: b, annotations: {io.cilium/lb-ipam-ips: "10.9.0.6,"}}
    - create: {name: c, annotations: {kube-vip.io/loadbalancerIPs: 10.9.0.7}}
    - create: {name: d, annotations: {purelb.io/addresses: 10.9.0.8}}
    - restart
    - expect: {a: {has: [10.9.0.5], reason: Assigned, without: [annotation]}, b: [10.9.0.6], c: [10.9.0.7], d: [10.9.0.8]}
- test: such a request moves no Service and keeps none pending, and is named if it has no effect
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  steps:
    - create: {name: a}
    - change: {name: a, annotations: {lbipam.cilium.io/ips: 10.9.0.5}}
    - create: {name: b, annotations: {kube-vip.io/loadbalancerIPs: 0.0.0.0}}
    - create: {name: c, annotations: {purelb.io/addresses: dhcp}}
    - create: {name: d, annotations: {lbipam.cilium.io/ips: 10.9.0.6, metallb.io/loadBalancerIPs: 10.9.0.7}}
    - expect:
        a: {has: [10.9.0.1], reason: Assigned, message: [lbipam.cilium.io/ips asks for 10.9.0.5, ferrolb.io/loadBalancerIPs]}
        b: {has: [10.9.0.2], reason: Assigned, message: [kube-vip.io/loadbalancerIPs asks for 0.0.0.0]}
        c: {has: [10.9.0.3], reason: Assigned, message: [purelb.io/addresses is not one address]}
        d: {has: [10.9.0.7], reason: Assigned, message: [lbipam.cilium.io/ips]}
- test: a service group of PureLB names a pool
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}, {name: dmz, addresses: [10.9.1.1/32], autoAssign: false}]}
  steps:
    - create: {name: a, annotations: {purelb.io/service-group: dmz}}
    - create: {name: b, annotations: {purelb.io/service-group: default}}
    - expect: {a: [10.9.1.1], b: {has: [10.9.0.1], reason: Assigned, message: [purelb.io/service-group, ferrolb.io/address-pool]}}
- test: the sharing keys of Cilium and PureLB share, across namespaces only by consent
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  namespaces: {shop: {}}
  steps:
    - create: {name: a, annotations: {lbipam.cilium.io/sharing-key: k, lbipam.cilium.io/sharing-cross-namespace: "*"}}
    - create: {name: shop/b, annotations: {lbipam.cilium.io/sharing-key: k, lbipam.cilium.io/sharing-cross-namespace: default}, spec: {ports: [{port: 81}]}}
    - create: {name: shop/c, annotations: {purelb.io/allow-shared-ip: k}, spec: {ports: [{port: 82}]}}
    - create: {name: shop/d, annotations: {purelb.io/allow-shared-ip: k}, spec: {ports: [{port: 83}]}}
    - expect: {a: [10.9.0.1], shop/b: [10.9.0.1], shop/c: [10.9.0.2], shop/d: [10.9.0.2]}
