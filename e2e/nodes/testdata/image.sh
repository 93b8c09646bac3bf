#!/bin/bash
# image.sh NAME builds the image of etcdha from Dockerfile and LICENSE in the working directory, as a release does, and writes
# it to image.tar. Nothing can be pulled, so busybox and Debian's CA certificates stand in for the image of Go.
set -euo pipefail
buildah() { command buildah --root /var/lib/buildah --storage-driver vfs "$@"; }

base=$(buildah from scratch)
root=$(buildah mount "$base")
install -D /bin/busybox "$root/bin/busybox"
for name in sh mkdir cp chmod; do ln -s busybox "$root/bin/$name"; done
install -D -m 644 {,"$root"}/etc/ssl/certs/ca-certificates.crt
buildah commit --quiet --rm "$base" "docker.io/library/$(grep -o 'golang:[^ ]*' Dockerfile)"

platform=linux/$(dpkg --print-architecture)
install -D /usr/bin/etcdha "$platform/etcdha"
buildah build --pull-never --isolation chroot --platform "$platform" --target released --tag "docker-archive:image.tar:$1" .
