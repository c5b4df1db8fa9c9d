# One entry for people and CI. `make` alone lists the targets.

# Coverage is an unstable flag of the stable compiler. The reader has no unsafe code,
# so a sanitizer would find nothing.
FUZZ := RUSTC_BOOTSTRAP=1 cargo fuzz
FUZZ_SECONDS ?= 60

MAKEFLAGS += --no-print-directory
SHELL := /bin/bash

# `su` leaves sbin out of PATH.
export PATH := $(CURDIR)/target/go/bin:$(PATH):/usr/sbin:/sbin

# sudo hides the user's Rust. Root only reads it, so that the user can still update it.
RUSTUP := rustup
USER_HOME := $(if $(SUDO_USER),$(shell ((EUID == 0)) && getent passwd "$$SUDO_USER" | cut -d: -f6))
ifneq ($(and $(USER_HOME),$(wildcard $(USER_HOME)/.cargo/bin/rustup)),)
export PATH := $(USER_HOME)/.cargo/bin:$(PATH)
export RUSTUP_HOME ?= $(USER_HOME)/.rustup
RUSTUP := runuser -u "$$SUDO_USER" -- $(USER_HOME)/.cargo/bin/rustup
endif

# Debian packages that the programs, the tests and the lab need.
PACKAGES := ca-certificates conntrack curl debian-archive-keyring gcc iproute2 iputils-arping iputils-ping kmod libc6-dev libseccomp-dev make nftables openssl pkg-config procps util-linux

# A container engine, unless there is one. The scripts start it by hand, apart from others.
DOCKER := iptables $(if $(shell command -v dockerd 2>/dev/null),,docker.io)

# A browser with its WebDriver, unless there is one.
CHROMIUM := $(if $(shell grep -si '^ID.*ubuntu' /etc/os-release),chromium-chromedriver,chromium chromium-driver)
BROWSER_PACKAGES := $(if $(shell command -v chromedriver 2>/dev/null),,$(CHROMIUM) fonts-dejavu-core)

# Whether a target needs Go, and how many GiB of disk.
NEEDS_GO := yes
DISK := 8

# This machine's architecture, and the architectures of `make images`.
HOST_ARCH := $(if $(filter aarch64 arm64,$(shell uname -m)),arm64,amd64)
ARCH := $(HOST_ARCH)
TRIPLE_amd64 := x86_64-unknown-linux-musl
TRIPLE_arm64 := aarch64-unknown-linux-musl
CROSS_PACKAGES := $(if $(filter amd64,$(HOST_ARCH)),gcc-aarch64-linux-gnu libc6-dev-arm64-cross)

# The package of the kernel that `guest-check` boots, and the packages that build and run the guest.
KERNEL := linux-image-amd64
GUEST_PACKAGES := e2fsprogs mmdebstrap patchelf qemu-system-x86

# Programs that check the source and what is in deploy; tools/fetch.sh gets them.
TOOLS := target/tools

# BIRD as the image has it, for this machine.
BIRD := target/bird/$(HOST_ARCH)

# The steps of `make check`, `make test`, `make test-full` and `make test-release`. Each is a target too.
PURE := unit layers config allocation
BESIDE_LAB := wire api kubectl manifests
SHORT := lint $(PURE) sim $(BESIDE_LAB) lab
BESIDE_LONG_LABS := api-cases
# The suites that first compile the previous release, MetalLB or Cilium come later, so that results appear early.
LONG_LABS := lab-tool soak-short lab-hosts lab-bgp lab-forwarding lab-cli migration cilium-check lab-long
FULL := docs sim-large $(BESIDE_LONG_LABS) $(LONG_LABS)
BEFORE_GUEST := image-check publish-check
BESIDE_GUEST := conformance go-vet install-check kind-check
RELEASE := $(BEFORE_GUEST) guest-check $(BESIDE_GUEST)

# Scripts that are older than shellcheck in `lint`, and have findings. Add none.
UNCHECKED_SCRIPTS := tests/engine.sh tests/image/check.sh tests/install/check.sh tests/kind/check.sh \
	tests/lab/src/chaos/clock.sh tests/lab/src/chaos/faults.sh

FILES := git ls-files -z --cached --others --exclude-standard
CARGO_TEST := cargo test --workspace --locked
SIM_TEST := cargo test --profile sim --package ferrolb-sim --locked

# A fresh clone compiles everything just once.
ifdef CI
export CARGO_INCREMENTAL := 0
endif

.DEFAULT_GOAL := help

