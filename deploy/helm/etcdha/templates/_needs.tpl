{{/* Everything that a pod has to provide for a configuration. */}}

{{/* All files in a part of the configuration, one per line: the values of keys that end in File or Files. */}}
{{- define "etcdha.files" -}}
{{- if kindIs "map" . -}}
{{- range $key, $value := omit . "headers" "zones" -}}
{{- if and (hasSuffix "File" $key) (kindIs "string" $value) -}}
{{- $value }}{{ "\n" -}}
{{- else if and (hasSuffix "Files" $key) (kindIs "slice" $value) -}}
{{- range $value -}}{{- . }}{{ "\n" -}}{{- end -}}
{{- else -}}
{{- include "etcdha.files" $value -}}
{{- end -}}
{{- end -}}
{{- else if kindIs "slice" . -}}
{{- range . -}}{{- include "etcdha.files" . -}}{{- end -}}
{{- end -}}
{{- end -}}

{{/* The path of a file in the pod. */}}
{{- define "etcdha.path" -}}
{{- if isAbs . -}}{{ clean . }}{{- else -}}{{ clean (printf "/etc/etcdha/%s" .) }}{{- end -}}
{{- end -}}

{{/* The key of the Secret that provides a file, as {"name": ..., "key": ...}, or {}. */}}
{{- define "etcdha.secretKey" -}}
{{- $key := dict -}}
{{- $file := include "etcdha.path" . -}}
{{- if and (regexMatch "^/etc/etcdha/secrets/[a-z0-9][-.a-z0-9]*/[-._a-zA-Z0-9]+$" $file) (not (hasPrefix ".." (base $file))) -}}
{{- $key = dict "name" (base (dir $file)) "key" (base $file) -}}
{{- end -}}
{{- toJson $key -}}
{{- end -}}

{{/* Of (list directory others): "true" if the directory is one of the others, or inside one. */}}
{{- define "etcdha.inside" -}}
{{- $directory := printf "%s/" (index . 0 | trimSuffix "/") -}}
{{- $inside := false -}}
{{- range index . 1 -}}{{- if hasPrefix (printf "%s/" (trimSuffix "/" .)) $directory -}}{{- $inside = true -}}{{- end -}}{{- end -}}
{{- if $inside -}}true{{- end -}}
{{- end -}}

{{/* Of (list subject directory spool fix): refuses a directory of the node that overlaps with a directory of the pod. */}}
{{- define "etcdha.checkDirectory" -}}
{{- $directory := index . 1 -}}
{{- range $own := list "/etc/etcdha" (index . 2) "/proc" "/dev" "/sys" -}}
{{- if or (include "etcdha.inside" (list $directory (list $own))) (include "etcdha.inside" (list $own (list $directory))) -}}
{{- fail (printf "%s cannot be mounted, because the pod has its own %s; %s" (index $ 0) $own (index $ 3)) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
Of (list config hostNetwork): the address of the daemon's server for kubelet and Prometheus, as JSON. Port 0 means that
they cannot reach it, and an empty host means the address of the pod. A public server can be reached by other hosts.
*/}}
{{- define "etcdha.server" -}}
{{- $hostNetwork := index . 1 -}}
{{- $listen := ((index . 0).server | default dict).listen | default "" -}}
{{- $example := "for example 127.0.0.1:2391, or :2391 with a tokenFile" -}}
{{- $host := regexReplaceAll ":[^:]*$" $listen "" | trimPrefix "[" | trimSuffix "]" -}}
{{- $port := regexFind "[0-9]+$" $listen | int -}}
{{- $loopback := regexMatch (printf "^%s$" (include "etcdha.loopback" .)) $host -}}
{{- if hasPrefix "unix:" $listen -}}
{{- fail (printf "server.listen %q: a socket in a pod cannot be reached; %s" $listen $example) -}}
{{- else if and $listen (not $port) -}}
{{- fail (printf "server.listen %q is not HOST:PORT; %s" $listen $example) -}}
{{- else if and $loopback (not $hostNetwork) -}}
{{- $port = 0 -}}{{- /* kubelet cannot reach the loopback of a pod */ -}}
{{- else if regexMatch "^[0:.]*$" $host -}}
{{- $host = "" -}}
{{- else if not $hostNetwork -}}
{{- fail (printf "server.listen %q is the address of one host, and a pod has its own address; %s" $listen $example) -}}
{{- end -}}
{{- dict "host" $host "port" $port "public" (and (gt $port 0) (not $loopback)) | toJson -}}
{{- end -}}

