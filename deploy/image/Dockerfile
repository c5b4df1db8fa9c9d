# FerroLB's image by a container engine, from the files that `make images` leaves:
#
#   make images
#   docker build -f deploy/image/Dockerfile --build-arg TARGETARCH=amd64 -t ferrolb target/images
#
# Without an engine: `make images` also makes the same image as an archive, for `docker load`,
# `podman load`, `ctr images import` and `kind load image-archive`.
FROM scratch
ARG TARGETARCH
ARG REVISION=unknown
ADD files-${TARGETARCH}.tar /
WORKDIR /
USER 65532:65532
LABEL org.opencontainers.image.title="FerroLB" \
      org.opencontainers.image.description="External IPs for Services of type LoadBalancer on bare-metal clusters" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="0.4.0" \
      org.opencontainers.image.revision="${REVISION}"