.PHONY: help
help:
	@sed -nE 's/^##@ (.*)/\n\1/p; s/^([a-z-]+):.*## /  \1\t/p' $(MAKEFILE_LIST) | expand -t 17
	@printf '\nSuites, which also run alone, as in `make sim`\n  of test          %s\n  of test-full     %s\n  of test-release  %s\n' "$(SHORT)" "$(FULL)" "$(RELEASE)"

##@ Try it

.PHONY: demo
demo: lab-program ## Show a failover on a real cluster: an address is assigned, its owner pauses and fails, curl keeps working; KEEP=1 leaves it running (root)
	@$(if $(KEEP),cargo lab up --kubernetes-timing default &&) cargo lab demo

.PHONY: demo-ingress
demo-ingress: lab-program ## Show two web sites behind Traefik, found by DNS, while a node fails; KEEP=1 as above (root)
	@$(if $(KEEP),cargo lab up --kubernetes-timing default &&) cargo lab demo ingress

.PHONY: demo-bgp
demo-bgp: lab-program ## Show BGP: curl through a router that spreads over all nodes, while one fails; KEEP=1 as above (root)
	@$(if $(KEEP),cargo lab up --kubernetes-timing default &&) cargo lab demo bgp

.PHONY: up
up: lab-program ## Start a lab with FerroLB on it (root)
	@cargo lab up

.PHONY: down
down: ## Stop the lab (root)
	@cargo lab down

.PHONY: kind-up kind-test kind-down
kind-up: ## Start a cluster with FerroLB in kind; needs only kind, and Docker or Podman
	@deploy/kind/kind.sh up

kind-test: ## Make nodes of the kind cluster fail, and check for how long a client got no answer
	@deploy/kind/kind.sh test

kind-down: ## Delete the kind cluster
	@deploy/kind/kind.sh down

##@ Test

.PHONY: check
# Recent kernels let only root attach a filter to a TCP socket. `make test` runs that test.
check: export UNIT_FILTER := --skip one_lost_probe_is_no_dead_server
check: ## Check the formatting, and run the unit tests and the simulation; needs only Rust
	@tests/steps.sh format $(PURE) sim

# The lab and the suites on an API server mostly wait, so they run side by side.
.PHONY: test
test: DISK := 16
test: lab-host ## Lint and test, up to a real cluster; prints the time of each step (root)
	@tests/steps.sh lint $(PURE) sim suite-programs --beside "$(BESIDE_LAB)" lab

.PHONY: test-full
test-full: DISK := 40
test-full: lab-host ## Run the long tests of behaviour; installs Chromium (root)
	@tests/steps.sh --keep-going docs sim-large suite-programs --beside "$(BESIDE_LONG_LABS)" $(LONG_LABS)

# The guest needs the images, and without KVM it takes one core for half an hour. Its packages are installed
# first, because two runs of apt cannot overlap.
.PHONY: test-release
test-release: DISK := 40
test-release: PACKAGES += $(GUEST_PACKAGES)
test-release: lab-host ## Test the images, the installation and other systems; installs Docker and QEMU (root)
	@tests/steps.sh --keep-going $(BEFORE_GUEST) --beside guest-check $(BESIDE_GUEST)

.PHONY: format
format:
	@cargo fmt --version &>/dev/null || $(RUSTUP) component add rustfmt
	cargo fmt --all --check

.PHONY: lint
lint: format $(TOOLS)/cargo-deny $(TOOLS)/shellcheck ## Check formatting, dependencies (deny.toml), scripts and clippy
	@cargo clippy --version &>/dev/null || $(RUSTUP) component add clippy
	! $(FILES) '*.go' | xargs -0 gofmt -l | grep .
	$(FILES) '*.sh' .ci/run $(UNCHECKED_SCRIPTS:%=':!%') | xargs -0 $(TOOLS)/shellcheck --external-sources
	$(TOOLS)/cargo-deny --locked check --hide-inclusion-graph bans licenses sources
	cargo clippy --workspace --all-targets --locked -- -D warnings

.PHONY: advisories
advisories: $(TOOLS)/cargo-deny ## Check dependencies against the RustSec database, which is downloaded
	$(TOOLS)/cargo-deny check advisories

# Tests of load and outages, which need no other API than the rest.
NOT_ON_OLDEST := case:: burst hundred killed unreachable processor slow_writes starts_before
# Kubernetes serves ServiceCIDRs from 1.33 on.
NOT_ON_OLDEST += addresses_that_the_cluster_uses

.PHONY: oldest-api
oldest-api: export LAB_KUBE_APISERVER := $(CURDIR)/$(TOOLS)/kube-apiserver
oldest-api: $(TOOLS)/kube-apiserver $(TOOLS)/helm ## Test manifests and requests on the oldest Kubernetes that the chart accepts; needs micromamba
	$(LAB_KUBE_APISERVER) --version
	$(CARGO_TEST) --test manifests schemas::
