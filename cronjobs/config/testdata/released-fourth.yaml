# The key that was released after those of released-third.yaml, and that init does not write.
stores:
  local: {url: /var/backups/etcd}
clusters:
- name: production
  endpoints: ["https://127.0.0.1:2379"]
  stores: [local]
  keep: {last: 3, lineages: 8w}
  jobs:
    snapshot: {schedule: "0 * * * *"}
    prune: {schedule: "30 5 * * *"}
