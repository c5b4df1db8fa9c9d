# Builds FerroLB's image from source. Needs Docker with BuildKit, or Podman.
#
#   docker build --tag ferrolb .
#   docker build --platform linux/arm64 --tag ferrolb .
#   docker build --target plugin --output . .      # only the file kubectl-ferrolb, for Linux
#
# tools/image defines the image's files, here and for `make images`, which needs no container engine.

# Any Debian with rustup, gcc and libc6-dev will do.
ARG RUST_IMAGE=docker.io/library/rust:1.100-slim-bookworm
# Or ferrolb-bgp, or the sample workload ferrolb-echo.
ARG IMAGE=ferrolb

# The compilers run natively, and cross-compile for another architecture.
FROM --platform=$BUILDPLATFORM $RUST_IMAGE AS source
ARG TARGETARCH
RUN case $TARGETARCH in \
      amd64) machine=x86_64 compiler=gcc-x86-64-linux-gnu ;; \
      arm64) machine=aarch64 compiler=gcc-aarch64-linux-gnu ;; \
      *) echo "FerroLB runs on amd64 and arm64, not on $TARGETARCH" >&2 && exit 1 ;; \
    esac \
    && rustup target add $machine-unknown-linux-musl \
    && if ! command -v $machine-linux-gnu-gcc; then \
      apt-get update && apt-get install --yes --no-install-recommends $compiler libc6-dev-$TARGETARCH-cross; \
    fi
WORKDIR /src
COPY . .

FROM source AS build
ARG TARGETARCH
ARG IMAGE
# The commit, for `--version` and the image's label.
ARG REVISION
# The caches keep downloaded and compiled dependencies. All checkouts share them, and cargo compares only
# the times of files: without `touch`, cargo could reuse FerroLB's own crates from another checkout.
RUN --mount=type=cache,id=ferrolb-registry,target=/usr/local/cargo/registry,sharing=locked \
    --mount=type=cache,id=ferrolb-target,target=/src/target,sharing=locked \
    find . -path ./target -prune -o -type f -exec touch {} + \
    && cargo run --quiet --locked --package ferrolb-xtask -- \
      layer "$IMAGE" "$TARGETARCH" /layer.tar ${REVISION:+--commit "$REVISION"} \
    && mkdir /layer && tar --extract --preserve-permissions --file /layer.tar --directory /layer

FROM source AS build-plugin
ARG TARGETARCH
RUN --mount=type=cache,id=ferrolb-registry,target=/usr/local/cargo/registry,sharing=locked \
    --mount=type=cache,id=ferrolb-target,target=/src/target,sharing=locked \
    find . -path ./target -prune -o -type f -exec touch {} + \
    && triple=$(echo "$TARGETARCH" | sed 's/amd64/x86_64/; s/arm64/aarch64/')-unknown-linux-musl \
    && tools/plugin.sh build "$triple" && cp "target/plugin/$triple/kubectl-ferrolb" /

FROM scratch AS plugin
COPY --from=build-plugin /kubectl-ferrolb /

# The files come first: Podman would reuse a cached stage without files for another architecture.
FROM scratch AS layer
COPY --from=build /layer /

# The settings of each image. A test in tools/image keeps them equal to those of the archives.
FROM layer AS ferrolb
USER 65532:65532
LABEL org.opencontainers.image.licenses="Apache-2.0"

FROM layer AS ferrolb-bgp
ENTRYPOINT ["/ferrolb-bgp"]

FROM layer AS ferrolb-echo
ENTRYPOINT ["/ferrolb-echo"]

FROM $IMAGE
WORKDIR /
ARG REVISION=unknown
LABEL org.opencontainers.image.title="FerroLB" \
      org.opencontainers.image.description="External IPs for Services of type LoadBalancer on bare-metal clusters" \
      org.opencontainers.image.version="0.9.0" \
      org.opencontainers.image.revision="${REVISION}"
