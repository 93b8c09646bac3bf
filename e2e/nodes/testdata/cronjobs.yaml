# Every job that a CronJob can run, with a directory as the store, signatures, and a variable. The story starts the jobs: their
# schedule is the 29th of February.
webhooks:
- {name: on-call, url: "${ON_CALL_URL}"}
stores:
  disk: {url: /var/backups/etcd}
clusters:
- name: production
  endpoints: [https://127.0.0.1:2379]
  local: https://127.0.0.1:2379
  tls:
    caFile: /etc/kubernetes/pki/etcd/ca.crt
    certFile: /etc/kubernetes/pki/etcd/healthcheck-client.crt
    keyFile: /etc/kubernetes/pki/etcd/healthcheck-client.key
  stores: [disk]
  files: kubeadm
  encryption:
    recipientsFiles: [secrets/age/recipients.txt]
    identityFiles: [secrets/age/identity.txt]
    signKeyFile: secrets/signing/sign.pem
    verifyKeyFiles: [secrets/signing/verify.pem]
  keep: {last: 3}
  rehearsal: {members: 1, kubernetes: true}
  jobs:
    snapshot: {schedule: "0 0 29 2 *"}
    verify-sample: {schedule: "0 0 29 2 *"}
    verify: {schedule: "0 0 29 2 *"}
    rehearse: {schedule: "0 0 29 2 *"}
    prune: {schedule: "0 0 29 2 *"}
    defrag: {schedule: "0 0 29 2 *", minFree: 1%}
    audit: {schedule: "0 0 29 2 *"}
