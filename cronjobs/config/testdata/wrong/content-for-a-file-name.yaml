stores:
  s3: {url: s3://backups/etcd}
webhooks:
- name: chat
  urlFile: https://chat.example.com/hooks/hunter2
clusters:
- name: production
  endpoints: [https://10.0.0.11:2379]
  stores: [s3]
  encryption:
    recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p]
    identityFiles: ["# Opens backups AGE-SECRET-KEY-1hunter2hunter2hunter2"]
  jobs: {snapshot: {schedule: "@hourly"}}
