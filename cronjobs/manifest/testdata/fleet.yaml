# Three clusters that have most in common, with names that DNS does not like.
stores:
  s3: {url: "s3://backups/etcd?region=eu-central-1"}
defaults:
  tls:
    caFile: secrets/fleet-etcd/ca.crt
    certFile: secrets/fleet-etcd/tls.crt
    keyFile: secrets/fleet-etcd/tls.key
  stores: [s3]
  encryption: {recipients: [none]}
  keep: {daily: 14}
  rehearsal: {members: 1}
  jobs:
    timeZone: Europe/Berlin
    snapshot: {schedule: "0 * * * *", deadline: 30m}
    verify: {schedule: "0 3 * * 0"}
    prune: {schedule: "30 5 * * *"}
clusters:
  - name: Production_EU.1
    endpoints: [https://192.0.2.21:2379]
    jobs:
      rehearse: {schedule: "0 4 * * 0"}
  - name: production-eu-1
    endpoints: [https://192.0.2.31:2379]
    rehearsal: {members: 3}
    jobs:
      timeZone: America/New_York
      snapshot: {schedule: "*/30 * * * *"}
      rehearse: {schedule: "0 4 * * 0"}
  - name: a-cluster-with-a-name-that-is-longer-than-any-name-of-a-cronjob-may-be
    endpoints: [https://192.0.2.41:2379]
    jobs:
      verify: {schedule: ""}
