# One external etcd, everything from Secrets.
server:
  listen: :2391
  certFile: secrets/etcdha-server/tls.crt
  keyFile: secrets/etcdha-server/tls.key
  tokenFile: secrets/etcdha-token/token
concurrency: 2
stores:
  s3:
    url: s3://backups/etcd?endpoint=https://minio.example:9000&path-style=true&ca-file=/etc/etcdha/secrets/minio/ca.crt
    accessKeyFile: secrets/minio/access-key
    secretKeyFile: secrets/minio/secret-key
clusters:
  - name: staging
    endpoints: [https://192.0.2.21:2379, https://192.0.2.22:2379, https://192.0.2.23:2379]
    tls:
      caFile: secrets/staging-etcd/ca.crt
      certFile: secrets/staging-etcd/tls.crt
      keyFile: secrets/staging-etcd/tls.key
    auth: {user: backup, password: "${STAGING_PASSWORD}"}
    stores: [s3]
    encryption: {recipients: [none]}
    jobs:
      snapshot: {schedule: "*/15 * * * *"}
      rehearse: {schedule: "0 4 * * 0", deadline: 1d12h}
