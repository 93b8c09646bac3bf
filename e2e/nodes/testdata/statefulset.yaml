# The etcd that docs/statefulset.md assumes. The story replaces ETCD_IMAGE.
apiVersion: v1
kind: Namespace
metadata:
  name: db
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: v1
kind: Service
metadata: {namespace: db, name: etcd}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: etcd}
  ports: [{name: client, port: 2379}, {name: peer, port: 2380}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {namespace: db, name: etcd}
spec:
  serviceName: etcd
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: etcd}
  template:
    metadata:
      labels: {app: etcd}
    spec:
      securityContext:
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: etcd
        image: ETCD_IMAGE
        command:
        - etcd
        - --name=$(POD)
        - --data-dir=/var/lib/etcd
        - --listen-client-urls=http://0.0.0.0:2379
        - --listen-peer-urls=http://0.0.0.0:2380
        - --advertise-client-urls=http://$(POD).etcd.db.svc:2379
        - --initial-advertise-peer-urls=http://$(POD).etcd.db.svc:2380
        - --initial-cluster=etcd-0=http://etcd-0.etcd.db.svc:2380,etcd-1=http://etcd-1.etcd.db.svc:2380,etcd-2=http://etcd-2.etcd.db.svc:2380
        # Longer elections, because many nodes share few cores.
        - --heartbeat-interval=300
        - --election-timeout=3000
        # Cheaper logins, for the same reason. Each daemon logs in several times when it starts.
        - --bcrypt-cost=4
        env:
        - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: ETCD_INITIAL_CLUSTER_STATE, value: new}
        readinessProbe:
          httpGet: {path: /health, port: 2379}
          periodSeconds: 2
          timeoutSeconds: 5
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: data, mountPath: /var/lib/etcd}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      storageClassName: local
      resources: {requests: {storage: 1Gi}}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
