# The default installation with the CRDs, for scripts that turn forwarding on.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../config/crd
  - ../../base
