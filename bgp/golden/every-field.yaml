pools: [{name: a, addresses: [10.90.0.0/24, "fd90::/64"]}]
bfdProfiles: [{name: fast, receiveInterval: 100, transmitInterval: 150, detectMultiplier: 4, passiveMode: true}]
communities: [{name: all, communities: [{name: quiet, value: "65535:65282"}]}]
bgpPeers:
  - {name: internal, myASN: 64512, dynamicASN: internal, peerAddress: "fd77::1", holdTime: 9m, keepaliveTime: 0s,
     dualStackAddressFamily: true, enableGracefulRestart: true, password: "a\\b'; }#"}
  - {name: far, myASN: 64512, localASN: 4200000000, peerASN: 64513, peerAddress: 192.0.2.1, peerPort: 180, ebgpMultiHop: true,
     bfdProfile: fast, keepaliveTime: 10s, connectTime: 7s, routerID: 10.0.0.9, dualStackAddressFamily: true}
  - {name: unnumbered, myASN: 64512, dynamicASN: external, interface: eth1, holdTime: 0s}
  - {name: "in vrf\"; }\n", myASN: 64512, peerASN: 64514, peerAddress: 10.77.0.2, sourceAddress: 10.77.0.12, vrf: red, bfdProfile: fast}
  - {name: other-rack, myASN: 64512, peerASN: 64515, peerAddress: 10.77.0.3, nodeSelectors: [{matchLabels: {rack: b}}]}
bgpAdvertisements:
  - {name: hosts, localPref: 150, communities: [quiet, "large:1:2:4294967295"]}
  - {name: aggregate, aggregationLength: 24, aggregationLengthV6: 64, asPathPrepend: 2, peers: [far]}
  - {name: other-rack, localPref: 150, communities: ["1:1"], nodeSelectors: [{matchLabels: {rack: b}}]}
  - {name: other-service, communities: ["2:2"], serviceSelectors: [{matchLabels: {app: b}}]}
