# Situations from public issue trackers of load balancers for bare metal, as they should be.
# metallb/metallb#448
- test: a changed pool annotation moves a Service to the new pool
  config: {pools: [{name: zone1, addresses: [10.9.0.0/24]}, {name: zone2, addresses: [10.9.1.0/24], autoAssign: false}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.0]}
    - change: {name: x, annotations: {metallb.universe.tf/address-pool: zone2}}
    - expect: {x: [10.9.1.0]}
# metallb/metallb#342
- test: a Service that another cloud provider writes does not change its address each second
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.1]}
    - overwrite: {name: x, by: cloud-controller-manager, addresses: [172.31.0.7]}
    - expect: {x: [10.9.0.1]}
    - overwrite: {name: x, by: cloud-controller-manager, addresses: [172.31.0.8]}
    - expect: {x: [10.9.0.1]}
# metallb/metallb#1330
- test: after the only pool was removed nothing is assigned from it
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - configure: {pools: []}
    - create: {name: x}
    - expect: {x: {reason: NoAddressAvailable, message: [no pools are configured]}}
# metallb/metallb#703
- test: turning autoAssign off keeps assigned addresses, and only requests get others
  config: {pools: [{name: build, addresses: [10.9.0.16-10.9.0.250]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.16]}
    - configure: {pools: [{name: build, addresses: [10.9.0.16-10.9.0.250], autoAssign: false}, {name: qa, addresses: [10.9.1.16-10.9.1.250], autoAssign: false}]}
    - restart
    - create: {name: w}
    - create: {name: z, annotations: {metallb.universe.tf/address-pool: qa}}
    - expect: {x: [10.9.0.16], w: {reason: NoAddressAvailable, message: ["pool build: autoAssign is false"]}, z: [10.9.1.16]}
# metallb/metallb#2867
- test: the address of a Service that was created again is free at once
  config: {pools: [{name: a, addresses: [10.9.0.92-10.9.0.93]}]}
  steps:
    - create: {name: ingress}
    - expect: {ingress: [10.9.0.92]}
    - delete: ingress
    - restart
    - create: {name: ingress}
    - expect: {ingress: [10.9.0.92]}
# metallb/metallb#2076
- test: a Service created again under its name gets nothing from a pool that is gone
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}, {name: b, addresses: [10.9.1.0/24]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.0]}
    - configure: {pools: [{name: b, addresses: [10.9.1.0/24]}]}
    - delete: x
    - create: {name: x}
    - expect: {x: [10.9.1.0]}
# metallb/metallb#1696
- test: a sharing annotation under a wrong name is named where sharing fails
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: x, annotations: {metallb.universe.tf/allow-shared: k}, spec: {externalTrafficPolicy: Local}}
    - create: {name: w, annotations: {metallb.universe.tf/allow-shared: k}, spec: {externalTrafficPolicy: Local, ports: [{port: 83}]}}
    - expect: {x: [10.9.0.1], w: {reason: NoAddressAvailable, message: ["unknown: metallb.universe.tf/allow-shared"]}}
# metallb/metallb#271
- test: two namespaces with equal selectors and Local traffic do not mix their pods on one address
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.2]}]}
  namespaces: {shop: {}}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k, ferrolb.io/allow-shared-ip-namespaces: shop}, spec: {externalTrafficPolicy: Local}}
    - create: {name: shop/w, annotations: {metallb.io/allow-shared-ip: k, ferrolb.io/allow-shared-ip-namespaces: default}, spec: {externalTrafficPolicy: Local, ports: [{port: 81}]}}
    - expect: {x: [10.9.0.1], shop/w: [10.9.0.2]}
# metallb/metallb#801
- test: with Local traffic and other pods the refusal to share says why
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: x, annotations: {metallb.universe.tf/allow-shared-ip: k}, spec: {externalTrafficPolicy: Local}}
    - create: {name: w, annotations: {metallb.universe.tf/allow-shared-ip: k}, spec: {externalTrafficPolicy: Local, selector: {app: other}, ports: [{port: 81}]}}
    - expect: {w: {reason: NoAddressAvailable, message: [selects other pods, externalTrafficPolicy is Local]}}
# metallb/metallb#245
- test: one requested address for two Services without a sharing key goes to the first
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, spec: {loadBalancerIP: 10.9.0.2}}
    - create: {name: w, spec: {loadBalancerIP: 10.9.0.2, ports: [{port: 5001}]}}
    - expect: {x: [10.9.0.2], w: {reason: RequestedAddressUnavailable, message: [10.9.0.2 is held by Service default/x]}}
    - change: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - change: {name: w, annotations: {metallb.io/allow-shared-ip: k}}
    - expect: {x: [10.9.0.2], w: [10.9.0.2]}
# metallb/metallb#924
- test: an external IP inside a pool goes to its Service, and to no other
  config: {pools: [{name: a, addresses: [10.9.0.170-10.9.0.171]}]}
  steps:
    - create: {name: x, spec: {externalIPs: [10.9.0.170]}}
    - create: {name: w}
    - expect: {x: [10.9.0.170], w: [10.9.0.171]}
