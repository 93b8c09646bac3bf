# The image of etcdha: the binary, its licence, the certificates of public CAs, and an empty /tmp. Build it in the root of
# the repository. --platform can name several platforms:
#
#   docker buildx build -f deploy/Dockerfile --build-arg VERSION="$(git describe --tags)" -t etcdha .

FROM --platform=$BUILDPLATFORM golang:1.27-alpine AS base
RUN mkdir -p /image/etc/ssl/certs /image/tmp && \
    cp /etc/ssl/certs/ca-certificates.crt /image/etc/ssl/certs/ && \
    chmod 1777 /image/tmp

FROM base AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN --mount=type=cache,target=/go/pkg/mod go mod download
COPY . .
ARG TARGETOS TARGETARCH VERSION=devel
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/root/.cache/go-build \
    CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH \
    go build -trimpath -ldflags "-s -w -X main.version=$VERSION" -o /etcdha ./cmd/etcdha

# /tmp is the spool for snapshots. With a read-only root file system, mount a volume there.
FROM scratch AS image
COPY --from=base /image/ /
COPY LICENSE /LICENSE
USER 65532:65532
ENTRYPOINT ["/etcdha"]

# For releases, with --target released: the build context has the binaries, such as linux/arm64/etcdha.
FROM image AS released
ARG TARGETPLATFORM
COPY $TARGETPLATFORM/etcdha /etcdha

FROM image
COPY --from=build /etcdha /etcdha
