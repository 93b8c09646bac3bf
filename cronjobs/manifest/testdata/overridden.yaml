# Two external clusters that take nothing of what the defaults have on the node, and little else of them.
server: {listen: ":2391", tokenFile: secrets/etcdha-token/token}
webhooks:
  - name: on-call
    url: ${ON_CALL_URL}
    headers: {X-Price-File: "$${NOT_A_VARIABLE}"}
stores:
  s3:
    url: s3://${BUCKET}/etcd?region=eu-central-1&ca-file=secrets%2Fminio%2Fca.crt
    accessKeyFile: ${KEYS}/access-key
    secretKeyFile: secrets/minio/secret-key
  disk: {url: /var/backups/etcd}
defaults:
  tls:
    caFile: /etc/old-pki/ca.crt
    certFile: secrets/old-etcd/tls.crt
    keyFile: secrets/old-etcd/tls.key
  auth: {user: backup, password: "${OLD_PASSWORD}"}
  zones: {m1: "${OLD_ZONE}"}
  stores: [disk]
  encryption: {recipientsFiles: [secrets/age/recipients.txt], identityFiles: [/etc/old-pki/identity.txt]}
  keep: {daily: 14}
  rehearsal: {members: 5}
  jobs:
    timeZone: Europe/Berlin
    snapshot: {schedule: "0 * * * *", deadline: 30m}
    verify: {schedule: "0 3 * * 0", deadline: "${OLD_DEADLINE}"}
    prune: {schedule: "30 5 * * *"}
clusters:
  - name: production
    endpoints: [https://192.0.2.21:2379]
    tls: {caFile: secrets/production-etcd/ca.crt, certFile: secrets/production-etcd/tls.crt, keyFile: secrets/production-etcd/tls.key}
    auth: {passwordFile: secrets/production-etcd/password}
    zones: {m1: a}
    stores: [s3]
    encryption: {recipients: [none], recipientsFiles: [], identityFiles: []}
    rehearsal: {members: 1}
    jobs:
      timeZone: UTC
      verify: {schedule: off}
      rehearse: {schedule: "0 4 * * 0"}
  - name: staging
    endpoints: ["https://${STAGING_HOST}:2379"]
    tls: {caFile: secrets/staging-etcd/ca.crt, certFile: secrets/staging-etcd/tls.crt, keyFile: secrets/staging-etcd/tls.key}
    auth: {password: "${STAGING_PASSWORD}"}
    zones: {m1: b}
    stores: [s3]
    encryption: {identityFiles: [secrets/age/identity.txt]}
    jobs:
      snapshot: {schedule: "*/30 * * * *", timeZone: Asia/Tokyo}
      verify: {schedule: "0 3 * * 0", deadline: 1d12h}
      rehearse: {schedule: "0 4 * * 0"}