# With a filter, even an empty one, the suite does not expect that every right is used.
	$(CARGO_TEST) --test api -- "" $(NOT_ON_OLDEST:%=--skip %)

.PHONY: explore
explore: ## Simulate every sequence of up to three faults on three nodes, for minutes
	FERROLB_SIM_DEPTH=3 $(SIM_TEST) sequences

.PHONY: fuzz
fuzz: PACKAGES += g++
fuzz: packages ## Fuzz the readers of annotations, configuration, datagrams, frames and gossip, FUZZ_SECONDS (60) each
	@command -v cargo-fuzz >/dev/null || cargo install --locked cargo-fuzz
	for target in annotations config datagrams frames gossip; do \
		mkdir -p fuzz/corpus/$$target && \
		$(FUZZ) run --sanitizer none $$target fuzz/corpus/$$target fuzz/seeds/$$target -- \
			-dict=fuzz/$$target.dict -max_total_time=$(FUZZ_SECONDS) || exit 1; \
	done

##@ Measure

# e.g. make bench NAME=failover BENCH="--trials 5 --rows link,metallb"
.PHONY: bench
bench: bench-$(or $(NAME),help) ## Run the benchmark NAME with the options in BENCH; without NAME, list them (root)

.PHONY: figures
figures: PACKAGES += iptables keepalived
figures: packages ## Measure the manual's TABLES, and keep the output in docs/results; by default the README's power cut, in 14 minutes (root)
	cargo build --release --locked -p ferrolb-bench
	tools/figures.sh target/release/ferrolb-bench $(TABLES)

BENCHES := $(addprefix bench-,api-address bgp busy clients failover help ingress memory one-pod planned plugin rest scale terminating vlan)
.PHONY: $(BENCHES) chaos soak
bench-api-address bench-failover: PACKAGES += keepalived
bench-busy bench-clients bench-one-pod bench-planned soak: PACKAGES += iptables
$(filter-out bench-help,$(BENCHES)): packages
bench-plugin: optimised-plugin
.PHONY: optimised-plugin
optimised-plugin:
	cargo build --release --locked -p kubectl-ferrolb
chaos: packages ## Try faults on a real cluster, alone and in pairs; fail if a promise is broken (root)
soak: packages ## Let one cluster live through 25 minutes of rollouts, reboots and failures; fail if a promise breaks, or MetalLB does better (root)
$(BENCHES) chaos soak:
	cargo build --release --locked -p ferrolb-bench
	target/release/ferrolb-bench $(@:bench-%=%) $(BENCH)

# Which connections survive a move with Cilium's Maglev and direct server return.
.PHONY: bench-maglev
bench-maglev: cilium-programs
	cargo lab build
	tests/cilium/maglev.sh

##@ Build

.PHONY: generate reference render
generate: reference render ## Generate config/crd, deploy/ferrolb.yaml, the chart's copies and the manual's tables of fields, flags and metrics
reference:
	FERROLB_WRITE_DOCS=1 $(CARGO_TEST) --test config -- committed_crds documented_table
render: $(TOOLS)/kustomize
	FERROLB_RENDER=1 $(CARGO_TEST) --test manifests the_rendered_

.PHONY: book
book: $(TOOLS)/mdbook ## Build the manual in docs as HTML pages in target/book; warnings are errors
	@warnings=$$(MDBOOK_LOG=warn $(TOOLS)/mdbook build docs 2>&1) && [ -z "$$warnings" ] || { echo "$$warnings" >&2; exit 1; }

.PHONY: images
images: PACKAGES := debian-archive-keyring gcc libc6-dev $(if $(filter arm64,$(ARCH)),$(CROSS_PACKAGES))
images: NEEDS_GO :=
images: packages ## Build the images ferrolb and ferrolb-bgp as OCI archives; ARCH=arm64 or ARCH="amd64 arm64" for ARM nodes
	$(if $(filter-out $(HOST_ARCH) arm64,$(ARCH)),$(error ARCH is "$(ARCH)"; this machine can build: $(sort $(HOST_ARCH) arm64)))
	$(RUSTUP) target add $(foreach architecture,$(ARCH),$(TRIPLE_$(architecture)))
	cargo xtask images $(ARCH)

