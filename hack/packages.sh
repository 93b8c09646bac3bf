#!/bin/sh
# Makes sure of the commands that the tests hold etcdha against: packages.sh [--optional] COMMAND[=PACKAGE]...
# Each is a Debian package of its own name, unless another is given; elsewhere they have to be there. For a package
# without commands, COMMAND is the absolute path of one of its files. With --optional, a package that cannot be installed is ignored.
set -eu

optional=false
if [ "${1-}" = --optional ]; then
  optional=true
  shift
fi

missing=
for command; do
  case $command in
    /*) [ -e "${command%=*}" ] ;;
    *) command -v "${command%=*}" >/dev/null ;;
  esac || missing="$missing ${command#*=}"
done
[ -n "$missing" ] || exit 0

if command -v apt-get >/dev/null && [ "$(id -u)" -eq 0 ]; then
  export DEBIAN_FRONTEND=noninteractive
  export SYSTEMD_OFFLINE=1 # the services of these packages do not start
  # shellcheck disable=SC2086 # a list
  apt-get update -qq && apt-get install -y -qq --no-install-recommends $missing && exit 0
fi
if $optional; then exit 0; fi
echo "the tests need these commands, please install their packages:$missing" >&2
exit 1
