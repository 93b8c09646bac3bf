stores:
  local: {url: /var/backups/etcd, keep: {last: 3}}
  s3: {url: s3://backups/etcd}
  empty: {url: s3://empty/etcd, keep: {}}
  lineages: {url: s3://lineages/etcd, keep: {lineages: 8w}}
  number: {url: s3://number/etcd, keep: 3}
  mistyped: {url: s3://mistyped/etcd, keep: {dayly: 3}}
  theirs: {url: s3://theirs/etcd, keep: {last: 3}}
clusters:
- name: a
  endpoints: [https://10.0.0.11:2379]
  stores: [local, s3]
  jobs: {prune: {schedule: "@daily"}}
- name: b
  stores: [local]
  foreign: {store: theirs}
  jobs: {verify-foreign: {schedule: "@daily"}}