# Not in target/dist, which is cargo's.
.PHONY: release
release publish: ASSETS := target/assets
release: all-images $(TOOLS)/cargo-cyclonedx $(TOOLS)/helm ## Build all files of a release in target/assets: images, manifest, chart, plugin, SBOM, licences, checksums
	rm -rf $(ASSETS) && mkdir -p $(ASSETS)
	cp LICENSE deploy/ferrolb.yaml deploy/ferrolb-bgp.yaml target/images/ferrolb-*.tar $(ASSETS)/
	$(TOOLS)/helm package deploy/helm/ferrolb --destination $(ASSETS)
	for program in bgp controller forwarder speaker; do \
		$(TOOLS)/cargo-cyclonedx cyclonedx --manifest-path $$program/Cargo.toml --target x86_64-unknown-linux-musl --format json \
			--override-filename sbom && \
		mv $$program/sbom.json $(ASSETS)/ferrolb-$$program.cdx.json || exit 1; \
	done
	find . -name sbom.json -not -path './target/*' -delete
	tools/licences.sh >$(ASSETS)/THIRD-PARTY-LICENSES.txt
	tools/plugin.sh build x86_64-unknown-linux-musl aarch64-unknown-linux-musl
	tools/plugin.sh collect $(ASSETS)
# The first section of the changelog that is not empty.
	awk '/^## / { if (found) exit; inside = 1; next } inside && NF { found = 1 } found' CHANGELOG.md >target/release-notes.md
	cd $(ASSETS) && sha256sum * >SHA256SUMS && ls -l

.PHONY: publish
publish: $(TOOLS)/crane $(TOOLS)/helm ## After `make release`: push image and chart to REGISTRY (host/owner), and put the image's digest into target/assets
	tools/publish.sh "$$REGISTRY" $(ASSETS) >>target/release-notes.md

# The suites. CONTRIBUTING.md says what each of them shows.

.PHONY: $(SHORT) $(FULL) $(RELEASE)

layers config allocation wire kubectl manifests:
	$(CARGO_TEST) --test $@

kubectl: $(TOOLS)/helm

manifests: $(TOOLS)/helm $(TOOLS)/helm3 $(TOOLS)/kustomize $(TOOLS)/promtool $(BIRD)

unit:
	$(CARGO_TEST) --lib --bins --test parsers --test plugin -- $(UNIT_FILTER)

# The simulations with the most speakers, IPs or time, which take as long as all others together.
LARGE_SIMS := a_thousand_ips_of_a_dead_node a_node_at_rest_sends of_two_hundred_speakers in_a_large_cluster a_new_filter_for_hellos an_absence_of_an_hour

sim:
	$(SIM_TEST) -- $(LARGE_SIMS:%=--skip %)

sim-large:
	$(SIM_TEST) -- $(LARGE_SIMS)

api: $(TOOLS)/helm
	$(CARGO_TEST) --test api -- --skip case::

api-cases:
	$(CARGO_TEST) --test api -- case::

lab: packages
	tests/lab/shared-mounts.sh $(CARGO_TEST) --test lab -- short::

lab-long: packages $(TOOLS)/helm
	$(CARGO_TEST) --test lab -- long::

lab-hosts: PACKAGES += iptables
lab-hosts: packages $(TOOLS)/helm
	$(CARGO_TEST) --test lab -- hosts::

lab-bgp: packages
	$(CARGO_TEST) --test lab -- bgp::

lab-forwarding: PACKAGES += iptables
lab-forwarding: packages
	$(CARGO_TEST) --test lab -- forwarding::

lab-cli: PACKAGES += node-typescript $(BROWSER_PACKAGES)
lab-cli: packages
	tsc --noEmit --allowJs --checkJs --strict --noUnusedLocals --noUnusedParameters --noImplicitReturns \
		--target es2020 --typeRoots cli/src/dashboard cli/src/dashboard/live.js
	$(CARGO_TEST) --test lab -- cli::

migration: packages $(TOOLS)/helm
	$(CARGO_TEST) --test lab -- migration::

# The short soak takes about twelve minutes without the two runs of MetalLB. It runs optimised programs, because
# unoptimised ones overload two cores.
SOAK_EVENTS := rollout:shop,edit-services,rollout:broker+rollout:media,rollout:wiki,rollout:cart,pause:1,long-pause:2,crash:3,power-cut:3
SOAK_EVENTS := $(SOAK_EVENTS),rollout:traefik,edit-pools+rollout:game,reboot:2,api-server:1,drain:3,shutdown:3+rollout:db
SOAK_EVENTS := $(SOAK_EVENTS),stall:1,busy:2,hang:3,lag:1+rollout:mail,unplug:2,renumber
soak-short:
	$(MAKE) soak BENCH="--events $(SOAK_EVENTS) --metallb-runs 0"

