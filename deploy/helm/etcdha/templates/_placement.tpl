{{/* Of the dict of etcdha.pod: on which nodes the pod may run. */}}
{{- define "etcdha.placement" -}}
{{- $affinity := .root.Values.affinity | default dict -}}
{{- $tolerations := .root.Values.tolerations | default list -}}
{{- with .root.Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- if or .pinned $affinity }}
affinity:
  {{- if and .pinned (not $affinity.nodeAffinity) }}
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions:
            - key: node-role.kubernetes.io/control-plane
              # kubeadm sets an empty value, other installers set true.
              operator: Exists
        {{- if .needs.etcdNodes }}
        # k3s and RKE2 can run etcd on servers without the rest of the control plane.
        - matchExpressions:
            - key: node-role.kubernetes.io/etcd
              operator: Exists
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        preference:
          matchExpressions:
            - key: node-role.kubernetes.io/etcd
              operator: Exists
        {{- end }}
  {{- end }}
  {{- with $affinity }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
{{- if or .pinned $tolerations }}
tolerations:
  {{- if eq .needs.kind "DaemonSet" }}
  # etcd is a static pod, and runs in spite of any taint.
  - operator: Exists
  {{- else if .pinned }}
  # The usual taints of control-plane nodes. A Job still avoids a node that has failed or is cordoned.
  - key: node-role.kubernetes.io/control-plane
    operator: Exists
  - key: node-role.kubernetes.io/master
    operator: Exists
  - key: node-role.kubernetes.io/etcd
    operator: Exists
  - key: CriticalAddonsOnly
    operator: Exists
  {{- end }}
  {{- with $tolerations }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
{{- end -}}
