#!/bin/bash
# A stand-in for k3s, RKE2 and k0s, under their names. It runs a real etcd and kube-apiserver with their paths and ports. Like them, it
# restores by etcdutl without a bump, and makes new keys and an empty cluster if it has no data and nobody to join.
#
# It differs in this: /root/address is the address of the default route, all certificates come from /root/pki, hosts join over ssh as learners,
# and a token of k0s is the name of a host. The verbs add, promote, bootstrap and apiserver are its own.
set -euo pipefail
shopt -s nullglob
unset "${!ETCDCTL_@}"
name=$(basename "$0") args=("$@") pki=/root/pki loopback=https://127.0.0.1:2379

refuse() { echo "$name: $*" >&2 && exit 1; }

# setting NAME [DEFAULT] prints the last value in the configuration and the flags.
setting() {
  local value i
  value=$(sed -n "s/^ *$1: *//p" /dev/null "${configs[@]}" | tail -1)
  for i in "${!args[@]}"; do
    case ${args[i]} in
    "--$1="*) value=${args[i]#*=} ;;
    "--$1") value=${args[i + 1]} ;;
    esac
  done
  echo "${value:-${2-}}"
}

if [ "$name" = k0s ]; then
  configs=(/etc/k0s/k0s.yam[l])
  root=$(setting data-dir /var/lib/k0s) address=$(setting peerAddress "$(cat /root/address)")
  data=$root/etcd secret=$root/pki/sa.key kubeconfig=$root/pki/admin.conf
  ca=$root/pki/etcd/ca.crt client=$root/pki/apiserver-etcd-client
  join=$(cat "$(setting token-file /dev/null)")
  [ ! -e "$root/pki/ca.key" ] || [ -e "$data/joining" ] || join=
