# An example for `etcdha daemon` with every key. docs/daemon-config.md explains the keys. Lines that are
# commented out show defaults or alternatives.
#
# ${NAME} is an environment variable of the daemon, and $$ is a dollar sign. Relative paths
# are relative to this file. Examples of durations: 90s, 5m, 1h30m, 1d, 2w.

# Serves the page, /metrics, /healthz and /readyz. Without listen, the daemon starts no server.
server:
  listen: 0.0.0.0:2391                        # or unix:///run/etcdha/daemon.sock
  certFile: secrets/serving/tls.crt           # without certFile and keyFile, each start creates a certificate
  keyFile: secrets/serving/tls.key
  tokenFile: secrets/etcdha/token             # required beyond loopback, unless there is a client CA
  clientCAFile: secrets/serving/ca.crt

concurrency: 4                                # maximum of concurrent jobs on this instance, over all clusters
spoolDir: /var/cache/etcdha                   # needs room for all concurrent snapshots

# Webhooks receive failures and recoveries.
webhooks:
- name: on-call
  url: ${ON_CALL_URL}
  template: alertmanager                      # or another, such as slack, or your own; without it, the event as JSON
- name: chat
  urlFile: secrets/etcdha/chat-url
  headers:
    Authorization: Bearer ${CHAT_TOKEN}

# Stores by name. Clusters refer to these names.
stores:
  old-cronjob: {url: "s3://old-backups/etcd?region=eu-central-1"}
  s3:
    url: s3://backups/etcd?region=eu-central-1
    # Without keys, etcdha uses the AWS configuration or the role of the host.
    accessKeyFile: secrets/etcdha/s3-access-key  # or accessKey: ${S3_ACCESS_KEY}
    secretKeyFile: secrets/etcdha/s3-secret-key  # or secretKey: ${S3_SECRET_KEY}
    # sessionToken: ${S3_SESSION_TOKEN}     # or sessionTokenFile
  # azure:
  #   url: azblob://backups/etcd?account=myaccount  # with auth=managed or a workload identity, it needs no key below
  #   accountKey: ${AZURE_KEY}                 # or accountKeyFile
  #   sasToken: ${AZURE_SAS}                   # or sasTokenFile
  #   connectionString: ${AZURE_CONNECTION}    # or connectionStringFile
  #   clientSecret: ${AZURE_SECRET}            # or clientSecretFile
  #   clientCertificateFile: secrets/etcdha/azure.pem  # these two with tenant-id and client-id in the URL
  local:
    url: /var/backups/etcd                     # has to exist; on a mounted disk, a directory inside it, not the mount point
    keep: {last: 3}                            # in this store, these rules replace the whole keep of each cluster

# Keys that clusters share. A cluster overrides them key by key.
defaults:
  stores: [s3]
  # capture: true                             # keep every change within a second, in all stores; or in some: [s3]
  # captureInterval: 10s                      # a tenth of the requests, and up to 10 seconds are lost
  encryption:
    recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p]
    recipientsFiles: [secrets/keys/recipients.txt]
    recoveryRecipient: age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p  # its private key is in the safe
    identityFiles: [secrets/keys/rehearsal.agekey]  # required to verify and rehearse encrypted backups
    signKeyFile: secrets/keys/sign.pem
    verifyKeyFiles: [secrets/keys/sign.pub.pem]
  keep:
    last: 24
    hourly: 48
    daily: 14
    weekly: 8
    monthly: 12
    yearly: 2
    within: 2d                                # weeks, days and hours
    # moments: 7d                             # with capture: how far back every moment can be restored (default: 3d)
    lineages: 104w                            # then the backups from before a restore expire
    timeZone: Europe/Berlin                   # time zone in which days begin
  # keepAllBefore: "2027-01-08T12:00:00Z"     # prune deletes nothing from before this time
  extendLocks: false                          # true: prune renews the locks of the backups that it keeps
  rehearsal:
    members: 3                                # 1, 3 or 5
    kubernetes: true                          # also rehearse the restore that raises revisions for Kubernetes
    # etcd: /usr/local/bin/etcd       # instead of the built-in etcd
  audit:
    skip: {nodes-zones: one building}         # findings that you accept, each with the reason
  snapshotFrom: auto                          # the disk of this host if possible; or host, or stream
  sample: 15%                                 # of the stored bytes for each verify-sample
  budget: {verify: 0, list: 10}               # older backups for each verification, and listed in a minute; 0: no limit
  jobs:
    timeZone: Europe/Berlin
    snapshot:
      schedule: "0 * * * *"                   # minute, hour, day of the month, month, day of the week
      jitter: 5m
      deadline: 30m
      # pingUrl: ${SNAPSHOT_PING_URL}         # of a dead man's switch; or pingUrlFile
    verify-sample: {schedule: "30 3 * * *", jitter: 1h}
    verify: {schedule: "0 4 * * sun", jitter: 2h}
    rehearse: {schedule: "0 5 * * sat", jitter: 2h}
    prune: {schedule: "15 2 * * *", jitter: 30m}
    defrag:
      schedule: "30 1 1 * *"
      timeZone: UTC
      minFree: 30%                            # skip a member unless this much of its db is free
    health: {schedule: "*/30 * * * * *", jitter: 10s}  # six fields: seconds first

clusters:
- name: production
  endpoints: [https://10.0.0.11:2379, https://10.0.0.12:2379, https://10.0.0.13:2379]
  local: https://127.0.0.1:2379               # the member on this host, for emergency backups
  files: kubeadm                              # fail unless the backups have the CAs and keys of this host; or [FILE, ...], or none
  dataDir: /var/lib/etcd                      # of that member; found by itself, except in a container
  tls:
    caFile: /etc/kubernetes/pki/etcd/ca.crt
    certFile: /etc/kubernetes/pki/etcd/healthcheck-client.crt
    keyFile: /etc/kubernetes/pki/etcd/healthcheck-client.key
    # insecureTransport: true         # for http:// endpoints
    # insecureSkipVerify: true        # accepts any certificate of a member
  zones: {m1: a, m2: b, m3: c}
  audit:
    kubeconfigFile: secrets/audit/production  # without it, the audit looks at the Kubernetes of this host or pod
  jobs:
    audit: {schedule: "30 6 * * *"}
    verify-foreign: {schedule: "45 * * * *"}
  foreign:                                    # the snapshots of another tool, which are only read
    store: old-cronjob
    match: "etcd-*.db"
    maxAge: 25h
  stores: [s3, local]

- name: staging
  endpoints: [https://10.0.1.11:2379]
  auth:
    user: root
    passwordFile: secrets/etcdha/staging-password  # or password: ${STAGING_PASSWORD}
  tls:
    caFile: secrets/staging/ca.crt
  jobs:
    # "@every 6h" works as well, but not for a CronJob. The deadline comes from the defaults.
    snapshot: {schedule: "0 */6 * * *", jitter: 1h}
    rehearse: {schedule: off}
