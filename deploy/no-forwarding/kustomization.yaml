# Removes the forwarder from the speaker's pod: see docs/failover.md. List this folder under `components`.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: speaker.yaml
