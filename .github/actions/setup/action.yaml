name: Set up
description: Installs Rust and Go, makes room on the disk, and restores a cache of dependencies and tools.
inputs:
  cache:
    description: Jobs with the same name share their cache. The first job that passes saves it.
    required: true
outputs:
  cache-hit:
    description: Whether the cache existed.
    value: ${{ steps.cache.outputs.cache-hit }}
runs:
  using: composite
  steps:
    # A runner is promised only 14 GB.
    - if: runner.environment == 'github-hosted'
      run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet /usr/local/.ghcup
      shell: bash
    - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      shell: bash
    - uses: actions/setup-go@v6
      with:
        go-version: "1.27"
        cache: false
    - id: cache
      uses: actions/cache@v5
      with:
        path: |
          ~/.cache/go-build
          ~/.cargo/registry
          target/debug
          target/dist
          target/release
          target/*-linux-musl
          target/lab-tools
          target/tools
        key: ${{ inputs.cache }}-${{ env.RUSTUP_TOOLCHAIN }}-${{ hashFiles('Cargo.*', 'tests/*/go.sum', 'tools/fetch.sh', 'tests/lab/src/tools/*') }}
    # The checkout is newer than the cache, so make would fetch each tool again.
    - run: touch --no-create target/tools/*
      shell: bash
