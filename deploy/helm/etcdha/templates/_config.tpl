{{/* The configuration, and the clusters with their defaults filled in as cronjobs/config does it. */}}

{{/* The text of config.yaml. */}}
{{- define "etcdha.text" -}}
{{- if kindIs "string" .Values.config -}}{{ .Values.config }}{{- else -}}{{ toYaml .Values.config }}{{ "\n" }}{{- end -}}
{{- end -}}

{{/* The same as JSON. It is checked once. The commands have no .Files: they have read the configuration before. */}}
{{- define "etcdha.config" -}}
{{- $config := .Values.config -}}
{{- if kindIs "string" $config -}}
{{- if regexMatch "^[^\n:]+$" $config -}}
{{- fail (printf "config is the text %q, and not the content of a file; use --set-file config=%s" $config $config) -}}
{{- end -}}
{{- $config = fromYaml $config -}}
{{- with $config.Error -}}{{- fail (printf "config: %s" .) -}}{{- end -}}
{{- end -}}
{{- if and $config .Files (not .validated) -}}
{{- include "etcdha.validate" (list "config" $config (.Files.Get "files/config.schema.json" | fromJson)) -}}
{{- $_ := set . "validated" true -}}
{{- end -}}
{{- if not $config.clusters -}}{{- fail "config: no clusters; give a file by --set-file config=etcdha.yaml, or a map" -}}{{- end -}}
{{- toJson $config -}}
{{- end -}}

{{/*
A section of (list defaults own), merged key by key, as JSON. Empty and false values override defaults, too. A secret and its
file, such as password and passwordFile, override each other.
*/}}
{{- define "etcdha.section" -}}
{{- $section := dict -}}
{{- range . -}}
{{- range $key, $_ := . -}}{{- $section = omit $section (trimSuffix "File" $key) (printf "%sFile" $key) -}}{{- end -}}
{{- range $key, $value := . -}}{{- $_ := set $section $key $value -}}{{- end -}}
{{- end -}}
{{- toJson $section -}}
{{- end -}}

{{/* The scheduled jobs of (list defaults own) and their time zone, as JSON. */}}
{{- define "etcdha.jobs" -}}
{{- $defaults := index . 0 -}}{{- $own := index . 1 -}}
{{- $jobs := dict -}}
{{- range $name := concat (keys $defaults) (keys $own) | uniq -}}
{{- if eq $name "timeZone" -}}
{{- $_ := set $jobs $name (hasKey $own $name | ternary $own.timeZone $defaults.timeZone) -}}
{{- else -}}
{{- $job := include "etcdha.section" (list (get $defaults $name | default dict) (get $own $name | default dict)) | fromJson -}}
{{- /* Helm reads off as the boolean false. */ -}}
{{- if not (has (toString $job.schedule) (list "off" "false" "")) -}}{{- $_ := set $jobs $name $job -}}{{- end -}}
{{- end -}}
{{- end -}}
{{- toJson $jobs -}}
{{- end -}}

{{/*
The cluster of (list defaults cluster) with its defaults filled in, as JSON. A section overrides that of the defaults key by
key, except zones, whose keys are names of members. The added key installer is also for jobs that do not read the key files.
The added key implied has the presets that were added to files.
*/}}
{{- define "etcdha.cluster" -}}
{{- /* Other templates read these sections, so every cluster has them. */ -}}
{{- $defaults := merge (dict) (index . 0) (dict "audit" (dict) "jobs" (dict) "rehearsal" (dict)) -}}
{{- $own := index . 1 -}}
{{- $cluster := include "etcdha.section" (list $defaults $own) | fromJson -}}
{{- range $key, $below := omit $defaults "zones" -}}
{{- if kindIs "map" $below -}}
{{- $above := get $own $key | default dict -}}
{{- $_ := set $cluster $key (include (eq $key "jobs" | ternary "etcdha.jobs" "etcdha.section") (list $below $above) | fromJson) -}}
{{- end -}}
{{- end -}}
{{- $_ := set $cluster "implied" (include "etcdha.impliedPresets" $cluster | splitList " " | compact) -}}
{{- with $cluster.implied -}}
{{- $_ := set $cluster "files" (concat (include "etcdha.keptEntries" $cluster | splitList "\n" | compact) .) -}}
{{- end -}}
{{- set $cluster "installer" (include "etcdha.installer" $cluster) | toJson -}}
{{- end -}}

