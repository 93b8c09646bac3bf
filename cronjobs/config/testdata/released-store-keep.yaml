# Retention rules of a store.
stores:
  local: {url: /var/backups/etcd, keep: {last: 3}}
  s3: {url: s3://backups/etcd, keep: {last: 90, moments: 7d, timeZone: Asia/Tokyo}}
  far: {url: s3://far/etcd}
defaults:
  jobs: {prune: {schedule: "@daily"}}
clusters:
- name: shop
  endpoints: [https://10.0.0.11:2379]
  stores: [local, s3, far]
  keep: {last: 24, daily: 14, moments: 3d, lineages: 8w, timeZone: Europe/Berlin}
- name: bank
  endpoints: [https://10.0.0.21:2379]
  stores: [local, s3]
