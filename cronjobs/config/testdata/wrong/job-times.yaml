stores:
  s3: {url: s3://backups/etcd}
clusters:
- name: production
  endpoints: [https://10.0.0.11:2379]
  stores: [s3]
  keep: {last: 3}
  jobs:
    timeZone: Berlin
    snapshot: {schedule: "0 * * * *", jitter: 60m}
    verify-sample: {schedule: "@daily", jitter: 5}
    verify: {schedule: "@daily", deadline: -1h}
    rehearse: {schedule: "@daily", deadline: 0s}
    prune: {schedule: "@daily", timeZone: Local}
    defrag: {schedule: "@daily", timeZone: europe/Berlin}
    health: {schedule: "@every 30s", jitter: 45s, deadline: 1 moment}