# metallb/metallb#2403
- test: two Services that share an address move together when both request another
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: udp, annotations: {metallb.universe.tf/allow-shared-ip: foo}, spec: {loadBalancerIP: 10.9.0.4, ports: [{port: 53, protocol: UDP}]}}
    - create: {name: tcp, annotations: {metallb.universe.tf/allow-shared-ip: foo}, spec: {loadBalancerIP: 10.9.0.4, ports: [{port: 53, protocol: TCP}]}}
    - expect: {udp: [10.9.0.4], tcp: [10.9.0.4]}
    - change: {name: udp, spec: {loadBalancerIP: 10.9.0.5}}
    - expect: {udp: [10.9.0.5], tcp: [10.9.0.4]}
    - change: {name: tcp, spec: {loadBalancerIP: 10.9.0.5}}
    - expect: {udp: [10.9.0.5], tcp: [10.9.0.5]}
# cilium/cilium#30078
- test: a pool is empty again after its Services were deleted and created many times
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: x}
    - delete: x
    - create: {name: w}
    - delete: w
    - restart
    - create: {name: x}
    - expect: {x: [10.9.0.1]}
# cilium/cilium#30692
- test: old and new names of one sharing key beside a requested address agree
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.universe.tf/allow-shared-ip: pi-hole, metallb.io/allow-shared-ip: pi-hole, metallb.universe.tf/loadBalancerIPs: 10.9.0.152, metallb.io/loadBalancerIPs: 10.9.0.152}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: pi-hole, metallb.io/loadBalancerIPs: 10.9.0.152}, spec: {ports: [{port: 53, protocol: UDP}]}}
    - expect: {x: [10.9.0.152], w: [10.9.0.152]}
# cilium/cilium#40358
- test: a pool that grows at its beginning moves nobody
  config: {pools: [{name: public, addresses: [10.9.0.120-10.9.0.127]}]}
  steps:
    - create: {name: x}
    - create: {name: w}
    - configure: {pools: [{name: public, addresses: [10.9.0.117-10.9.0.127]}]}
    - restart
    - create: {name: z}
    - expect: {x: [10.9.0.120], w: [10.9.0.121], z: [10.9.0.117]}
# cilium/cilium#41458
- test: unused addresses cut out of the middle of a pool move nobody
  config: {pools: [{name: a, addresses: [10.9.0.9-10.9.0.50]}]}
  steps:
    - create: {name: x}
    - create: {name: w, spec: {loadBalancerIP: 10.9.0.49}}
    - expect: {x: [10.9.0.9], w: [10.9.0.49]}
    - change: {name: w, spec: {loadBalancerIP: null}}
    - configure: {pools: [{name: a, addresses: [10.9.0.9-10.9.0.39, 10.9.0.49-10.9.0.50]}]}
    - expect: {x: [10.9.0.9], w: [10.9.0.49]}
# cilium/cilium#46262
- test: several addresses under one sharing key stay with their Services across a restart
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: z, annotations: {metallb.io/allow-shared-ip: k}, spec: {ports: [{port: 81}]}}
    - expect: {x: [10.9.0.0], w: [10.9.0.1], z: [10.9.0.0]}
    - change: {name: x, spec: {ports: [{port: 82}]}}
    - restart
    - expect: {x: [10.9.0.0], w: [10.9.0.1], z: [10.9.0.0]}
# metallb/metallb#190, kube-vip/kube-vip#1700
- test: a Service that becomes a NodePort Service loses its address and gets one again later
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.1]}
    - change: {name: x, spec: {type: NodePort}}
    - expect: {x: []}
    - change: {name: x, spec: {type: LoadBalancer}}
    - expect: {x: [10.9.0.1]}
# metallb/metallb#1984
- test: restarts never give a requested address to a Service that waits for any
  config: {pools: [{name: a, addresses: [10.9.0.10-10.9.0.11]}]}
  steps:
    - create: {name: x, annotations: {metallb.universe.tf/loadBalancerIPs: 10.9.0.11}}
    - create: {name: w}
    - create: {name: z}
    - restart
    - restart
    - expect: {x: [10.9.0.11], w: [10.9.0.10], z: {reason: NoAddressAvailable}}
# metallb/metallb#2482, metallb/metallb#1339
- test: a preference for dual stack gets IPv4 from a requested pool without IPv6
  config: {pools: [{name: pool1, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.universe.tf/address-pool: pool1}, spec: {ipFamilyPolicy: PreferDualStack, ipFamilies: [IPv4, IPv6], externalTrafficPolicy: Local}}
    - expect: {x: {has: [10.9.0.0], reason: PartiallyAssigned, message: ["pool pool1: has no IPv6 addresses"]}}
# metallb/metallb#1156
- test: with one pool for each family required dual stack says that one pool needs both
  config: {pools: [{name: four, addresses: [10.9.0.0/24]}, {name: six, addresses: ["fd09::/120"]}]}
  steps:
    - create: {name: x, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6]}}
    - expect: {x: {reason: NoAddressAvailable, message: ["pool four: has no IPv6 addresses", "pool six: has no IPv4 addresses", one pool must have both]}}
# MoJo2600/pihole-kubernetes#228
- test: one requested address of a Service that requires two families says which one is missing
  config: {pools: [{name: a, addresses: [10.9.0.0/24, "fd09::/120"]}]}
  steps:
    - create: {name: x, spec: {loadBalancerIP: 10.9.0.101, ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6]}}
    - expect: {x: {reason: FamilyMismatch, message: [Requested 10.9.0.101, "IPv4, IPv6", ferrolb.io/loadBalancerIPs]}}
