# A pool that every node announces to the lab's router. Needs deploy/ferrolb-bgp.yaml.
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  name: routed
  namespace: ferrolb-system
spec:
  addresses: [10.90.0.0/24]
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata:
  name: router
  namespace: ferrolb-system
spec:
  myASN: 64512
  peerASN: 64513
  peerAddress: 10.77.0.2
  # Keeps the routes while a pod is replaced. GoBGP must not offer it: see docs/bgp.md.
  enableGracefulRestart: true
  bfdProfile: fast
---
apiVersion: metallb.io/v1beta1
kind: BFDProfile
metadata:
  name: fast
  namespace: ferrolb-system
spec:
  receiveInterval: 100
  transmitInterval: 100
---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata:
  name: routed
  namespace: ferrolb-system
spec:
  ipAddressPools: [routed]
  aggregationLength: 32