{{/* A regular expression for hosts that are loopback addresses. */}}
{{- define "etcdha.loopback" -}}(localhost|127[.][0-9.]+|[0:]*:0*1){{- end -}}

{{/* What the pods need, as JSON. */}}
{{- define "etcdha.needs" -}}
{{- $config := include "etcdha.effective" . | fromJson -}}
{{- if eq .Values.kind "CronJob" -}}{{- $_ := unset $config "server" -}}{{- end -}}
{{- include "etcdha.needsOf" (dict "root" . "text" (toJson $config)) -}}
{{- end -}}

{{/*
Of (dict "root" $ "text" JSON "single" bool): what a pod needs for a configuration. The pod of a single run needs no renewed
certificate. It mounts files and not their directories, which can have the keys of CAs.
*/}}
{{- define "etcdha.needsOf" -}}
{{- $text := .text -}}{{- $values := .root.Values -}}{{- $single := .single -}}
{{- $variables := list -}}
{{- range regexFindAll "[$][$]|[$][{][A-Za-z_][A-Za-z0-9_]*[}]" $text -1 -}}
{{- if ne . "$$" -}}{{- $variables = append $variables (trimSuffix "}" (trimPrefix "${" .)) -}}{{- end -}}
{{- end -}}
{{- range $values.extraEnv -}}{{- $variables = without $variables .name -}}{{- end -}}
{{- /* From here on, a variable has an unknown value, and $$ is $. */ -}}
{{- $unknown := "(not known here)" -}}
{{- $config := regexReplaceAll "[$][{][A-Za-z_][A-Za-z0-9_]*[}]" ($text | replace "$$" "\x01") $unknown | replace "\x01" "$" | fromJson -}}

{{- $spool := include "etcdha.path" ($config.spoolDir | default "/tmp") -}}
{{- if contains $unknown $spool -}}
{{- fail "spoolDir is a variable, so its volume cannot be mounted; write the directory itself, or remove the key" -}}
{{- end -}}

{{- /* Clusters: members on the node, and stores. */ -}}
{{- $hostNetwork := false -}}{{- $local := false -}}
{{- range $cluster := $config.clusters -}}
{{- if .local -}}{{- $local = true -}}{{- end -}}
{{- range append (.endpoints | default list) (.local | default "") -}}
{{- if regexMatch (printf "^[a-z]+://\\[?%s\\]?:" (include "etcdha.loopback" .)) . -}}{{- $hostNetwork = true -}}{{- end -}}
{{- end -}}
{{- end -}}
{{- $stores := include "etcdha.stores" (list $values $config $spool $unknown) | fromJson -}}
{{- $writable := $stores.writable -}}
{{- /* A pod has one resolver. What must work without cluster DNS takes precedence over a store behind a Service. */ -}}
{{- $nodeDNSFor := include "etcdha.nodeDNSFor" (list $config $stores) -}}
{{- $clusterDNS := and (not (empty $stores.services)) (empty $nodeDNSFor) -}}

