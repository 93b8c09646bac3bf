{{if .Version.HasSchedulerProbe -}}
spec: {containers: [{name: kube-scheduler, readinessProbe: {periodSeconds: 15}}]}
{{end -}}
