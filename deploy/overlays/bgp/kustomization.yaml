# FerroLB with BGP: see docs/bgp.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../config/crd
  - ../../base
  - ../../bgp
