{{/* Made from the tables of the Go code by: go test ./cronjobs/manifest -args -update */}}
{{- define "etcdha.tables" -}}
{
  "jobs": [
    {
      "name": "snapshot",
      "deadline": "1h",
      "unused": "audit.kubeconfigFile"
    },
    {
      "name": "verify-sample",
      "deadline": "6h",
      "unused": "audit.kubeconfigFile auth dataDir encryption.identityFiles encryption.recipients encryption.recipientsFiles encryption.signKeyFile files tls.caFile tls.certFile tls.keyFile"
    },
    {
      "name": "verify",
      "deadline": "24h",
      "unused": "audit.kubeconfigFile auth dataDir encryption.recipients encryption.recipientsFiles encryption.signKeyFile files tls.caFile tls.certFile tls.keyFile"
    },
    {
      "name": "rehearse",
      "deadline": "12h",
      "unused": "audit.kubeconfigFile dataDir encryption.recipients encryption.recipientsFiles encryption.signKeyFile files"
    },
    {
      "name": "prune",
      "deadline": "1h",
      "unused": "audit.kubeconfigFile dataDir encryption.identityFiles encryption.recipients encryption.recipientsFiles encryption.signKeyFile files"
    },
    {
      "name": "defrag",
      "deadline": "2h",
      "unused": "audit.kubeconfigFile dataDir encryption.identityFiles encryption.recipients encryption.recipientsFiles encryption.signKeyFile files"
    },
    {
      "name": "audit",
      "deadline": "10m",
      "unused": "dataDir encryption.recipients encryption.recipientsFiles encryption.signKeyFile files"
    }
  ],
  "memory": {
    "run": {
      "base": 128,
      "perGiB": 32
    },
    "member": {
      "base": 64,
      "perGiB": 192
    }
  },
  "defaults": {
    "concurrency": 4,
    "members": 3,
    "dataDir": "/var/lib/etcd"
  },
  "installers": {
    "k0s": {
      "keys": "/var/lib/k0s/pki",
      "ca": "/etcd/ca.crt",
      "settings": [
        "/etc/k0s"
      ],
      "data": "/var/lib/k0s/etcd",
      "page": "docs/k3s.md",
      "runsEtcd": true
    },
    "k3s": {
      "keys": "/var/lib/rancher/k3s/server",
      "ca": "/tls/etcd/server-ca.crt",
      "settings": [
        "/etc/rancher/k3s"
      ],
      "data": "/var/lib/rancher/k3s/server/db/etcd",
      "page": "docs/k3s.md",
      "runsEtcd": true
    },
    "kubespray": {
      "keys": "/etc/ssl/etcd/ssl",
      "ca": "/ca.pem",
      "page": "docs/kubespray.md",
      "runsEtcd": false
    },
    "rke2": {
      "keys": "/var/lib/rancher/rke2/server",
      "ca": "/tls/etcd/server-ca.crt",
      "settings": [
        "/etc/rancher/rke2"
      ],
      "data": "/var/lib/rancher/rke2/server/db/etcd",
      "page": "docs/k3s.md",
      "runsEtcd": true
    }
  },
  "credentials": {
    "azblob": "AZURE_STORAGE_CONNECTION_STRING, or AZURE_STORAGE_ACCOUNT and AZURE_STORAGE_KEY",
    "s3": "AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY"
  }
}
{{- end -}}
