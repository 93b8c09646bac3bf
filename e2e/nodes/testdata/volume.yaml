# A spare volume on the disk of cp1, because the lab has no provisioner. kubelet applies fsGroup to a local volume, but not to a hostPath.
apiVersion: v1
kind: PersistentVolume
metadata: {name: VOLUME}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  storageClassName: local
  local: {path: /var/lib/volumes/VOLUME}
  nodeAffinity:
    required:
      nodeSelectorTerms:
      - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [cp1]}]
---
