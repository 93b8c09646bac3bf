#!/bin/bash
# A stand-in for k3s, RKE2 and k0s, under their names. It runs a real etcd with their paths, ports and certificates. Like them, it
# restores by etcdutl without a bump, needs the old secrets for that, and joins the host in /root/server if it has no data.
set -eu
name=$(basename "$0") root=$(cat /root/root) address=$(cat /root/address) pki=/root/pki
peer=https://$address:2380 clients=https://127.0.0.1:2379
if [ "$name" = k0s ]; then
  data=$root/etcd secret=$root/pki/sa.key advertised=$clients http=
  ca=$root/pki/etcd/ca.crt client=$root/pki/apiserver-etcd-client config=/run/etcd.yaml
else
  data=$root/server/db/etcd secret=$root/server/token advertised=https://$address:2379 http=https://127.0.0.1:2382
  ca=$root/server/tls/etcd/server-ca.crt client=$root/server/tls/etcd/client config=$data/config
  clients=$clients,$advertised
fi

restore() {
  grep -qx old-secret "$secret"
  exec etcdutl snapshot restore "$1" --data-dir="$data" --name="$HOSTNAME" --initial-cluster="$HOSTNAME=$peer" --initial-advertise-peer-urls="$peer"
}
case "$*" in
'server --cluster-reset '*) restore "${3#--cluster-reset-restore-path=}" ;;
'restore '*) tar -C /run -xzf "$3" etcd-snapshot.db && restore /run/etcd-snapshot.db ;;
'add '*) exec etcdctl --endpoints=https://127.0.0.1:2379 --cacert="$ca" --cert="$client.crt" --key="$client.key" member add "$2" --peer-urls="$3" ;;
esac

install -D $pki/ca.crt "$ca"
install $pki/peer.crt "$client.crt"
install -m600 $pki/peer.key "$client.key"
(umask 077 && echo old-secret >"$secret" && mkdir -p "$data")
[ "$name" != k0s ] || tee "$root"/pki/{ca.crt,ca.key,sa.pub,etcd/ca.key} <"$secret"

ETCD_INITIAL_CLUSTER=$HOSTNAME=$peer ETCD_INITIAL_CLUSTER_STATE=new
if [ -e /root/server ] && [ ! -e "$data/member" ]; then
  until ssh "$(cat /root/server)" "$0 add $HOSTNAME $peer" | grep ^ETCD_INITIAL_CLUSTER >"$data/joined"; do sleep 1; done # systemd limits this
  . "$data/joined"
fi
tls="{cert-file: $pki/peer.crt, key-file: $pki/peer.key, trusted-ca-file: $ca, client-cert-auth: true}"
cat >"$config" <<END
name: $HOSTNAME
data-dir: $data
listen-client-urls: $clients
listen-client-http-urls: $http
advertise-client-urls: $advertised
listen-peer-urls: $peer
initial-advertise-peer-urls: $peer
initial-cluster: $ETCD_INITIAL_CLUSTER
initial-cluster-state: $ETCD_INITIAL_CLUSTER_STATE
heartbeat-interval: 300
election-timeout: 3000
client-transport-security: $tls
peer-transport-security: $tls
END
exec etcd --config-file="$config"
