{{/* Names, labels, the image, and what to do before the installation. */}}

{{- define "etcdha.name" -}}
{{- $name := .Values.name | default .Release.Name -}}
{{- if or (gt (len $name) 25) (not (regexMatch "^[a-z]([-a-z0-9]*[a-z0-9])?$" $name)) -}}
{{- fail (printf "name %q: at most 25 lower-case letters, digits and hyphens, beginning with a letter" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/* Of (list $ component). The component is "" for objects that all components share. */}}
{{- define "etcdha.labels" -}}
{{- $root := index . 0 -}}
app.kubernetes.io/name: etcdha
app.kubernetes.io/instance: {{ include "etcdha.name" $root | toYaml }}
{{- with index . 1 }}
app.kubernetes.io/component: {{ . }}
{{- end -}}
{{- end -}}

{{/* Of (list $ component more): the labels of etcdha, which selectors use, and those of the user. */}}
{{- define "etcdha.allLabels" -}}
{{- include "etcdha.labels" . -}}
{{- $users := merge (dict) (index . 2 | default dict) (index . 0).Values.labels -}}
{{- with omit $users "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" }}
{{ toYaml . }}
{{- end -}}
{{- end -}}

{{/* Of (list $ component more): labels and annotations. more is a dict with those of this object alone. */}}
{{- define "etcdha.marks" -}}
{{- $root := index . 0 -}}{{- $more := index . 2 -}}
labels:
  {{- include "etcdha.allLabels" (list $root (index . 1) $more.labels) | nindent 2 }}
{{- with merge (dict) ($more.annotations | default dict) $root.Values.annotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end -}}
{{- end -}}

{{/* Of (list $ component): the metadata of a pod. */}}
{{- define "etcdha.podMetadata" -}}
{{- $values := (index . 0).Values -}}
{{- include "etcdha.marks" (append . (dict "labels" $values.podLabels "annotations" $values.podAnnotations)) -}}
{{- end -}}

{{/* Of (list $ name component), and optionally more as for etcdha.marks. toYaml quotes names such as on, which would be booleans. */}}
{{- define "etcdha.metadata" -}}
{{- $root := index . 0 -}}
name: {{ index . 1 | toYaml }}
namespace: {{ $root.Release.Namespace | toYaml }}
{{ include "etcdha.marks" (list $root (index . 2) (index (append . (dict)) 3)) }}
{{- end -}}

{{/* The repository may have its own tag or digest. */}}
{{- define "etcdha.image" -}}
{{- with .Values.image -}}
{{- $repository := required "image.repository: no etcdha image was specified" .repository -}}
{{- if kindIs "float64" .tag -}}{{- fail "image.tag is a number, which loses digits such as the 0 of 1.10; put it in quotes" -}}{{- end -}}
{{- $own := regexFind "[:@][^/]*$" $repository -}}
{{- if or (and .digest (contains "@" $own)) (and .tag $own (not .digest) (ne $own (printf ":%v" .tag))) -}}
{{- fail (printf "image.repository ends with %s, and image.%s is set as well; remove one of them" $own (empty .digest | ternary "tag" "digest")) -}}
{{- end -}}
{{- $repository -}}
{{- if .digest -}}@{{ .digest }}{{- else if not $own -}}{{- with .tag | default $.Chart.AppVersion -}}:{{ . }}{{- end -}}{{- end -}}
{{- end -}}
{{- end -}}

{{/* What runs etcdha, in words. */}}
{{- define "etcdha.form" -}}
{{- $kind := (include "etcdha.needs" . | fromJson).kind -}}
{{- if eq $kind "CronJob" -}}CronJobs{{- else -}}a {{ $kind }}{{- end -}}
{{- end -}}

{{/*
The commands that create the Secrets, one per line. They read the values from files, so that no value gets into the
history of a shell.
*/}}
{{- define "etcdha.prepare" -}}
{{- $needs := include "etcdha.needs" . | fromJson -}}
{{- $name := include "etcdha.name" . -}}
{{- $create := printf "kubectl -n %s create secret generic" .Release.Namespace -}}
{{- with $needs.variables -}}
{{ $create }} {{ $name }}-env --from-env-file={{ $name }}.env  # lines NAME=VALUE: {{ join ", " . }}{{ "\n" }}
{{- end -}}
{{- range $secret, $keys := $needs.secrets -}}
{{ $create }} {{ $secret }}{{ range $keys }} --from-file=secrets/{{ $secret }}/{{ . }}{{ end }}{{ "\n" }}
{{- end -}}
{{- end -}}
