# Annotations and configurations as people and templates write them.
- test: an empty or blank request is none
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/loadBalancerIPs: ""}}
    - create: {name: w, annotations: {metallb.io/loadBalancerIPs: " "}}
    - create: {name: z, annotations: {ferrolb.io/loadBalancerIPs: ", ", metallb.io/address-pool: " ", metallb.io/allow-shared-ip: ""}}
    - expect: {x: [10.9.0.0], w: [10.9.0.1], z: [10.9.0.2]}
- test: a comma at the end and blanks between addresses change nothing
  config: {pools: [{name: a, addresses: [10.9.0.0/24, "fd09::/120"]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/loadBalancerIPs: "10.9.0.5,"}}
    - create: {name: w, annotations: {metallb.io/loadBalancerIPs: " 10.9.0.6 ,  fd09::6 "}, spec: {ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6]}}
    - create: {name: z, annotations: {metallb.io/loadBalancerIPs: "10.9.0.7,10.9.0.7"}}
    - expect: {x: [10.9.0.5], w: [10.9.0.6, "fd09::6"], z: [10.9.0.7]}
- test: one prefix may be blank while another has the value
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}, {name: b, addresses: [10.9.1.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.universe.tf/loadBalancerIPs: "", metallb.io/loadBalancerIPs: 10.9.0.5}}
    - create: {name: w, annotations: {metallb.universe.tf/address-pool: b, metallb.io/address-pool: "b ", ferrolb.io/address-pool: ""}}
    - expect: {x: [10.9.0.5], w: [10.9.1.0]}
- test: the same request under every name is one request
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.universe.tf/loadBalancerIPs: "10.9.0.5", metallb.io/loadBalancerIPs: " 10.9.0.5", ferrolb.io/loadBalancerIPs: "10.9.0.5,"}, spec: {loadBalancerIP: 10.9.0.5}}
    - expect: {x: [10.9.0.5]}
- test: two different requests are refused with both names and values
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/loadBalancerIPs: 10.9.0.6}, spec: {loadBalancerIP: 10.9.0.5}}
    - create: {name: w, annotations: {metallb.io/allow-shared-ip: k, metallb.universe.tf/allow-shared-ip: l}}
    - expect:
        x: {reason: InvalidRequest, message: ['spec.loadBalancerIP is "10.9.0.5"', 'metallb.io/loadBalancerIPs is "10.9.0.6"', remove one of them]}
        w: {reason: InvalidRequest, message: ['metallb.io/allow-shared-ip is "k"', 'metallb.universe.tf/allow-shared-ip is "l"']}
- test: blanks around a sharing key do not make it another
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/allow-shared-ip: k}}
    - create: {name: w, annotations: {metallb.universe.tf/allow-shared-ip: " k "}, spec: {ports: [{port: 81}]}}
    - expect: {x: [10.9.0.0], w: [10.9.0.0]}
- test: a misspelt annotation is named
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x, annotations: {metallb.io/loadBalancerIP: 10.9.0.5, metallb.universe.tf/ip-allocated-from-pool: a}}
    - expect: {x: {has: [10.9.0.0], reason: Assigned, message: ["ignored because they are unknown: metallb.io/loadBalancerIP"]}}
- test: Windows line ends, a document mark and an empty last document are understood
  config: "---\r\npools:\r\n  - name: a\r\n    addresses:\r\n      - 10.9.0.0/24\r\n---\r\n"
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.0]}
- test: anchors are resolved
  config: "pools:\n  - &a {name: a, addresses: [10.9.0.1/32], avoidBuggyIPs: true}\n  - {<<: *a, name: b, addresses: [10.9.1.0/31]}\n"
  steps:
    - create: {name: x}
    - create: {name: w}
    - expect: {x: [10.9.0.1], w: {has: [10.9.1.1], reason: Assigned, message: [from pool b]}}
- test: a prefix with host bits begins at its network
  config: {pools: [{name: a, addresses: [10.9.0.245/28]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.240]}
