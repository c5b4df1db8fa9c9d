apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - bfdprofiles.yaml
  - bgpadvertisements.yaml
  - bgppeers.yaml
  - communities.yaml
  - ipaddresspools.yaml
  - l2advertisements.yaml
  - servicebgpstatuses.yaml
  - servicel2statuses.yaml
labels:
  - pairs:
      app.kubernetes.io/name: ferrolb
      app.kubernetes.io/component: crd
      app.kubernetes.io/part-of: ferrolb
      app.kubernetes.io/version: 0.9.0
