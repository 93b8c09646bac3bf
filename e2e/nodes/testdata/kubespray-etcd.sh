#!/bin/bash
# Imitates Kubespray's role etcd. It runs on the first host of the group, and its arguments are the addresses of all.
# In the inventory, the hosts are node1, node2 and so on.
set -euo pipefail
ssl=/etc/ssl/etcd/ssl key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500)
names=DNS:localhost,IP:127.0.0.1 members=
for i in $(seq $#); do
  names+=,IP:${!i}
  members+=${members:+,}etcd$i=https://${!i}:2380
done

# The CA stays if this host has its key. All other certificates are issued at each run.
mkdir -p $ssl
cd $ssl
[ -e ca-key.pem ] || openssl req -x509 "${key[@]}" -keyout ca-key.pem -out ca.pem -subj /CN=etcd-ca
for i in $(seq $#); do
  for name in {member,admin,node}-node$i; do
    openssl req -x509 "${key[@]}" -CA ca.pem -CAkey ca-key.pem -keyout "$name-key.pem" -out "$name.pem" -subj "/CN=etcd-$name" \
      -addext basicConstraints=CA:FALSE -addext "subjectAltName=$names"
  done
done
for address in "${@:2}"; do
  tar -c . | ssh "$address" "mkdir -p $ssl && tar -x -C $ssl"
done

healthy() {
  etcdctl --endpoints=https://127.0.0.1:2379 --cacert=ca.pem --cert=admin-node1.pem --key=admin-node1-key.pem endpoint health --cluster
}

for i in $(seq $#); do
  printf 'ETCD_%s\n' "NAME=etcd$i" DATA_DIR=/var/lib/etcd ELECTION_TIMEOUT=5000 HEARTBEAT_INTERVAL=250 \
    "LISTEN_CLIENT_URLS=https://${!i}:2379,https://127.0.0.1:2379" "ADVERTISE_CLIENT_URLS=https://${!i}:2379" \
    {LISTEN,INITIAL_ADVERTISE}_PEER_URLS="https://${!i}:2380" INITIAL_CLUSTER{="$members",_STATE=new,_TOKEN=k8s_etcd} \
    {,PEER_}{CLIENT_CERT_AUTH=true,TRUSTED_CA_FILE=$ssl/ca.pem,CERT_FILE="$ssl/member-node$i.pem",KEY_FILE="$ssl/member-node$i-key.pem"} |
    ssh "${!i}" 'cat > /etc/etcd.env'
  printf '%s\n' '[Service]' Type=notify User=root EnvironmentFile=/etc/etcd.env ExecStart=/usr/bin/etcd Restart=always RestartSec=10s \
    '[Install]' WantedBy=multi-user.target |
    ssh "${!i}" 'cat > /etc/systemd/system/etcd.service && systemctl enable etcd && systemctl start --no-block etcd'
done
until healthy; do
  [ $SECONDS -lt 360 ]
  sleep 1
done
for address; do
  ssh "$address" sed -i s/STATE=new/STATE=existing/ /etc/etcd.env
done
