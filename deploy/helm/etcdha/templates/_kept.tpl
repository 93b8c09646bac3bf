{{/* What a pod mounts for the files of the node that backups keep. */}}

{{/* The key files of a cluster, with one entry per line. */}}
{{- define "etcdha.keptEntries" -}}{{ .files | default list | join "\n" }}{{- end -}}

{{/* "true" if the backups of a cluster are encrypted. */}}
{{- define "etcdha.hasRecipients" -}}
{{- if kindIs "map" .encryption -}}
{{- if or .encryption.recipientsFiles (not (has (join "" .encryption.recipients) (list "" "none"))) -}}true{{- end -}}
{{- end -}}
{{- end -}}

{{/* The presets of the installer that keeps the CA of a cluster's etcd at its path, with spaces between them. */}}
{{- define "etcdha.presetsOfCA" -}}
{{- $ca := dig "tls" "caFile" "" . | toString -}}
{{- $found := regexMatch "^/etc/kubernetes/(pki|ssl)/" $ca | ternary "kubeadm" "" -}}
{{- range $word, $row := (include "etcdha.tables" . | fromJson).installers -}}
{{- if eq $ca (print $row.keys $row.ca) -}}{{- $found = $row.runsEtcd | ternary $word (print $word " kubeadm") -}}{{- end -}}
{{- end -}}
{{- $found -}}
{{- end -}}

{{/*
The presets whose files a pod mounts although the cluster does not name them, with spaces between them. Whether they get into a
backup is decided on the node: see Contents in cronjobs/backup.
*/}}
{{- define "etcdha.impliedPresets" -}}
{{- $named := include "etcdha.keptEntries" . | splitList "\n" -}}
{{- if and (include "etcdha.hasRecipients" .) (hasKey .jobs "snapshot") (not (has "none" $named)) -}}
{{- range include "etcdha.presetsOfCA" . | splitList " " -}}{{- if not (has . $named) }} {{ . }}{{- end -}}{{- end -}}
{{- end -}}
{{- end -}}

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

The commands pass the files of each preset that they have found on their own host, as FoundFiles. Other nodes may lack these,
so only their directories are mounted. "unmounted" has those for which that is not possible.
*/}}
{{- define "etcdha.kept" -}}
{{- $root := index . 0 -}}{{- $spool := index . 2 -}}
{{- $installers := (include "etcdha.tables" . | fromJson).installers -}}
{{- $named := list -}}{{- $directories := list -}}{{- $optional := list -}}{{- $alone := list -}}{{- $found := list -}}
{{- range $cluster := index . 1 -}}
{{- range include "etcdha.keptEntries" . | splitList "\n" | compact -}}
{{- $found = concat $found (get ($root.Release.FoundFiles | default dict) . | default list) -}}
{{- if eq . "none" -}}
{{- else if eq . "kubeadm" -}}
{{- $directories = append $directories "/etc/kubernetes" -}}
{{- else if hasKey $installers . -}}
{{- /* The CA of etcd shows where the keys are if the installer has another --data-dir. */ -}}
{{- $row := get $installers . -}}{{- $ca := dig "tls" "caFile" "" $cluster -}}
{{- $isBelow := and (isAbs $ca) (hasSuffix (printf "/%s%s" (base $row.keys) $row.ca) $ca) -}}
{{- $directories = append $directories (ternary (trimSuffix $row.ca $ca) $row.keys $isBelow) -}}
{{- /* The data shows to which cluster the keys belong. */ -}}
{{- if and $row.data (has . $cluster.implied) -}}{{- $optional = append $optional $row.data -}}{{- end -}}
{{- range $row.settings -}}{{- $optional = append $optional . -}}{{- end -}}
{{- /* The unit can name a key. Only keptFiles has its name, and a pod does not start if a file to mount is missing. */ -}}
{{- $hasUnit := regexMatch "(?m)[.]service$" (join "\n" $root.Values.keptFiles) -}}
{{- if and $row.settings (not $hasUnit) -}}{{- $optional = append $optional "/etc/systemd/system" -}}{{- end -}}
{{- else -}}
{{- $named = append $named . -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- /* A replaced file appears only in a mount of its directory. But these directories have much else. */ -}}
{{- $ofSystem := "/[^/]*|/etc/(default|sysconfig|ssh|(ssl|pki/tls)(/certs|/private)?)|/usr/local|/var/lib|.*/systemd/system" -}}
{{- $crowded := printf "^(%s|(/root|/home/[^/]+)(/[.][^/]+)?)$" $ofSystem -}}
{{- $unmounted := list -}}
{{- range $found -}}
{{- $own := list "/etc/etcdha" $spool "/proc" "/dev" "/sys" -}}
{{- $overlaps := or (include "etcdha.inside" (list (dir .) $own)) (include "etcdha.inside" (list $spool (list (dir .)))) -}}
{{- if include "etcdha.inside" (list (dir .) $directories) -}}
{{- else if or $overlaps (regexMatch $crowded (dir .)) -}}{{- $unmounted = append $unmounted . -}}
{{- else -}}{{- $optional = append $optional (dir .) -}}{{- end -}}
{{- end -}}
{{- if $directories -}}
{{- range $root.Values.keptFiles -}}
{{- $isAlone := regexMatch $crowded (dir .) -}}
{{- include "etcdha.checkDirectory" (list (printf "keptFiles: %s" .) (ternary . (dir .) $isAlone) $spool "move it into a directory of its own") -}}
{{- if $isAlone -}}{{- $alone = append $alone (clean .) -}}
{{- else if not (has (dir .) $directories) -}}{{- $optional = append $optional (dir .) -}}{{- end -}}
{{- end -}}
{{- end -}}
{{- dict "named" $named "directories" $directories "optional" $optional "alone" $alone "unmounted" $unmounted | toJson -}}
{{- end -}}
