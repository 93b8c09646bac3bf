{{- include "etcdha.checkVolumes" . -}}
{{- /* Only Helm sets .Files. The commands have made this check in Go. */ -}}
{{- if .Files -}}{{- include "etcdha.checkPlain" (include "etcdha.effective" . | fromJson) -}}{{- end -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "etcdha.metadata" (list . (include "etcdha.name" .) "" .Values.serviceAccount) | nindent 2 }}
{{- if (include "etcdha.needs" . | fromJson).api }}
# Only pods that run the job audit have the token.
{{- else }}
# etcdha never uses the Kubernetes API, so it has no role and no token.
{{- end }}
automountServiceAccountToken: false
{{- if not .Values.existingConfigMap }}
{{- include "etcdha.checkLiterals" (list "" (include "etcdha.config" . | fromJson)) }}
{{- $text := include "etcdha.text" . }}
{{- if gt (len $text) 1048576 }}
{{- fail (printf "the configuration has %d bytes, and Kubernetes allows 1048576 (1 MiB) in a ConfigMap; move what clusters share to defaults, or split the clusters into several configurations, each with its own name" (len $text)) }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "etcdha.metadata" (list . (include "etcdha.name" .) "") | nindent 2 }}
{{- /* Indenting it further would change text with U+2028, which is a line break in YAML. */}}
{{- dict "data" (dict "config.yaml" $text) | toYaml | nindent 0 }}
{{- end }}
