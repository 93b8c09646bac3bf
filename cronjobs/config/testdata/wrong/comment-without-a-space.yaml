stores:
  s3: {url: s3://backups/etcd}#Frankfurt
clusters:
- name: production
  endpoints: [https://10.0.0.11:2379]
  stores: [s3]
  jobs: {snapshot: {schedule: "@hourly"}}