cilium-check: cilium-programs
	cargo lab build
	tests/cilium/check.sh

lab-tool: packages
	$(CARGO_TEST) --test apiserver --test cluster

conformance: PACKAGES += dash netcat-openbsd wget
conformance: packages
	$(CARGO_TEST) --test conformance -- --nocapture

# Not a part of `lint`: vet has to compile Kubernetes' test packages, as `conformance` does.
go-vet: packages
	cd tests/control-plane && CGO_ENABLED=0 go vet -trimpath ./*/
	cd tests/visitors && CGO_ENABLED=0 go vet -trimpath .

docs: book
	RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps --locked --quiet

kind-check: PACKAGES += $(DOCKER) debian-archive-keyring jq mmdebstrap
kind-check: packages $(TOOLS)/docker-registry
	cargo lab tools
	mkdir -p target/kind/bin
	cd tests/kind && CGO_ENABLED=0 go build -trimpath -ldflags "-s -w" -o $(CURDIR)/target/kind/bin/ sigs.k8s.io/kind
	# The one that came with the lab's kubelet, or one that is built in its version.
	kubelet=$$(realpath target/lab-tools/bin/kubelet) && \
		cp $$(dirname $$kubelet)/kubeadm target/kind/bin/ 2>/dev/null || { cd tests/kind && CGO_ENABLED=0 \
		go build -trimpath -ldflags "-s -w -X k8s.io/component-base/version.gitVersion=$$($$kubelet --version | cut -d' ' -f2)" \
		-o $(CURDIR)/target/kind/bin/ k8s.io/kubernetes/cmd/kubeadm; }
	tests/kind/check.sh

image-check: PACKAGES += $(DOCKER) jq qemu-user-static
image-check: all-images
	cargo lab tools
	tests/image/check.sh

publish-check: all-images $(TOOLS)/crane $(TOOLS)/docker-registry $(TOOLS)/helm
	$(CARGO_TEST) --test publish

install-check: PACKAGES += $(DOCKER) debian-archive-keyring mmdebstrap
install-check: packages
	tests/install/check.sh

guest-check: PACKAGES += $(GUEST_PACKAGES)
guest-check: packages target/guest/$(KERNEL)/disk
	$(MAKE) images ARCH=amd64
	cargo lab build --bare
	tests/guest/check.sh target/guest/$(KERNEL)

# What the targets need.

target/guest/%/disk: tests/guest/system.sh | packages
	$(if $(filter amd64,$(HOST_ARCH)),,$(error the guest needs an amd64 machine))
	tests/guest/system.sh $* $(@D)

# Built in advance, so that no compiler runs beside a test of a failover.
.PHONY: suite-programs
suite-programs: $(TOOLS)/helm $(TOOLS)/helm3 $(TOOLS)/kustomize $(TOOLS)/promtool $(BIRD)
	$(CARGO_TEST) --no-run $(addprefix --test ,$(BESIDE_LAB) lab)
	cargo lab build

# For CI, which builds once and then runs each long suite as a job.
.PHONY: test-programs full-suites
test-programs: packages $(TOOLS)/helm
	$(CARGO_TEST) --no-run
	cargo lab tools
full-suites:
	@echo $(FULL) $(RELEASE)

# The agent compiles its BPF programs on each node, with clang.
.PHONY: cilium-programs
cilium-programs: PACKAGES += clang-19 iptables jq $(if $(shell command -v bpftool 2>/dev/null),,bpftool)
cilium-programs: packages $(TOOLS)/helm
	tests/cilium/build.sh

.PHONY: all-images
all-images: packages
	$(MAKE) images ARCH="amd64 arm64"

$(addprefix $(TOOLS)/,cargo-cyclonedx cargo-deny crane docker-registry helm helm3 kube-apiserver kustomize mdbook promtool shellcheck): tools/fetch.sh
	tools/fetch.sh $@
$(TOOLS)/kube-apiserver: deploy/helm/ferrolb/Chart.yaml

$(BIRD): tools/bird.sh tools/debian-sources.sh
	tools/bird.sh $(@F) $@

.PHONY: lab-program lab-host greeting packages
lab-program: lab-host
	@echo "compiling the lab's tool, which takes a minute the first time"
	@cargo build --quiet --locked --bin lab

lab-host: greeting packages
	@tests/lab/host.sh "$${LAB_DIR:-target/lab}"

greeting:
	@echo "checking this machine"

packages:
	@tools/setup.sh $(DISK) $(PACKAGES) $(if $(NEEDS_GO),$$(command -v go >/dev/null || echo golang-go))
	@$(if $(NEEDS_GO),tools/go.sh)
