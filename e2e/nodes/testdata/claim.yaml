# The lab has no provisioner, so the claim names a volume on the disk of cp1.
apiVersion: v1
kind: PersistentVolume
metadata: {name: etcd-backups}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {namespace: kube-system, name: etcd-backups}
  local: {path: /var/lib/claim}
  nodeAffinity:
    required:
      nodeSelectorTerms:
      - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [cp1]}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {namespace: kube-system, name: etcd-backups}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
  volumeName: etcd-backups
