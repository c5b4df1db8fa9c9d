apiVersion: v2
name: ferrolb
description: External IPs for Services of type LoadBalancer on bare-metal clusters
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.31.0-0"
keywords: [loadbalancer, bare-metal, arp, ndp, metallb]
annotations:
  artifacthub.io/license: Apache-2.0
