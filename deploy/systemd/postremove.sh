#!/bin/sh
# Keep the user, because its files can remain.
set -e
[ -e /usr/bin/etcdha ] || [ "$(readlink /usr/local/bin/etcdha)" != /usr/bin/etcdha ] || rm -f /usr/local/bin/etcdha
if [ ! -e /usr/bin/etcdha ] && [ -d /etc/etcdha/secrets ]; then
  echo "etcdha: /etc/etcdha/secrets still has keys and credentials. If you have the recovery key, remove them: rm -r /etc/etcdha"
fi
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