{{/* The configuration with the defaults filled into the clusters, as JSON. */}}
{{- define "etcdha.effective" -}}
{{- $config := include "etcdha.config" . | fromJson -}}
{{- $clusters := list -}}
{{- range $i, $_ := $config.clusters -}}
{{- if not (or .endpoints .foreign) -}}{{- fail (printf "config.clusters[%d].endpoints: missing" $i) -}}{{- end -}}
{{- $clusters = append $clusters (include "etcdha.cluster" (list ($config.defaults | default dict) .) | fromJson) -}}
{{- end -}}
{{- set (omit $config "defaults") "clusters" $clusters | toJson -}}
{{- end -}}

{{/*
Of (list effective cluster job): the part of the configuration that a single run of the job reads, as JSON. See Run in cronjobs/config.
*/}}
{{- define "etcdha.forRun" -}}
{{- $config := index . 0 -}}{{- $cluster := deepCopy (index . 1) -}}{{- $job := index . 2 -}}
{{- range $job.unused -}}
{{- $path := splitList "." . -}}
{{- $_ := unset (eq (len $path) 1 | ternary $cluster (get $cluster (first $path) | default dict)) (last $path) -}}
{{- end -}}
{{- range $name, $other := omit $cluster.jobs $job.name "timeZone" -}}{{- $_ := set $cluster.jobs $name (omit $other "pingUrl" "pingUrlFile") -}}{{- end -}}
{{- if has "dataDir" $job.unused -}}{{- $_ := set $cluster "snapshotFrom" "stream" -}}{{- end -}}
{{- $stores := dict -}}
{{- range compact (append ($cluster.stores | default list) (dig "foreign" "store" "" $cluster)) -}}{{- $_ := set $stores (toString .) (get $config.stores (toString .)) -}}{{- end -}}
{{- merge (dict "clusters" (list $cluster) "stores" $stores) (omit $config "clusters" "stores" "server") | toJson -}}
{{- end -}}

{{/*
Of (list path value): refuses secrets in plain text, because the configuration becomes a ConfigMap.
*/}}
{{- define "etcdha.checkLiterals" -}}
{{- $path := index . 0 -}}{{- $value := index . 1 -}}
{{- if kindIs "map" $value -}}
{{- range $key, $below := omit $value "zones" -}}{{- include "etcdha.checkLiterals" (list (printf "%s.%s" $path $key) $below) -}}{{- end -}}
{{- else if kindIs "slice" $value -}}
{{- range $value -}}{{- include "etcdha.checkLiterals" (list $path .) -}}{{- end -}}
{{- else if and $value (not (contains "${" (toString $value))) (regexMatch (include "etcdha.secretKeys" .) $path) -}}
{{- fail (printf "%s is a secret in plain text, and the configuration becomes a ConfigMap; use a variable, ${NAME}, or a file path: secrets/NAME/KEY refers to key KEY in Secret NAME"
      (trimPrefix "." $path)) -}}
{{- end -}}
{{- end -}}

{{/* The number of stores into which a cluster captures its changes. A variable counts as true. */}}
{{- define "etcdha.captures" -}}
{{- if kindIs "slice" .capture -}}{{ len .capture }}
{{- else if and .capture (ne (toString .capture) "false") -}}{{ len (.stores | default list) }}
{{- else -}}0{{- end -}}
{{- end -}}

{{/* Of (list value default): a number of the configuration, or the default if it is missing or a variable. */}}
{{- define "etcdha.number" -}}
{{- if regexMatch "^[0-9]+$" (toString (index . 0)) -}}{{ index . 0 }}{{- else -}}{{ index . 1 }}{{- end -}}
{{- end -}}
