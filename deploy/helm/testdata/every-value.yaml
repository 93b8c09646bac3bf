# The values that adapt the chart to a cluster, as its operators would set them.
image: {repository: "registry.example:5000/etcdha:1.2.3", pullPolicy: Always, pullSecrets: [registry]}
resources: {limits: {cpu: 2}}
nodeSelector: {kubernetes.io/os: linux}
affinity:
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - {weight: 1, podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: importer}}}}
tolerations: [{key: dedicated, value: etcd, effect: NoSchedule}]
podSecurityContext: {supplementalGroups: [1000680000]}
ttlSecondsAfterFinished: 31536000
successfulJobsHistoryLimit: 1
failedJobsHistoryLimit: 0
labels: {team: platform, release: other, app.kubernetes.io/name: ignored}
annotations: {example.com/owner: platform}
podLabels: {azure.workload.identity/use: "true"}
podAnnotations: {sidecar.istio.io/inject: "false"}
serviceAccount: {annotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::111122223333:role/etcdha"}}
extraEnv: [{name: ETCDHA_LOG_FORMAT, value: json}]
priorityClassName: system-node-critical
serviceMonitor: true
serviceMonitorLabels: {release: prometheus}
prometheusRule: true
dashboard: true
