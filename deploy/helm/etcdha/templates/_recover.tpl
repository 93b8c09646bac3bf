{{/* How to restore after etcd is lost, and with it the ConfigMap and the Secrets that say where the backups are. */}}

{{/*
A value of the configuration as one word of a shell. ${NAME} stays a variable, and $$ is $. Characters that could end a comment
are written as bytes.
*/}}
{{- define "etcdha.shellWord" -}}
{{- if regexMatch "^[-A-Za-z0-9_./:=@,+]+$" . -}}{{ . }}
{{- else -}}
'{{- range regexFindAll "(?s)[$][$]|[$][{][A-Za-z_][A-Za-z0-9_]*[}]|." . -1 -}}
{{- if eq . "$$" -}}$
{{- else if hasPrefix "${" . -}}'"{{ trimSuffix "}" . }}:?}"'
{{- else if eq . "'" -}}'\''
{{- else if regexMatch "[ -~]|\\pL" . -}}{{ . }}
{{- else -}}'$'{{ regexReplaceAll ".." (printf "%x" .) "\\x${0}" }}''
{{- end -}}
{{- end -}}'
{{- end -}}
{{- end -}}

{{/* The command that restores each cluster, and what it needs. Each line is a comment of both YAML and the shell. */}}
{{- define "etcdha.recover" -}}
{{- $config := include "etcdha.effective" . | fromJson -}}
{{- $tables := include "etcdha.tables" . | fromJson -}}
{{- $commands := list -}}{{- $notes := list -}}
{{- range $cluster := $config.clusters -}}
{{- /* An etcd behind a Service runs in pods, and is restored with Jobs: see docs/statefulset.md. */ -}}
{{- $host := .endpoints | default (list "") | first | include "etcdha.hostOf" -}}
{{- if and .stores .endpoints (ne (include "etcdha.resolver" $host) "cluster") -}}
{{- $words := list "etcdha recover" -}}
{{- /* recover refuses an etcd that an installer runs. */ -}}
{{- $installer := .installer | default (include "etcdha.presetsOfCA" . | splitList " " | first) -}}
{{- if dig $installer "runsEtcd" false $tables.installers -}}
{{- $words = list "etcdha snapshot get now etcd-snapshot.db --kubernetes" -}}
{{- $notes = append $notes (printf "That is one step of the restore in %s." (get $tables.installers $installer).page) -}}
{{- end -}}

{{- $buckets := 0 -}}
{{- range $name := .stores -}}
{{- $url := (get $config.stores (toString $name)).url -}}
{{- $words = concat $words (list "--store" (include "etcdha.shellWord" $url)) -}}
{{- range regexFindAll "[$][{][A-Za-z_][A-Za-z0-9_]*[}]" (replace "$$" "" $url) -1 -}}
{{- $notes = append $notes (printf "First set %s as in the pods." (trimAll "${}" .)) -}}
{{- end -}}
{{- with get $tables.credentials (splitList "://" $url | first) -}}
{{- $buckets = add1 $buckets -}}
{{- $notes = append $notes (printf "First export the store's credentials: %s." .) -}}
{{- with ($.Values.credentials).secret -}}
{{- $notes = append $notes (printf "Also export any other variable of the Secret %s, such as the region." .) -}}
{{- end -}}
{{- end -}}
{{- if include "etcdha.parameter" (list $url "ca-file") -}}
{{- $notes = append $notes "The host needs the file in ca-file." -}}
{{- end -}}
{{- if hasKey ($.Values.storeVolumes | default dict) (toString $name) -}}
{{- $notes = append $notes (printf "First mount the volume of the backups at %s." (include "etcdha.shellWord" $url)) -}}
{{- end -}}
{{- end -}}
{{- if gt $buckets 1 -}}
{{- $notes = append $notes "If the buckets have different credentials, keep the configuration and its secrets, and pass --config instead." -}}
{{- end -}}

{{- $words = concat $words (list "--cluster" (include "etcdha.shellWord" (toString .name))) -}}
{{- $hasRecoveryKey := and (kindIs "map" .encryption) .encryption.recoveryRecipient -}}
{{- if $hasRecoveryKey -}}
{{- $words = append $words "--identity RECOVERY_KEY_FILE" -}}
{{- $notes = append $notes "RECOVERY_KEY_FILE is your saved copy of the recovery key's file." -}}
{{- else if include "etcdha.hasRecipients" . -}}
{{- $words = append $words "--identity PRIVATE_KEY_FILE" -}}
{{- $notes = append $notes "PRIVATE_KEY_FILE is a file with a private key that decrypts the backups." -}}
{{- end -}}
{{- $isSigned := and (kindIs "map" .encryption) .encryption.verifyKeyFiles -}}
{{- if and $isSigned $hasRecoveryKey -}}
{{- $words = append $words "--verify-key RECOVERY_KEY_FILE" -}}
{{- else if $isSigned -}}
{{- $words = append $words "--verify-key VERIFY_KEY_FILE" -}}
{{- $notes = append $notes "VERIFY_KEY_FILE is a file with the public key that verifies their signatures." -}}
{{- end -}}
{{- $commands = append $commands (join " " $words) -}}
{{- end -}}
{{- end -}}

{{- with $commands -}}
# Keep a copy of this outside the cluster. If etcd is lost, run as root on a control-plane node:{{ "\n" }}
{{- range . -}}#   {{ . }}{{ "\n" }}{{- end -}}
{{- range uniq $notes -}}{{ include "etcdha.comment" . }}{{- end -}}
{{- end -}}
{{- end -}}
