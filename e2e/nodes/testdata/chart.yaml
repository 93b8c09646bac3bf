server: {listen: ":2391", tokenFile: secrets/etcdha-token/token}
spoolDir: /var/lib/spool
stores:
  disk: {url: /var/backups/chart}
clusters:
- name: production
  endpoints: [https://127.0.0.1:2379]
  tls:
    caFile: /etc/kubernetes/pki/etcd/ca.crt
    certFile: /etc/kubernetes/pki/etcd/healthcheck-client.crt
    keyFile: /etc/kubernetes/pki/etcd/healthcheck-client.key
  stores: [disk]
  rehearsal: {members: 1}
  jobs:
    snapshot: {schedule: "0 * * * *"}
    verify: {schedule: "0 3 * * 0"}
    rehearse: {schedule: "0 4 * * 0"}
