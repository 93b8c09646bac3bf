# Written by etcdha init. Every node has the same file, and docs/daemon-config.md explains each key.
# Relative paths begin at the directory of this file. A running daemon follows its changes.

server: {listen: "127.0.0.1:2391"}  # the page and the metrics

# Without a webhook, only the page and the metrics show a failure.
# webhooks:
# - {name: alerts, urlFile: secrets/etcdha/webhook, template: slack}

stores:
  main:
    url: "/var/backups/etcd"

clusters:
- name: "default"
  endpoints: ["http://127.0.0.1:2379"]
  local: "http://127.0.0.1:2379"  # is backed up even if quorum is lost
  tls:
    insecureTransport: true
  stores: [main]
  encryption:
    recipients:
    - age1puad2ktrnqa90lqt4lzs0vrxhe0trsurjrdljc6787mvkyatcs9saqm0md  # the recovery key, which is kept elsewhere
    - age1tlx69t62ythhwpejl32z9gwatzsap9569n3u5p947cxqnnj9ue0q68kt9n  # the node key, for rehearsals
    recoveryRecipient: age1puad2ktrnqa90lqt4lzs0vrxhe0trsurjrdljc6787mvkyatcs9saqm0md  # has to open every new backup
    identityFiles: [secrets/etcdha/node-key]
  capture: true  # every change between two backups
  keep: {moments: 3d, last: 24, daily: 14, weekly: 8}  # with lineages: 8w, the backups from before a restore expire too
  budget: {verify: 3, list: 10}  # limits the downloads for older backups; see docs/costs.md
  rehearsal: {members: 1, kubernetes: false}  # one member leaves the memory to the control plane
  jobs:
    snapshot: {schedule: "0 * * * *", jitter: 5m}
    verify-sample: {schedule: "30 1 * * *"}
    verify: {schedule: "0 3 * * 0"}
    rehearse: {schedule: "30 4 * * *"}
    prune: {schedule: "30 5 * * *"}
    health: {schedule: "@every 1m"}
    # audit: {schedule: "30 6 * * *"}  # for a control plane of three nodes or more
