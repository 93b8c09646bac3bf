{{/* The user of the pods. */}}

{{/* "true" if the cluster is OpenShift. */}}
{{- define "etcdha.openShift" -}}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" -}}true{{- end -}}
{{- end -}}

{{/* Of (list $ needs): the securityContext of a pod, as JSON. podSecurityContext replaces its fields, and null removes a field. */}}
{{- define "etcdha.podSecurityContext" -}}
{{- $root := index . 0 -}}{{- $needs := index . 1 -}}
{{- $context := dict "seccompProfile" (dict "type" "RuntimeDefault") -}}

{{- if not $needs.asRoot -}}
{{- $_ := set $context "runAsNonRoot" true -}}
{{- /* OpenShift gives each namespace its own ids, and refuses all others. */ -}}
{{- if not (include "etcdha.openShift" $root) -}}
{{- $context = merge $context (dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532) -}}
{{- end -}}
{{- /* Otherwise kubelet would make every backup writable for the group at each start. */ -}}
{{- if $needs.stores.volumes -}}{{- $_ := set $context "fsGroupChangePolicy" "OnRootMismatch" -}}{{- end -}}
{{- else if $root.Values.seLinuxType -}}
{{- /* SELinux denies the files of the node to ordinary containers. */ -}}
{{- $_ := set $context "seLinuxOptions" (dict "type" $root.Values.seLinuxType) -}}
{{- end -}}

{{- range $field, $value := $root.Values.podSecurityContext -}}
{{- if kindIs "invalid" $value -}}{{- $_ := unset $context $field -}}{{- else -}}{{- $_ := set $context $field $value -}}{{- end -}}
{{- end -}}

{{- /* Only root can read the keys of etcd, and a backup directory of the node belongs to root. */ -}}
{{- if $needs.asRoot -}}
{{- $context = omit $context "runAsNonRoot" "fsGroup" -}}
{{- $_ := set $context "runAsUser" 0 -}}{{- $_ := set $context "runAsGroup" 0 -}}
{{- end -}}
{{- toJson $context -}}
{{- end -}}

{{/* Of (list needs securityContext): the mode of the files of Secrets. They belong to root, and to the fsGroup if there is one. */}}
{{- define "etcdha.secretMode" -}}
{{- if (index . 0).asRoot -}}0400{{- else if hasKey (index . 1) "fsGroup" -}}0440{{- else -}}0444{{- end -}}
{{- end -}}
