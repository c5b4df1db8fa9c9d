# FerroLB's own kind. Unlike MetalLB's kinds in ../crd, it is installed and removed with the programs.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [speakerreports.yaml]
