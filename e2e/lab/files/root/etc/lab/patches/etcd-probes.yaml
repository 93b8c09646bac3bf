{{if .Version.HasEtcdProbe -}}
spec: {containers: [{name: etcd, readinessProbe: {periodSeconds: 15}}]}
{{end -}}
