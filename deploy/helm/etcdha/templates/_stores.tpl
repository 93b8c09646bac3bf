{{/* How a pod reaches its stores: through a directory of the node, a volume, or the network. */}}

{{/* Of (list url name): a parameter in the URL of a store, or nothing. urlParse decodes only paths, so the value is parsed as a path. */}}
{{- define "etcdha.parameter" -}}
{{- with regexFind (printf "[?&]%s=[^&]+" (index . 1)) (index . 0) -}}
{{- $raw := (splitn "=" 2 .)._1 | replace "+" "%20" | replace "?" "%3F" | replace "#" "%23" -}}
{{- (urlParse (printf "s3://bucket/%s" $raw)).path | trimPrefix "/" -}}
{{- end -}}
{{- end -}}

{{/*
Of (list values config spool unknown): the stores that the clusters use, as JSON. unknown is the text that stands for a variable.
  writable   directories of the node
  volumes    the directory of each store in storeVolumes, by store
  services   the host of each store behind a Service, by store
  ambiguous  the same for hosts that can be a Service or an outside server, such as minio.storage
  outside    the stores that need DNS, and are not known to be behind a Service
*/}}
{{- define "etcdha.stores" -}}
{{- $values := index . 0 -}}{{- $config := index . 1 -}}{{- $spool := index . 2 -}}{{- $unknown := index . 3 -}}
{{- $names := list -}}
{{- range $config.clusters -}}{{- range .stores -}}{{- $names = append $names (toString .) -}}{{- end -}}{{- end -}}
{{- $writable := list -}}{{- $volumes := dict -}}{{- $services := dict -}}{{- $ambiguous := dict -}}{{- $outside := list -}}
{{- range $store := uniq $names -}}
{{- $url := (get $config.stores $store).url | trimPrefix "file://" -}}
{{- $host := include "etcdha.hostOf" (include "etcdha.parameter" (list $url "endpoint")) -}}
{{- if not (or (contains "://" $url) (contains $unknown $url)) -}}
{{- $directory := include "etcdha.path" $url -}}
{{- if not (isAbs $url) -}}
{{- include "etcdha.checkDirectory" (list (printf "store %s: the relative path %q" $store $url) $directory $spool
      "in a pod, relative paths start at /etc/etcdha; give an absolute path such as /var/backups/etcd, or use S3") -}}
{{- end -}}
{{- include "etcdha.checkDirectory" (list (printf "store %s: %s" $store $directory) $directory $spool
      "use a separate directory of the node, neither inside nor around a directory of the pod, or use S3") -}}
{{- if hasKey ($values.storeVolumes | default dict) $store -}}
{{- $_ := set $volumes $store $directory -}}
{{- else -}}
{{- $writable = append $writable $directory -}}
{{- end -}}
{{- else if eq (include "etcdha.resolver" $host) "cluster" -}}
{{- $_ := set $services $store $host -}}
{{- else if eq (include "etcdha.resolver" $host) "node" -}}
{{- $outside = append $outside $store -}}
{{- if regexMatch "^[-a-z0-9]+([.][-a-z0-9]+([.]svc[.].*)?)?$" $host -}}{{- $_ := set $ambiguous $store $host -}}{{- end -}}
{{- end -}}
{{- end -}}
{{- dict "writable" ($writable | uniq | sortAlpha) "volumes" $volumes "services" $services "ambiguous" $ambiguous "outside" $outside | toJson -}}
{{- end -}}

{{/* Refuses an entry of storeVolumes that no pod could mount. After a mistyped name, backups would go to the disk of a node. */}}
{{- define "etcdha.checkVolumes" -}}
{{- range $store, $_ := .Values.storeVolumes -}}
{{- $needs := include "etcdha.needs" $ | fromJson -}}
{{- $directory := get $needs.stores.volumes $store -}}
{{- if not $directory -}}
{{- fail (printf "storeVolumes.%s: no cluster uses a directory store with this name; name a store whose url is a directory" $store) -}}
{{- else if include "etcdha.inside" (list $directory $needs.readable) -}}
{{- fail (printf "store %s: %s is in a read-only mount of the node; use a directory such as /var/backups/etcd" $store $directory) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
Of the effective configuration: refuses a bucket that would refuse every backup of the pods. Helm cannot call daemon.PlainBuckets,
as the commands do, so TestChartRefusesTheSameBuckets_long compares the two.
*/}}
{{- define "etcdha.checkPlain" -}}
{{- range $cluster := .clusters -}}
{{- $saves := or .jobs.snapshot .local (include "etcdha.captures" . | atoi) -}}
{{- if and $saves (not (or (.encryption).recipients (.encryption).recipientsFiles)) -}}
{{- range .stores -}}
{{- if contains "://" (dig (toString .) "url" "" $.stores | trimPrefix "file://") -}}
{{- fail (printf "cluster %v: store %v: refusing to store every Secret of the cluster unencrypted in a bucket; %s" $cluster.name .
      (print "put a public key into encryption.recipients, or none for plain text. To create a key, run this line, and keep the file "
             "etcdha-key outside the cluster: ssh-keygen -q -t ed25519 -N '' -f etcdha-key && cat etcdha-key.pub")) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
