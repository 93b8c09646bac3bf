# The threshold of the job defrag.
stores:
  disk: {url: /var/backups/etcd}
clusters:
- name: production
  endpoints: [https://192.0.2.21:2379]
  stores: [disk]
  jobs:
    defrag: {schedule: "0 2 * * 0", minFree: 30%}
