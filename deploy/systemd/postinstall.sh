#!/bin/sh
# Restart a running service with the new version. Do not start a new service: its configuration may not fit this host.
set -e
# etcdha init may have installed a copy before the package came. It would hide this version and every later one.
copy=/usr/local/bin/etcdha
if [ ! -L $copy ] && grep -qsF "ExecStart=\"$copy\" " /etc/systemd/system/etcdha.service && ln -sf /usr/bin/etcdha $copy; then
  echo "etcdha: $copy is now a link to the program of this package. To update its unit, run: etcdha init"
fi
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
systemctl try-restart etcdha.service
