#!/bin/bash
# Recovers or changes three kubeadm nodes with the stock tools: stock.sh FUNCTION [ARGUMENT...]
#
# It is written for speed: it works on all nodes at once, waits for conditions, and kills the containers that serve no data.
# The bench limits its time.
set -euo pipefail
. /share/env
cd /etc/kubernetes

declare -A peer=([cp1]=https://192.0.2.1:2380 [cp2]=https://192.0.2.2:2380 [cp3]=https://192.0.2.3:2380)
control_plane=(kube-apiserver kube-controller-manager kube-scheduler)

# all_at_once restores each member, as the manual of etcd does.
all_at_once() {
  on "cp1 cp2 cp3" replace_data "cp1=${peer[cp1]},cp2=${peer[cp2]},cp3=${peer[cp3]}"
  on "cp1 cp2 cp3" start
}

# one_first restores one member and lets the others join, as etcdha does.
one_first() {
  on "cp2 cp3" stop &
  local stopping=$! node id
  replace_data "cp1=${peer[cp1]}"
  wait $stopping
  start
  retry curl -fsk https://127.0.0.1:6443/readyz
  for node in cp2 cp3; do
    retry ctl member add $node --learner --peer-urls="${peer[$node]}"
    id=$(ctl member list | grep -F "${peer[$node]}" | cut -d , -f 1)
    on $node put_back etcd
    # A promotion that times out can still take effect.
    until ctl member promote "$id" 2>/dev/null || ctl member list | grep "^$id,.*false$"; do sleep 1; done
  done
  on "cp2 cp3" start_control_plane
}

# grow joins two nodes by the line that kubeadm prints, one after the other.
grow() {
  local node line
  line=$(kubeadm token create --print-join-command --certificate-key "$(kubeadm init phase upload-certs --upload-certs | tail -n 1)")
  for node in cp2 cp3; do
    ssh -n $node "$line --patches=/etc/lab/patches --ignore-preflight-errors=SystemVerification" &>/dev/null
    on $node await_node
  done
}

# restart gives each member a heartbeat interval, as "Reconfiguring a kubeadm cluster" in the manual of Kubernetes describes.
restart() {
  local node
  kubectl -n kube-system get configmap kubeadm-config -o 'jsonpath={.data.ClusterConfiguration}' |
    sed -E "s/value: \"3[0-9]{2}\"/value: \"$1\"/" >/share/cluster.yaml
  kubeadm init phase upload-config kubeadm --config=/share/cluster.yaml
  for node in cp1 cp2 cp3; do
    on $node reconfigure "$1"
  done
}

reconfigure() {
  { cat /share/cluster.yaml; echo ---; grep '^apiVersion' /share/cluster.yaml; } >/root/node.yaml
  printf 'kind: InitConfiguration\npatches: {directory: /etc/lab/patches}\n' >>/root/node.yaml
  kubeadm init phase etcd local --config=/root/node.yaml >/dev/null
  retry runs_with "--heartbeat-interval=$1"
  await_node
}

runs_with() { pgrep -ax etcd | grep -e "$1"; }

await_node() {
  retry ctl endpoint health
  retry curl -fsk https://127.0.0.1:6443/readyz
}

replace_data() {
  stop &
  /share/s5cmd cat s3://bench/stock.db.zst.age | age -d -i /share/key.txt | zstd -qdf -o /root/snapshot.db
  wait $!
  etcdutl snapshot restore /root/snapshot.db --data-dir=/var/lib/etcd --bump-revision=1000000000 --mark-compacted \
    --name="$HOSTNAME" --initial-advertise-peer-urls="${peer[$HOSTNAME]}" --initial-cluster="$1"
}

# A kubelet without an apiserver ends no pod, and only a restart clears its back-off.
stop() {
  local name id
  systemctl stop kubelet
  for name in "${control_plane[@]}" etcd; do
    mv "manifests/$name.yaml" .
    for id in $(ctr -n k8s.io containers list -q "labels.\"io.kubernetes.container.name\"==$name"); do
      ctr -n k8s.io tasks kill -s KILL "$id" 2>/dev/null || true # most have ended
    done
  done
  systemctl start kubelet
  rm -rf /var/lib/etcd/member
}

start() {
  start_etcd
  start_control_plane
}

start_etcd() {
  put_back etcd
  retry votes
}

start_control_plane() { put_back "${control_plane[@]}"; }

put_back() { mv "${@/%/.yaml}" manifests/; }

votes() { curl -fs 'http://127.0.0.1:2381/readyz?verbose' | grep 'non_learner ok'; }

# A learner can pass the check of votes once: with a request that has waited for its data.
still_votes() { votes && votes; }

ctl() { etcdctl --cacert=pki/etcd/ca.crt --cert=pki/etcd/peer.crt --key=pki/etcd/peer.key --command-timeout=2m "$@"; }

retry() { until "$@" &>/dev/null; do sleep 0.25; done; }

on() {
  local node pid pids=()
  for node in $1; do
    ssh -n "$node" /share/stock.sh "${@:2}" &
    pids+=($!)
  done
  for pid in "${pids[@]}"; do wait "$pid"; done
}

"$@"
