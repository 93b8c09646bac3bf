{{/* Warnings for the person who installs the objects. Each is a line that begins with #, so that a shell ignores it. */}}

{{- define "etcdha.warnings" -}}
{{- $needs := include "etcdha.needs" . | fromJson -}}
{{- $lines := include "etcdha.storeWarnings" (list . $needs) -}}
{{- if and $needs.onHost (include "etcdha.openShift" .) -}}
{{- $lines = printf "%s\nThe pods use their node. To allow that: oc -n %s adm policy add-scc-to-user privileged -z %s" $lines .Release.Namespace (include "etcdha.name" .) -}}
{{- end -}}
{{- range $needs.unmounted -}}
{{- $lines = printf "%s\nThe backups will lack %s. Move it into a directory of its own, or use the chart with keptFiles." $lines . -}}
{{- end -}}
{{- with (.Values.credentials).secret -}}
{{- $lines = printf "The pods read the store's credentials from the Secret %s/%s.%s" $.Release.Namespace . $lines -}}
{{- end -}}
{{- if eq $needs.kind "CronJob" -}}
{{- $config := include "etcdha.effective" . | fromJson -}}
{{- if or $needs.stores.services $needs.stores.ambiguous -}}
{{- /* Each cluster has its own pods, which choose their DNS regardless of the other clusters. */ -}}
{{- range $config.clusters -}}
{{- $own := include "etcdha.needsOf" (dict "root" $ "text" (set (omit $config "server") "clusters" (list .) | toJson)) | fromJson -}}
{{- $lines = print $lines (include "etcdha.dnsWarnings" (set $own "hostNetwork" $needs.hostNetwork)) -}}
{{- end -}}
{{- end -}}
{{- $lines = print $lines (include "etcdha.daemonWarnings" $config) -}}
{{- else -}}
{{- $lines = print $lines (include "etcdha.dnsWarnings" $needs) -}}
{{- end -}}
{{- range splitList "\n" $lines | compact | uniq -}}{{ include "etcdha.comment" . }}{{- end -}}
{{- end -}}

{{/* A text as a line of comment. Besides \n, YAML has other line breaks, and forbids control characters. */}}
{{- define "etcdha.comment" -}}# {{ regexReplaceAll "[\\pC\\p{Zl}\\p{Zp}\\x{FFFE}\\x{FFFF}]" . "?" }}{{ "\n" }}{{- end -}}

{{/* Of (list $ needs), with the needs of all pods. */}}
{{- define "etcdha.storeWarnings" -}}
{{- $needs := index . 1 -}}
{{- $user := (include "etcdha.podSecurityContext" . | fromJson).runAsUser -}}
{{- if eq $needs.kind "CronJob" -}}
{{- range $needs.writable }}
{{ . }} is a different directory on each node. Create it on each control-plane node.
A Job sees only the backups of its own node. With several nodes, use a bucket or a volume.
{{- end -}}
{{- end -}}
{{- range $store, $_ := $needs.stores.volumes }}
Store {{ $store }} is a volume. Make sure that you can read it while Kubernetes is down.
{{- if or $needs.asRoot $user }}
The pods write to the volume as user {{ $needs.asRoot | ternary "0 (root)" (int $user) }}.
{{- end }}
{{- if ne $needs.kind "CronJob" }}
Daemons on several nodes share the volume, so a claim must be ReadWriteMany.
{{- end -}}
{{- end -}}
{{- range $store, $_ := $needs.stores.services }}
Store {{ $store }} is behind a Service, and may go down with the cluster.
Keep a copy of the backups outside the cluster.
{{- end -}}
{{- end -}}

{{/* Of the needs of one pod. */}}
{{- define "etcdha.dnsWarnings" -}}
{{- if .hostNetwork -}}
{{- range .stores.services -}}
{{- if $.clusterDNS }}
The pods use cluster DNS to resolve {{ . }}.
{{- else }}
The pods use the DNS of their node, because {{ $.nodeDNSFor }} must work without cluster DNS.
Unless the nodes resolve {{ . }}, replace that name with the cluster IP of the Service.
{{- end -}}
{{- end -}}
{{- range .stores.ambiguous }}
The pods resolve {{ . }} with the DNS of their node. For a Service, write NAME.NAMESPACE.svc.
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Of the effective configuration: the settings that CronJobs ignore. */}}
{{- define "etcdha.daemonWarnings" -}}
{{- $supported := list -}}
{{- range (include "etcdha.tables" . | fromJson).jobs -}}{{- $supported = append $supported .name -}}{{- end -}}
{{- $ignored := list -}}
{{- if .server -}}{{- $ignored = append $ignored "server: the page and the metrics are not served" -}}{{- end -}}
{{- range .clusters -}}
{{- if include "etcdha.captures" . | atoi -}}{{- $ignored = append $ignored "capture: changes between backups are not saved" -}}{{- end -}}
{{- $jobs := .jobs -}}
{{- range $name, $job := omit .jobs "timeZone" -}}
{{- if or (not (has $name $supported)) (include "etcdha.needsDaemon" (list $name $job $jobs)) -}}
{{- $ignored = append $ignored (printf "jobs.%s: this job does not run" $name) -}}
{{- else if $job.jitter -}}
{{- $ignored = append $ignored "jitter: jobs start without a delay" -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- with $ignored }}
CronJobs ignore these settings, which need a daemon (etcdha daemon manifest):
{{- range sortAlpha . }}
  {{ . }}
{{- end }}
Only a daemon takes an emergency backup when quorum is lost.
{{- end -}}
{{- end -}}
