# Runs the same targets as a developer does. If all of them pass for a tag, it also pushes and signs
# images and chart, and drafts the release. A run that is started by hand on a branch rehearses all of that.
name: CI
on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  workflow_dispatch:
  # Advisories come without a change of ours.
  schedule:
    - cron: "0 6 * * 1"
permissions:
  contents: read
env:
  # A newer clippy has new lints, which would fail a change that is not at fault.
  RUSTUP_TOOLCHAIN: "1.100.1"
  # Optional.
  DEBIAN_MIRROR: ${{ vars.DEBIAN_MIRROR }}
jobs:
  advisories:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - uses: mamba-org/setup-micromamba@v2
      - run: make advisories
  # Without root, as on a contributor's laptop.
  check:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: make check
  test:
    if: github.event_name != 'schedule'
    strategy:
      fail-fast: false
      matrix:
        target: [test, oldest-api, demo-ingress, release]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
        with:
          cache: ${{ matrix.target }}
      # Saves compiling Kubernetes.
      - uses: mamba-org/setup-micromamba@v2
      - uses: ./.github/actions/make
        with:
          target: ${{ matrix.target }}
  # Fills the cache of the long suites. They go without micromamba, so as to test the newer
  # Kubernetes that is compiled.
  build:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    outputs:
      suites: ${{ steps.suites.outputs.list }}
    steps:
      - uses: actions/checkout@v5
      - id: setup
        uses: ./.github/actions/setup
        with:
          cache: test-full
      - if: steps.setup.outputs.cache-hit != 'true'
        uses: ./.github/actions/make
        with:
          target: test-programs
      - id: suites
        run: echo "list=$(make full-suites | jq --raw-input --compact-output 'split(" ")')" >>"$GITHUB_OUTPUT"
  # Each step of `make test-full` and of `make test-release`.
  long-suites:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.build.outputs.suites) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v5
        with:
          # `lab-forwarding` builds the previous release.
          fetch-depth: 0
      - uses: ./.github/actions/setup
        with:
          cache: test-full
      - uses: ./.github/actions/make
        with:
          target: ${{ matrix.suite }}
  # `make release` builds the plugin for Linux. The other systems need their own SDKs.
  plugin:
    if: github.event_name != 'schedule'
    strategy:
      matrix:
        include:
          - {runner: macos-15, targets: aarch64-apple-darwin x86_64-apple-darwin}
          - {runner: windows-2025, targets: x86_64-pc-windows-msvc}
    runs-on: ${{ matrix.runner }}
    defaults: {run: {shell: bash}}
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: tools/plugin.sh build ${{ matrix.targets }}
      - uses: actions/upload-artifact@v6
        with:
          name: plugin-${{ matrix.runner }}
          path: target/plugin
  release:
    if: github.ref_type == 'tag' || github.event_name == 'workflow_dispatch'
    needs: [advisories, check, long-suites, plugin, test]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
      # cosign signs with the workflow's identity, so there is no key to keep.
      id-token: write
    env:
      PROJECT_URL: ${{ github.server_url }}/${{ github.repository }}
      # A rehearsal has its own packages, and its own draft. A draft creates no tag.
      REGISTRY: ${{ vars.REGISTRY_HOST || 'ghcr.io' }}/${{ github.repository_owner }}${{ github.ref_type != 'tag' && '/rehearsal' || '' }}
      DRAFT: ${{ github.ref_type == 'tag' && github.ref_name || format('rehearsal-{0}', github.run_number) }}
    steps:
      - uses: actions/checkout@v5
      - name: The tag is the version in Cargo.toml
        if: github.ref_type == 'tag'
        run: grep --quiet "^version = \"${GITHUB_REF_NAME#v}\"$" Cargo.toml
      - uses: ./.github/actions/setup
        with:
          cache: release
      - uses: mamba-org/setup-micromamba@v2
      - name: Install cosign
        run: |
          micromamba create --yes --prefix "$RUNNER_TEMP/cosign" --channel conda-forge cosign=3.0.4
          echo "$RUNNER_TEMP/cosign/bin" >>"$GITHUB_PATH"
      - uses: actions/download-artifact@v7
        with:
          pattern: plugin-*
          merge-multiple: true
          path: target/plugin
      - uses: ./.github/actions/make
        with:
          target: release
      - uses: ./.github/actions/make
        with:
          target: publish
        env:
          REGISTRY_USER: ${{ github.actor }}
          REGISTRY_PASSWORD: ${{ github.token }}
      - name: Sign the images and the chart
        run: |
          # Forges allow capitals in an owner's name, and registries do not.
          registry=${REGISTRY,,}
          version=$(sed -n 's/^appVersion: //p' deploy/helm/ferrolb/Chart.yaml)
          printf %s "$REGISTRY_PASSWORD" | cosign login "${registry%%/*}" --username "$REGISTRY_USER" --password-stdin
          for name in ferrolb ferrolb-bgp charts/ferrolb; do
            digest=$(target/tools/crane digest "$registry/$name:$version")
            # The version is public by now, and Sigstore has short outages.
            for pause in 30 120 480 none; do
              cosign sign --yes "$registry/$name@$digest" && break
              [ "$pause" != none ] || exit 1
              sleep "$pause"
            done
          done
        env:
          REGISTRY_USER: ${{ github.actor }}
          REGISTRY_PASSWORD: ${{ github.token }}
      - run: gh release create "$DRAFT" --draft --title "$DRAFT" --notes-file target/release-notes.md target/assets/*
        env:
          GH_TOKEN: ${{ github.token }}
