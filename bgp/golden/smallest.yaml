pools: [{name: a, addresses: [10.90.0.0/24, "fd90::/64"]}]
bgpPeers: [{name: router, myASN: 64512, peerASN: 64513, peerAddress: 10.77.0.1}]
bgpAdvertisements: [{name: all}]
