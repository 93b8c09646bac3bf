apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
{{if .RefusesCgroupsV1}}failCgroupV1: false{{end}}
# The disk is the machine's, and others fill it. kubelet must not evict pods, nor delete images, which it could not pull again.
imageGCHighThresholdPercent: 100
evictionHard: {nodefs.available: "0%", nodefs.inodesFree: "0%", imagefs.available: "0%"}
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: iptables
clusterCIDR: 198.51.100.0/24
oomScoreAdj: 0
# The size of this table is a setting of the whole machine.
conntrack: {maxPerCore: 0}