else
  configs=(/etc/rancher/"$name"/config.yam[l] /etc/rancher/"$name"/config.yaml.d/*)
  root=$(setting data-dir "/var/lib/rancher/$name") address=$(setting node-ip "$(cat /root/address)")
  data=$root/server/db/etcd secret=$root/server/token kubeconfig=/etc/rancher/$name/$name.yaml
  ca=$root/server/tls/etcd/server-ca.crt client=$root/server/tls/etcd/client
  join=$(setting server)
fi
peer=https://$address:2380

ctl() { etcdctl --endpoints=$loopback --cacert="$ca" --cert="$client.crt" --key="$client.key" --command-timeout=60s "$@"; }
bootstrap_key() { echo "/bootstrap/$(setting token "$(cat "$secret")" | sha256sum | cut -c-12)"; }

restore() {
  ! pgrep -x etcd >/dev/null || refuse "still running"
  etcdutl snapshot restore "$1" --data-dir="$data" --name="$HOSTNAME" --initial-cluster="$HOSTNAME=$peer" --initial-advertise-peer-urls="$peer"
  echo "$peer" >"$data/peer"
}

restore_k0s() {
  local dir
  dir=$(mktemp -d)
  tar -C "$dir" -xzf "$1" etcd-snapshot.db k0s.yaml || refuse "incomplete archive"
  configs=("$dir/k0s.yaml")
  peer=https://$(setting peerAddress "$(cat /root/address)"):2380
  restore "$dir/etcd-snapshot.db"
  cp "$dir/k0s.yaml" k0s_k0s-backup.yaml
}

reset() {
  [ -z "$join" ] || refuse "a reset takes no server"
  [ ! -e "$data/../reset-flag" ] || refuse "a second reset needs a start in between"
  [ -e "$secret" ] || [ -n "$(setting token)" ] || refuse "no token"
  grep -qaF "$(bootstrap_key)" "$1" || refuse "the bootstrap data are encrypted with another token"
  restore "$1"
  touch "$data/../reset-flag"
}

write_keys() {
  install -Dm644 $pki/ca.crt "$ca"
  install -m644 $pki/peer.crt "$client.crt"
  install -m600 -o nobody $pki/peer.key "$client.key"
  install -dm700 "$data"
  [ -e "$secret" ] || openssl ecparam -genkey -noout -name prime256v1 | install -m600 -o nobody /dev/stdin "$secret"
  if [ "$name" = k0s ]; then
    for file in ca.crt ca.key sa.pub etcd/ca.key; do [ -e "$root/pki/$file" ] || cp "$secret" "$root/pki/$file"; done
    chmod 755 "$root" "$root/pki" "$root/pki/etcd" # but nothing outside of its directory
  fi
}

serve() {
  local ETCD_INITIAL_CLUSTER=$HOSTNAME=$peer ETCD_INITIAL_CLUSTER_STATE=new settings tls
  [ ! -e "$data/peer" ] || grep -qxF "$peer" "$data/peer" || refuse "$peer is not in the member list"
  write_keys
  rm -f "$data/../reset-flag"
  if [ -n "$join" ] && [ ! -e "$data/member" ]; then
    touch "$data/joining"
    scp "$join:$secret" "$secret"
    until ssh "$join" "$0 add $HOSTNAME $peer" | grep ^ETCD_INITIAL_CLUSTER >"$data/joining"; do sleep 1; done # systemd limits this
    . "$data/joining"
    for _ in {1..120}; do sleep 1 && ssh "$join" "$0 promote $HOSTNAME" && break; done &
  fi
  settings=("name=$HOSTNAME" "data-dir=$data" {listen,initial-advertise}"-peer-urls=$peer" heartbeat-interval=300 election-timeout=3000
    "initial-cluster=$ETCD_INITIAL_CLUSTER" "initial-cluster-state=$ETCD_INITIAL_CLUSTER_STATE")
  tls=("cert-file=$pki/peer.crt" "key-file=$pki/peer.key" "trusted-ca-file=$ca" client-cert-auth=true)
  [ "$name" != k0s ] || exec etcd "${settings[@]/#/--}" "${tls[@]/#/--}" "${tls[@]/#/--peer-}" --{listen,advertise}-client-urls=$loopback
  printf '%s\n' "${settings[@]}" "listen-client-urls=$loopback,https://$address:2379" "advertise-client-urls=https://$address:2379" \
    listen-client-http-urls=https://127.0.0.1:2382 \
    client-transport-security: "${tls[@]/#/  }" peer-transport-security: "${tls[@]/#/  }" | sed 's/=/: /' >"$data/config"
  exec etcd --config-file="$data/config"
}

apiserver() {
  local flags=(--etcd-servers=$loopback --{etcd-cafile,client-ca-file}="$ca" --{etcd-certfile,tls-cert-file}="$client.crt"
    --{etcd-keyfile,tls-private-key-file}="$client.key" --service-account{,-signing}-key-file="$secret"
    --service-account-issuer=api --service-cluster-ip-range=10.96.0.0/24 --anonymous-auth=false
    --watch-cache=false --enable-priority-and-fairness=false)
  install -Dm600 /dev/stdin "$kubeconfig" <<END
clusters: [{name: c, cluster: {server: 'https://localhost:6443', certificate-authority: $ca}}]
users: [{name: c, user: {client-certificate: $client.crt, client-key: $client.key}}]
contexts: [{name: c, context: {cluster: c, user: c}}]
current-context: c
END
  [ "$name" = k0s ] || exec kube-apiserver "${flags[@]}" "--$(setting kube-apiserver-arg v=0)"
  exec setpriv --reuid=nobody --regid=nogroup --clear-groups kube-apiserver "${flags[@]}" --advertise-address="$address" \
    --encryption-provider-config="$(setting encryption-provider-config)"
}

case "$name $* " in
'k0s config create ') printf 'spec:\n  storage:\n    etcd:\n      peerAddress: %s\n' "$(cat /root/address)" ;;
'k0s restore '*) restore_k0s "${args[-1]}" ;;
'k0s bootstrap ') ;;
"$name bootstrap ") until ctl put "$(bootstrap_key)" keys; do sleep 1; done ;; # systemd limits this
"$name server"*' --cluster-reset '*) reset "$(setting cluster-reset-restore-path)" ;;
"$name server "* | 'k0s controller '*) serve ;;
"$name add "*) ctl member add "$2" --peer-urls="$3" --learner ;;
"$name promote "*) ctl member promote "$(ctl member list | grep ", $2," | cut -d, -f1)" ;;
"$name apiserver ") apiserver ;;
"$name kubectl "*) exec kubectl --kubeconfig="$kubeconfig" "${@:2}" ;;
*) refuse "unknown command: $*" ;;
esac
