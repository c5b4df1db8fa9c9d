# shellcheck shell=bash
# What a GitOps tool does for each commit. gitops.rs provides the files.

# Flux's name for a release with a target namespace.
release=(metallb-system-metallb --namespace metallb-system)

metallb() { helm upgrade --install "${release[@]}" ./chart --reset-values --set frrk8s.enabled=false "$@"; }
ferrolb() { helm upgrade --install ferrolb deploy/helm/ferrolb -n ferrolb-system --create-namespace -f no-speakers "$@"; }
exchanged() { ferrolb -f speakers --set speaker.nodeSelector.ferrolb-speaker=null "$@"; }
no_controller_in() { kubectl -n "$1" wait pods --for=delete -l app.kubernetes.io/component=controller; }

# Applies MetalLB's folder, with the annotations in a file.
apply() {
  kubectl create namespace metallb-system --dry-run=client -ojson >namespace.json
  printf 'resources: [namespace.json, pools.json]\ncommonAnnotations:\n%s\n' "$(sed 's/^/  /' "$1")" >kustomization.yaml
  kubectl apply --server-side -k .
}

# The whole folder has left Git.
prune() {
  kubectl get -k . -oname | while read -r object; do
    [ "$(kubectl -n metallb-system get "$object" -o 'jsonpath={..kustomize\.toolkit\.fluxcd\.io/prune}')" = disabled ] ||
      kubectl -n metallb-system delete "$object"
  done
}

start() {
  metallb --create-namespace --wait --set crds.validationFailurePolicy=Ignore
  apply /dev/null
  metallb --wait
}

commit_1() {
  bash -e keep-crds.sh
  metallb -f no-crds --wait
  apply annotations
}

commit_2() {
  metallb -f no-crds -f no-controller --wait
  no_controller_in metallb-system
  apply annotations
}

commit_3() {
  ferrolb --wait
  kubectl -n ferrolb-system wait --for=create configmap/ferrolb-accepted
}

commit_4() {
  exchanged
  sleep 5
  kubectl -n ferrolb-system wait pods -l app.kubernetes.io/component=speaker --for=condition=PodScheduled=false
  helm uninstall "${release[@]}"
  prune
  exchanged --set crds.install=true --wait
  kubectl get -k .
  # FerroLB's own CRDs lack the conversion webhook too.
  grep conversion with-bgp.sh | bash -e
}

back_1() {
  ferrolb --set speaker.nodeSelector.ferrolb-speaker=null,controller.replicas=0
  kubectl -n ferrolb-system rollout status daemonsets --timeout=120s
  no_controller_in ferrolb-system
  bash -eo pipefail restore-crds.sh
}

back_2() {
  metallb -f no-crds
  helm uninstall ferrolb -n ferrolb-system --wait
  kubectl -n metallb-system rollout status deployments,daemonsets --timeout=120s
}

with_validation() { metallb --set crds.enabled=false --wait; }

finish() { helm uninstall "${release[@]}" --wait; }
