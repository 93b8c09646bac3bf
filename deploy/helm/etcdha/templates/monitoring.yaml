{{- $name := include "etcdha.name" . -}}
{{- $isCronJob := eq .Values.kind "CronJob" -}}
{{- if and .Values.dashboard $isCronJob -}}
{{- fail "dashboard needs the metrics of a daemon, and CronJobs have none; set dashboard: false" -}}
{{- end -}}
{{- if and .Values.prometheusRule $isCronJob }}
{{- $any := false -}}
{{- range $cluster := (include "etcdha.effective" . | fromJson).clusters -}}
{{- range $job := (include "etcdha.schedules" $cluster | fromJson).jobs -}}
{{- if eq $job.name "snapshot" -}}
{{- $any = true -}}
{{- $cronJob := include "etcdha.cronJobName" (list $name $cluster.name $job.name) }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "etcdha.metadata" (list $ $cronJob $job.name (dict "labels" $.Values.serviceMonitorLabels)) | nindent 2 }}
spec:
  groups:
    - name: {{ $cronJob }}
      rules:
        {{- include "etcdha.cronJobRules" (list $ $cluster $job) | nindent 8 }}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if not $any -}}
{{- fail "prometheusRule watches the CronJobs of backups, but no cluster has the job snapshot; set prometheusRule: false" -}}
{{- end -}}
{{- else if .Values.prometheusRule }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "etcdha.metadata" (list . $name "daemon" (dict "labels" .Values.serviceMonitorLabels)) | nindent 2 }}
spec:
  {{- .Files.Get "files/etcdha.rules.yaml" | fromYaml | toYaml | nindent 2 }}
{{- end }}
{{- if .Values.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "etcdha.metadata" (list . (printf "%s-dashboard" $name) "daemon" (dict "labels" (dict "grafana_dashboard" "1"))) | nindent 2 }}
data:
  etcdha.json: {{ .Files.Get "files/dashboard.json" | toJson }}
{{- end }}
