{{if .Version.HasReadinessProbes -}}
spec: {containers: [{name: kube-scheduler, readinessProbe: {periodSeconds: 15}}]}
{{end -}}
