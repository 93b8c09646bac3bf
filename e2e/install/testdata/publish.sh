#!/bin/sh
# Builds the working tree as VERSION, with the lines of docs/install.md: publish.sh TREE WORK VERSION LINES [LINES_THAT_ADD_THE_KEY]
# Without a key, it copies the files to WORK/published/built. With one, it makes a release as docs/releases.md says, and the path
# of each file in WORK/published is its URL.
set -eu
tree=$1 work=$2 version=$3 build=$4 add_key=${5-}

mkdir "$work/$version"
cd "$work/$version"
git -C "$tree" ls-files -z --cached --others --exclude-standard ':!e2e' ':!hack' | tar -C "$tree" --null --ignore-failed-read -T - -c | tar -x
tar -C "$tree" -c e2e/lab/files/versions hack/tools/tools.mk | tar -x # the Makefile reads them
export SIGNING_KEY="${add_key:+$work/key}" GOPROXY=off GIT_CONFIG_GLOBAL=/dev/null
git init -q
[ -z "$add_key" ] || git remote add origin https://github.com/etcdha/etcdha
eval "$add_key"
sed -i "s/^version: .*/version: $version/; s/^appVersion: .*/appVersion: \"$version\"/" deploy/helm/etcdha/Chart.yaml
echo "# As of $version." >>deploy/systemd/config.yaml # so that an upgrade brings another configuration
git add -A
commit() { GIT_COMMITTER_DATE=2026-01-02T03:04:05Z git -c user.name=test -c user.email=test@etcdha.invalid commit -q "$@"; }
commit -m Release
git tag "v${version%+*}"
[ "$version" = "${version%+*}" ] || commit --allow-empty -m "After the tag"
mkdir bin
ln -s "$tree/bin/goreleaser" bin
eval "$build"

published=$work/published
if [ -z "$add_key" ]; then
  mkdir -p "$published/built"
  exec cp bin/release/*.deb bin/release/*.rpm bin/release/*.tar.gz "$published/built"
fi
release=$published/github.com/etcdha/etcdha/releases/download/v$version
keys=$published/raw.githubusercontent.com/etcdha/etcdha/HEAD
mkdir -p "$release" "$keys"
cp bin/release/*.deb bin/release/*.rpm bin/release/*.tar.gz bin/release/SHA256SUMS* "$release"
cat allowed_signers >>"$keys/allowed_signers"

# The module, as a proxy serves it: https://go.dev/ref/mod#goproxy-protocol
module=$published/proxy/github.com/etcdha/etcdha/@v
mkdir -p "$module"
git archive -0 --prefix="github.com/etcdha/etcdha@v$version/" -o "$module/v$version.zip" HEAD
cp go.mod "$module/v$version.mod"
echo "{\"Version\": \"v$version\"}" >"$module/v$version.info"
echo "v$version" >>"$module/list"
