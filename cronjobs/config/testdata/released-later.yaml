# The keys that were released after those of released.yaml, some of them in each of their forms.
webhooks:
- {name: slack, url: "${ON_CALL_URL}", template: slack}
- {name: teams, url: "${ON_CALL_URL}", template: teams}
- {name: alertmanager, url: "${ON_CALL_URL}", template: alertmanager}
- {name: own, url: "${ON_CALL_URL}", template: '{"content": {{json .Text}}}'}
stores:
  key: {url: "azblob://backups/a?account=mine", accountKey: "${SECRET}"}
  key-file: {url: "azblob://backups/b?account=mine", accountKeyFile: password}
  sas: {url: "azblob://backups/c?account=mine", sasToken: "${SECRET}"}
  sas-file: {url: "azblob://backups/d?account=mine", sasTokenFile: token}
  string: {url: "azblob://backups/e", connectionString: "${SECRET}"}
  string-file: {url: "azblob://backups/f", connectionStringFile: token}
  secret: {url: "azblob://backups/g?account=mine&tenant-id=t&client-id=c", clientSecret: "${SECRET}"}
  secret-file: {url: "azblob://backups/h?account=mine&tenant-id=t&client-id=c", clientSecretFile: token}
  certificate: {url: "azblob://backups/i?account=mine&tenant-id=t&client-id=c", clientCertificateFile: application.pem}
defaults:
  dataDir: /mnt/etcd
  snapshotFrom: host
  stores: [key, sas]
  capture: true
  encryption:
    recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p]
  keep: {last: 1, moments: 7d}
  audit: {kubeconfigFile: admin.conf, skip: {nodes-zones: one building}}
  jobs:
    snapshot: {schedule: "0 * * * *"}
clusters:
- name: production
  endpoints: [https://10.0.0.11:2379]
  files: kubeadm
  jobs:
    snapshot: {pingUrl: "${ON_CALL_URL}"}
    audit: {schedule: "0 6 * * *", pingUrlFile: chat-url}
- name: staging
  endpoints: [https://10.0.1.11:2379]
  files: [/etc/etcd/ca.key]
  snapshotFrom: stream
  capture: [sas]
- name: laboratory
  endpoints: [https://10.0.2.11:2379]
  snapshotFrom: auto
  stores: [key]
  capture: false
  keep: {moments: ""}
