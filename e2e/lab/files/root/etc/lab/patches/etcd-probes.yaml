{{if .Version.HasReadinessProbes -}}
spec: {containers: [{name: etcd, readinessProbe: {periodSeconds: 15}}]}
{{end -}}
