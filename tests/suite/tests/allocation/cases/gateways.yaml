# What the controllers of the Gateway API write into a Service for a Gateway's spec.addresses.
- test: a Service of Envoy Gateway or NGINX Gateway Fabric gets the address in its external IPs
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}, {name: dmz, addresses: [10.9.1.1/32], autoAssign: false}]}
  steps:
    - create: {name: a, spec: {externalIPs: [10.9.0.5], externalTrafficPolicy: Local}}
    - create: {name: b, spec: {externalIPs: [203.0.113.7, 10.9.1.1]}}
    - restart
    - expect: {a: {has: [10.9.0.5], reason: Assigned, without: [externalIPs]}, b: {has: [10.9.1.1], reason: Assigned, without: [externalIPs]}}
- test: a Service of Istio gets the address in its loadBalancerIP
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  steps:
    - create: {name: a, spec: {loadBalancerIP: 10.9.0.5}}
    - expect: {a: [10.9.0.5]}
- test: a dual-stack Gateway gets each address that it lists, and any address of the other family
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9, "fd09::1-fd09::9"]}]}
  steps:
    - create: {name: a, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6], externalIPs: ["fd09::5", 10.9.0.5]}}
    - create: {name: b, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6], externalIPs: [10.9.0.6]}}
    - expect: {a: [10.9.0.5, "fd09::5"], b: [10.9.0.6, "fd09::1"]}
- test: an external IP moves no Service and keeps none pending, and is named if no node announces it
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  steps:
    - create: {name: a}
    - change: {name: a, spec: {externalIPs: [10.9.0.5]}}
    - create: {name: b, spec: {externalIPs: [10.9.0.1]}}
    - create: {name: c, spec: {externalIPs: [10.9.0.6], loadBalancerIP: 10.9.0.7}}
    - create: {name: d, spec: {externalIPs: [10.9.0.8, 10.9.0.9]}}
    - create: {name: e, spec: {externalIPs: [203.0.113.7]}}
    - expect:
        a: {has: [10.9.0.1], reason: Assigned, message: [10.9.0.5 in spec.externalIPs, ferrolb.io/loadBalancerIPs]}
        b: {has: [10.9.0.2], reason: Assigned, message: [10.9.0.1 in spec.externalIPs]}
        c: {has: [10.9.0.7], reason: Assigned, message: [10.9.0.6 in spec.externalIPs]}
        d: {has: [10.9.0.8], reason: Assigned, message: [10.9.0.9 in spec.externalIPs]}
        e: {has: [10.9.0.3], reason: Assigned, without: [externalIPs]}
- test: an external IP is not assigned beside source ranges, which kube-proxy does not apply to it
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  steps:
    - create: {name: a, spec: {externalIPs: [10.9.0.5], loadBalancerSourceRanges: [192.0.2.0/24]}}
    - expect: {a: {has: [10.9.0.1], reason: Assigned, message: [10.9.0.5 in spec.externalIPs, loadBalancerSourceRanges]}}
- test: source ranges that are added to a Gateway's Service get a warning, and its cure keeps the address
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  steps:
    - create: {name: a, spec: {externalIPs: [10.9.0.5]}}
    - change: {name: a, spec: {loadBalancerSourceRanges: [192.0.2.0/24]}}
    - expect: {a: {has: [10.9.0.5], reason: Assigned, message: [10.9.0.5 is also in spec.externalIPs, ferrolb.io/loadBalancerIPs, spec.addresses]}}
    - change: {name: a, annotations: {ferrolb.io/loadBalancerIPs: 10.9.0.5}, spec: {externalIPs: null}}
    - expect: {a: {has: [10.9.0.5], reason: Assigned, without: [externalIPs]}}
- test: an external IP that bypasses source ranges is named, however the Service got the address
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  steps:
    - create: {name: a, spec: {loadBalancerSourceRanges: [192.0.2.0/24]}}
    - change: {name: a, spec: {externalIPs: [10.9.0.1]}}
    - create: {name: b, annotations: {ferrolb.io/loadBalancerIPs: 10.9.0.5}, spec: {externalIPs: [10.9.0.5], loadBalancerSourceRanges: [" 192.0.2.0/24"]}}
    - create: {name: c, annotations: {lbipam.cilium.io/ips: 10.9.0.6}, spec: {externalIPs: [10.9.0.6], loadBalancerSourceRanges: [192.0.2.0/24]}}
    - expect:
        a: {has: [10.9.0.1], reason: Assigned, message: [10.9.0.1 is also in spec.externalIPs]}
        b: {has: [10.9.0.5], reason: Assigned, message: [10.9.0.5 is also in spec.externalIPs]}
        c: {has: [10.9.0.6], reason: Assigned, message: [10.9.0.6 is also in spec.externalIPs]}
- test: source ranges count against an external IP only if they exclude clients of its family
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9, "fd09::1-fd09::9"]}]}
  steps:
    - create: {name: a, spec: {externalIPs: [10.9.0.5], loadBalancerSourceRanges: [192.0.2.0/24, 0.0.0.0/0]}}
    - create: {name: b, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6], externalIPs: [10.9.0.6, "fd09::6"]}}
    - change: {name: b, spec: {loadBalancerSourceRanges: ["2001:db8::/32"]}}
    - expect:
        a: {has: [10.9.0.5], reason: Assigned, without: [externalIPs]}
        b: {has: [10.9.0.6, "fd09::6"], reason: Assigned, message: ["fd09::6 is also in spec.externalIPs"], without: [10.9.0.6 is also]}
