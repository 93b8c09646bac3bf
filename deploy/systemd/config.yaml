# Configuration of the service etcdha. As it is, it backs up the etcd of a control-plane node that kubeadm set up. As root,
# start the service, check this file as the user of the service, and read the log:
#
#   systemctl enable --now etcdha &&
#   CREDENTIALS_DIRECTORY=/run/credentials/etcdha.service runuser -u etcdha -- etcdha daemon check --config /etc/etcdha/config.yaml &&
#   journalctl -u etcdha
#
# While the service runs, that directory has kubeadm's certificates; `systemctl cat etcdha` shows how to pass others.
# docs/daemon-config.md explains every key, and deploy/config.example.yaml has all of them. Both are in /usr/share/doc/etcdha,
# or in the archive.

server: {listen: "127.0.0.1:2391"}

# Backups in a directory are lost with this host. To survive that, or with more than one host, use S3.
stores:
  local: {url: /var/lib/etcdha/backups}

clusters:
- name: production
  endpoints: [https://127.0.0.1:2379]
  local: https://127.0.0.1:2379
  tls:
    caFile: ${CREDENTIALS_DIRECTORY}/ca.crt
    certFile: ${CREDENTIALS_DIRECTORY}/client.crt
    keyFile: ${CREDENTIALS_DIRECTORY}/client.key
  stores: [local]
  keep: {last: 24, daily: 14, weekly: 8}
  rehearsal: {kubernetes: true}
  jobs:
    snapshot: {schedule: "0 * * * *", jitter: 5m}
    verify-sample: {schedule: "30 1 * * *"}
    verify: {schedule: "0 3 * * 0"}
    rehearse: {schedule: "0 4 * * 0"}
    prune: {schedule: "30 5 * * *"}
    health: {schedule: "@every 1m"}