{{- /* Files: keys of Secrets, and files of the node unless another mount has them. In $files, true mounts the file, and false its directory. */ -}}
{{- $files := dict -}}
{{- range include "etcdha.files" $config | splitList "\n" -}}{{- $_ := set $files . $single -}}{{- end -}}
{{- range $config.stores -}}{{- $_ := set $files (include "etcdha.parameter" (list .url "ca-file")) $single -}}{{- end -}}
{{- $kept := include "etcdha.kept" (list .root $config.clusters $spool) | fromJson -}}
{{- $secrets := dict -}}{{- $directories := concat $kept.directories $kept.optional -}}{{- $alone := $kept.alone -}}
{{- range $kept.named -}}{{- $_ := set $files . false -}}{{- end -}}
{{- range $config.clusters -}}
{{- /* A kubeconfig can name files beside it. */ -}}
{{- $_ := set $files (.audit.kubeconfigFile | default "") false -}}
{{- /* etcd creates its socket again at each start, and only a mount of the directory shows the new one. */ -}}
{{- range append (.endpoints | default list) (.local | default "") -}}
{{- if regexMatch "^unixs?:///" . -}}{{- $_ := set $files (regexReplaceAll "^unixs?://" . "") false -}}{{- end -}}
{{- end -}}
{{- end -}}
{{- range $file, $isAlone := $files -}}
{{- if and $file (not (contains $unknown $file)) -}}
{{- $file = include "etcdha.path" $file -}}
{{- with include "etcdha.secretKey" $file | fromJson -}}
{{- $_ := set $secrets .name (append (get $secrets .name | default list) .key | uniq | sortAlpha) -}}
{{- else -}}
{{- include "etcdha.checkDirectory" (list (printf "%s: its directory %s" $file (dir $file)) (dir $file) $spool
      "put files of Secrets at secrets/NAME/KEY beside the configuration, and files of the node into a directory of their own") -}}
{{- if $isAlone -}}{{- $alone = append $alone $file -}}{{- else -}}{{- $directories = append $directories (dir $file) -}}{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- /* The data directory of the member on the node, to copy its db. A pod that uses nothing else of the node does without. */ -}}
{{- $data := list -}}{{- $tables := include "etcdha.tables" . | fromJson -}}
{{- range $cluster := $config.clusters -}}
{{- $usual := dig .installer "runsEtcd" false $tables.installers | ternary "" $tables.defaults.dataDir -}}
{{- if and .local (or .dataDir $usual) (ne (.snapshotFrom | default "auto") "stream") (or .dataDir $directories $alone $writable) -}}
{{- $directory := include "etcdha.path" (.dataDir | default $usual) -}}
{{- include "etcdha.checkDirectory" (list (printf "dataDir: %s" $directory) $directory $spool "set snapshotFrom: stream") -}}
{{- $data = append $data $directory -}}
{{- end -}}
{{- end -}}
{{- $directories = concat $directories $data $alone -}}
{{- $readable := list -}}
{{- range $directories | uniq | sortAlpha -}}
{{- if not (include "etcdha.inside" (list . (concat $readable $writable (values $stores.volumes)))) -}}{{- $readable = append $readable . -}}{{- end -}}
{{- end -}}

{{- /* Installers other than kubeadm give keys to users such as etcd and kube-apiserver. */ -}}
{{- $otherOwners := false -}}
{{- range $config.clusters -}}{{- if and .installer $readable -}}{{- $otherOwners = true -}}{{- end -}}{{- end -}}

{{- /* k3s and RKE2, which share the name of the CA, label the nodes that run etcd. */ -}}
{{- $etcdNodes := false -}}
{{- range $config.clusters -}}
{{- if hasSuffix $tables.installers.k3s.ca (toString (.tls | default dict).caFile) -}}{{- $etcdNodes = true -}}{{- end -}}
{{- end -}}

{{- /* The job audit reads the Kubernetes in which the pod runs, unless the cluster has a kubeconfig. */ -}}
{{- $api := false -}}
{{- range $config.clusters -}}
{{- if and (hasKey .jobs "audit") (not .audit.kubeconfigFile) -}}{{- $api = true -}}{{- end -}}
{{- end -}}

{{- $asRoot := gt (len (concat $readable $writable)) 0 -}}
{{- $onHost := or $hostNetwork $asRoot -}}
{{- $kind := $values.kind | default (ternary "DaemonSet" "Deployment" (or $onHost $local)) -}}
{{- if and (eq $kind "Deployment") $onHost -}}
{{- fail (printf "a Deployment cannot use %s of the node; use a DaemonSet, or put files at secrets/NAME/KEY beside the configuration: key KEY of the Secret NAME"
      (append (concat $readable $writable) "127.0.0.1" | first)) -}}
{{- end -}}
{{- /* CronJobs do not listen. */ -}}
{{- $server := dict -}}
{{- if ne $kind "CronJob" -}}{{- $server = include "etcdha.server" (list $config $hostNetwork) | fromJson -}}{{- end -}}
{{- dict "kind" $kind "spool" $spool "variables" ($variables | uniq | sortAlpha) "secrets" $secrets "readable" $readable "writable" $writable "data" $data "files" $alone
      "stores" $stores "clusterDNS" $clusterDNS "nodeDNSFor" $nodeDNSFor "asRoot" $asRoot
      "optional" $kept.optional "unmounted" $kept.unmounted
      "otherOwners" $otherOwners "etcdNodes" $etcdNodes "hostNetwork" $hostNetwork "onHost" $onHost "api" $api "server" $server | toJson -}}
{{- end -}}
