{{/* What a pod mounts for the files of the node that backups keep. */}}

{{/* The key files of a cluster, with one entry per line. */}}
{{- define "etcdha.keptEntries" -}}{{ .files | default list | join "\n" }}{{- end -}}

{{/* The word of the installer among the files of a cluster, or nothing. kubeadm is not in the table of installers. */}}
{{- define "etcdha.installer" -}}
{{- $found := "" -}}
{{- range include "etcdha.keptEntries" . | splitList "\n" | compact -}}
{{- if hasKey (include "etcdha.tables" . | fromJson).installers . -}}{{- $found = . -}}{{- end -}}
{{- end -}}
{{- $found -}}
{{- end -}}

{{/*
Of (list $ clusters spool), as JSON: "named" has the entries of files that are paths. The words need the "directories", the
"optional" directories, which a node may lack, and the files in "alone".
*/}}
{{- define "etcdha.kept" -}}
{{- $root := index . 0 -}}{{- $spool := index . 2 -}}
{{- $installers := (include "etcdha.tables" . | fromJson).installers -}}
{{- $named := list -}}{{- $directories := list -}}{{- $optional := list -}}{{- $alone := list -}}
{{- range $cluster := index . 1 -}}
{{- range include "etcdha.keptEntries" . | splitList "\n" | compact -}}
{{- if eq . "kubeadm" -}}
{{- $directories = append $directories "/etc/kubernetes" -}}
{{- else if hasKey $installers . -}}
{{- /* The CA of etcd shows where the keys are if the installer has another --data-dir. */ -}}
{{- $row := get $installers . -}}{{- $ca := dig "tls" "caFile" "" $cluster -}}
{{- $isBelow := and (isAbs $ca) (hasSuffix (printf "/%s%s" (base $row.keys) $row.ca) $ca) -}}
{{- $directories = append $directories (ternary (trimSuffix $row.ca $ca) $row.keys $isBelow) -}}
{{- range $row.settings -}}{{- $optional = append $optional . -}}{{- end -}}
{{- /* The unit can name a key. Only keptFiles has its name, and a pod does not start if a file to mount is missing. */ -}}
{{- $hasUnit := regexMatch "(?m)[.]service$" (join "\n" $root.Values.keptFiles) -}}
{{- if and $row.settings (not $hasUnit) -}}{{- $optional = append $optional "/etc/systemd/system" -}}{{- end -}}
{{- else -}}
{{- $named = append $named . -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if $directories -}}
{{- range $root.Values.keptFiles -}}
{{- /* A replaced file appears only in a mount of its directory. But these directories have much else. */ -}}
{{- $ofSystem := "/[^/]*|/etc/(default|sysconfig|ssh|(ssl|pki/tls)(/certs|/private)?)|/usr/local|/var/lib|.*/systemd/system" -}}
{{- $isAlone := regexMatch (printf "^(%s|(/root|/home/[^/]+)(/[.][^/]+)?)$" $ofSystem) (dir .) -}}
{{- include "etcdha.checkDirectory" (list (printf "keptFiles: %s" .) (ternary . (dir .) $isAlone) $spool "move it into a directory of its own") -}}
{{- if $isAlone -}}{{- $alone = append $alone (clean .) -}}
{{- else if not (has (dir .) $directories) -}}{{- $optional = append $optional (dir .) -}}{{- end -}}
{{- end -}}
{{- end -}}
{{- dict "named" $named "directories" $directories "optional" $optional "alone" $alone | toJson -}}
{{- end -}}
