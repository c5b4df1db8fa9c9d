# For kustomizations that turn forwarding on, which is the default. Gives the forwarder the speaker's image.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
replacements:
  - source: {kind: DaemonSet, name: ferrolb-speaker, fieldPath: "spec.template.spec.containers.[name=speaker].image"}
    targets:
      - select: {kind: DaemonSet, name: ferrolb-speaker}
        fieldPaths: ["spec.template.spec.containers.[name=forwarder].image"]
