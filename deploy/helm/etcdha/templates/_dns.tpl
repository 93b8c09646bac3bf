{{/* Which DNS a pod in the host network needs. */}}

{{/* The host of a URL. */}}
{{- define "etcdha.hostOf" -}}{{- regexReplaceAll "^[a-z]+://|(:[0-9]+)?(/.*)?$" (lower .) "" -}}{{- end -}}

{{/* Of a host: "cluster" for a Service, nothing for an address, and "node" for any other or unknown name. */}}
{{- define "etcdha.resolver" -}}
{{- if regexMatch "[.]svc([.]cluster[.]local[.]?)?$" . -}}cluster
{{- else if not (regexMatch "^([0-9.]+|\\[.*\\]|localhost)$" .) -}}node
{{- end -}}
{{- end -}}

{{/*
Of (list config stores): the first thing that must work without cluster DNS, or nothing. Every webhook counts, because its URL
is a secret. A ping does not count: when it fails, its receiver raises the alert.
*/}}
{{- define "etcdha.nodeDNSFor" -}}
{{- $config := index . 0 -}}{{- $all := list -}}
{{- range (index . 1).outside -}}{{- $all = append $all (print "store " .) -}}{{- end -}}
{{- if $config.webhooks -}}{{- $all = append $all "webhooks" -}}{{- end -}}
{{- range $cluster := $config.clusters -}}
{{- range append (.endpoints | default list) (.local | default "") | compact -}}
{{- if eq (include "etcdha.resolver" (include "etcdha.hostOf" .)) "node" -}}
{{- $all = append $all (print "the endpoints of cluster " $cluster.name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- first $all | default "" -}}
{{- end -}}
