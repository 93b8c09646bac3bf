#!/bin/sh
# Installs Azurite, Microsoft's emulator of Azure Storage, as the lock file pins it: install.sh DIRECTORY
# DIRECTORY/azurite-blob then starts its blob service.
set -eu

here=$(dirname "$0")
to=${1:?usage: install.sh DIRECTORY}

# The Node.js of Debian 12 is too old. npm checks the version against package.json.
command -v npm >/dev/null || { echo 'cannot install Azurite: install Node.js 26' >&2; exit 1; }

mkdir -p "$to"
cp "$here/package.json" "$here/package-lock.json" "$to"
(cd "$to" && npm ci --engine-strict --ignore-scripts --no-audit --no-fund --no-update-notifier --loglevel=error)
ln -sf node_modules/.bin/azurite-blob "$to/azurite-blob"
touch "$to/azurite-blob" # npm dates all files 1985, and make compares the time
