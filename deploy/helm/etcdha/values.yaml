# `etcdha daemon manifest` and `etcdha cronjob manifest` print the objects of this chart.
# Comments in the objects give the reasons for their settings. docs/kubernetes.md shows how to install them.

# The configuration: a map, or the text of a file:
#   helm install etcdha deploy/helm/etcdha -n kube-system --set-file config=etcdha.yaml ...
# It becomes a ConfigMap and must not contain secrets. ${VARIABLE} is key VARIABLE of the
# Secret NAME-env, and the file secrets/S/K is key K of the Secret S. docs/daemon-config.md
# explains every key. In a map, quote strings such as no, which Helm would read as booleans.
config: {}

# Name of your own ConfigMap with the configuration in its key config.yaml. Set config as well: the chart needs it to
# find the files to mount and the schedules of CronJobs.
existingConfigMap: ""

# DaemonSet: on the nodes of the control plane, for a stacked etcd.
# Deployment: two replicas anywhere, for an external one.
# CronJob: a CronJob for each job of each cluster, and no daemon.
# "": a DaemonSet if the configuration names files, directories or a member of the
# node, and a Deployment otherwise.
kind: ""

# Name of all objects, at most 25 characters. "": the name of the release.
name: ""

image:
  # Required. deploy/Dockerfile builds the image. Its entry point has to be etcdha. It may end with a tag or a digest.
  repository: ""
  # "": appVersion of the chart.
  tag: ""
  # sha256:...; overrides the tag.
  digest: ""
  # Names of Secrets with the credentials of the registry, such as [registry].
  pullSecrets: []
  # Always, IfNotPresent or Never. "": the default of Kubernetes.
  pullPolicy: ""

credentials:
  # A Secret whose keys become variables of the containers, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. A store uses them
  # unless the configuration has its keys.
  secret: ""
  # true: the pods also start without that Secret.
  optional: false

# Volumes for stores that are directories, by the name of the store. The pods mount each volume at the url of its store, in place of
# the directory of the node. The chart creates no claim, so helm uninstall never deletes backups.
#   main: {persistentVolumeClaim: {claimName: etcd-backups}}
#   nas: {nfs: {server: 192.0.2.30, path: /exports/etcd}}
storeVolumes: {}

# The files of the node for which a word in "files" stands, such as kubeadm or k3s, and the settings that name them. Needed for
# files outside of the usual directories. `etcdha init --print values` prints the list. They are mounted read-only.
keptFiles: []

# SELinux type of the pods that mount something of the node. "": the default of the runtime, for which you have to label the files.
seLinuxType: spc_t

# Size of the largest expected db in GiB, usually its quota. The memory of the containers depends on it.
dbSizeGiB: 2

# Requests and limits of the containers. The chart sets those of cpu and of memory unless you name that resource here.
# It sets no CPU limit, because throttling would prolong each snapshot and its load on etcd. If you set a limit but no request, the pod
# requests the whole limit, and stays Pending until a node has room.
resources: {}

# Fields that replace those of the pods' securityContext, such as {runAsUser: 1000, fsGroup: 1000}. null removes a field. By default,
# the user, the group and fsGroup are 65532. If the cluster is OpenShift, the chart leaves them to it. A pod that uses files of its
# node is always root.
podSecurityContext: {}

# Pods that use their node run on the nodes of the control plane, unless affinity has a nodeAffinity. A DaemonSet tolerates every
# taint. CronJobs on those nodes tolerate the usual taints of kubeadm, k3s and RKE2. tolerations adds others.
nodeSelector: {}
affinity: {}
tolerations: []

# For CronJobs: Kubernetes deletes a finished Job and its log after this time, which ends an alert on a failed Job. null: never.
ttlSecondsAfterFinished: 86400
# How many finished Jobs each CronJob keeps until then.
successfulJobsHistoryLimit: 3
failedJobsHistoryLimit: 3

# For all objects and pods.
labels: {}
annotations: {}

# Only for pods, such as azure.workload.identity/use: "true".
podLabels: {}
podAnnotations: {}

serviceAccount:
  # For a role in a cloud, such as eks.amazonaws.com/role-arn or azure.workload.identity/client-id.
  annotations: {}

# More variables of the containers, as in a pod: [{name: HTTPS_PROXY, value: "http://proxy:3128"}]. Connections to etcd use
# that proxy, too, unless NO_PROXY has the members. A variable of the configuration that is set here needs no Secret.
extraEnv: []

# Priority of the pods when the cluster has no free capacity. "": the default of the cluster.
# Change it if a ResourceQuota forbids this class.
priorityClassName: system-cluster-critical

# Adds a Service and a ServiceMonitor for the Prometheus operator. server.listen in the
# configuration must not be a loopback address.
serviceMonitor: false

# More labels for the ServiceMonitor and the PrometheusRule. Some operators select by label: kube-prometheus-stack needs release: NAME.
serviceMonitorLabels: {}

# Adds a PrometheusRule with the alerts of docs/metrics.md. For CronJobs, it adds one for each cluster's backups instead, with the alerts
# of docs/kubernetes.md. Those need kube-state-metrics.
prometheusRule: false

# Adds a ConfigMap with a Grafana dashboard. It has the label grafana_dashboard, by which the sidecar of Grafana's chart finds it.
dashboard: false
