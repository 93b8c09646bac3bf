{{/*
The specification of a pod, of (dict "root" $ "needs" $needs "pinned" bool "args" list "memory" (dict "request" MiB "limit" MiB)),
and optionally "ports" and "probes" of the container, and "token" for a pod that uses the Kubernetes API.
*/}}
{{- define "etcdha.pod" -}}
{{- $needs := .needs -}}{{- $values := .root.Values -}}
{{- $name := include "etcdha.name" .root -}}
{{- $directories := concat $needs.readable $needs.writable -}}
{{- $volumes := keys $needs.stores.volumes | sortAlpha -}}
serviceAccountName: {{ toYaml $name }}
automountServiceAccountToken: {{ .token | default false }}
enableServiceLinks: false
{{- with .root.Values.priorityClassName }}
# Backups must run even when the cluster has no free capacity.
priorityClassName: {{ toYaml . }}
{{- end }}
{{- with .root.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ toYaml . }}
  {{- end }}
{{- end }}
# Runs get 30 s to finish. The rest is for stopping them, writing records, releasing locks and calling webhooks.
terminationGracePeriodSeconds: 90
{{- if $needs.hostNetwork }}
# etcdha connects to the etcd member of this node on loopback.
hostNetwork: true
{{- if $needs.clusterDNS }}
# The store is behind a Service, whose name only cluster DNS resolves.
dnsPolicy: ClusterFirstWithHostNet
{{- else }}
# Use the DNS of the node: cluster DNS can fail together with etcd.
dnsPolicy: Default
{{- end }}
{{- end }}
{{- include "etcdha.placement" . }}
{{- $security := include "etcdha.podSecurityContext" (list .root $needs) | fromJson }}
{{- if $needs.readable }}
# Only root can read the keys of etcd (mode 0600). Without capabilities, root cannot override the modes of other users' files.
{{- else if $needs.asRoot }}
# The backup directory belongs to root.
{{- end }}
securityContext:
  {{- range $field, $value := $security }}
  {{- /* JSON has no exponents in large ids, as YAML would. */}}
  {{ $field }}: {{ toJson $value }}
  {{- end }}
containers:
  - name: etcdha
    image: {{ include "etcdha.image" .root | quote }}
    {{- with $values.image.pullPolicy }}
    imagePullPolicy: {{ . }}
    {{- end }}
    args:
      {{- toYaml .args | nindent 6 }}
    {{- if or $needs.variables (ne $needs.spool "/tmp") .root.Values.extraEnv }}
    env:
      {{- range $needs.variables }}
      - name: {{ toYaml . }}
        valueFrom:
          secretKeyRef:
            name: {{ $name }}-env
            key: {{ toYaml . }}
      {{- end }}
      {{- if ne $needs.spool "/tmp" }}
      - name: TMPDIR
        value: {{ $needs.spool | quote }}
      {{- end }}
      {{- with $values.extraEnv }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
    {{- end }}
    {{- with ($values.credentials).secret }}
    envFrom:
      - secretRef:
          name: {{ toYaml . }}
          optional: {{ $values.credentials.optional | default false }}
    {{- end }}
    resources:
      {{- with .root.Values.resources }}
      {{- include "etcdha.resources" (list . $.memory) | nindent 6 }}
      {{- else }}
      requests:
        cpu: 100m
        memory: {{ .memory.request }}Mi
      limits:
        # Enough for the largest number of concurrent runs, with a db of the given size.
        memory: {{ .memory.limit }}Mi
      {{- end }}
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities:
        drop: [ALL]
        {{- if $needs.otherOwners }}
        # Keys can belong to other users. Their mounts stay read-only.
        add: [DAC_OVERRIDE]
        {{- end }}
    {{- with .ports }}
    ports:
      {{- toYaml . | nindent 6 }}
    {{- end }}
    {{- with .probes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    volumeMounts:
      - name: config
        mountPath: /etc/etcdha
        readOnly: true
      - name: spool
        mountPath: {{ $needs.spool | quote }}
      {{- range $i, $dir := $directories }}
      - name: host-{{ $i }}
        mountPath: {{ $dir | quote }}
        {{- if lt $i (len $needs.readable) }}
        readOnly: true
        {{- end }}
      {{- end }}
      {{- range $i, $store := $volumes }}
      - name: store-{{ $i }}
        mountPath: {{ get $needs.stores.volumes $store | quote }}
      {{- end }}
volumes:
  - name: config
    projected:
      defaultMode: {{ include "etcdha.secretMode" (list $needs $security) }}
      sources:
        - configMap:
            name: {{ .root.Values.existingConfigMap | default $name | toYaml }}
            items:
              - key: config.yaml
                path: config.yaml
        {{- range $secret, $keys := $needs.secrets }}
        - secret:
            name: {{ toYaml $secret }}
            items:
              {{- range $keys }}
              - key: {{ toYaml . }}
                path: secrets/{{ $secret }}/{{ . }}
              {{- end }}
        {{- end }}
  - name: spool
    emptyDir: {}
  {{- range $i, $store := $volumes }}
  # The pod starts only when this volume is mounted, so backups never fill a disk below it.
  - name: store-{{ $i }}
    {{- get $values.storeVolumes $store | toYaml | nindent 4 }}
  {{- end }}
  {{- range $i, $dir := $directories }}
  - name: host-{{ $i }}
    hostPath:
      path: {{ $dir | quote }}
      {{- if has $dir $needs.data }}
      # A node whose member has its data elsewhere must not stop the pod.
      type: DirectoryOrCreate
      {{- else if has $dir $needs.optional }}
      # A node without these settings must not stop the pod.
      type: DirectoryOrCreate
      {{- else if has $dir $needs.files }}
      type: File
      {{- else }}
      {{- if ge $i (len $needs.readable) }}
      # Never created: if its disk is not mounted, it is missing.
      {{- end }}
      type: Directory
      {{- end }}
  {{- end }}
{{- end -}}

{{/*
Of (list resources memory): the resources of the user, with those of the chart for the others. Kubernetes refuses a request above
its limit, so the chart sets the request and the limit of a resource together, or neither.
*/}}
{{- define "etcdha.resources" -}}
{{- $resources := merge (deepCopy (index . 0)) (dict "requests" (dict) "limits" (dict)) -}}{{- $memory := index . 1 -}}
{{- if not (or $resources.requests.cpu $resources.limits.cpu) -}}{{- $_ := set $resources.requests "cpu" "100m" -}}{{- end -}}
{{- if not (or $resources.requests.memory $resources.limits.memory) -}}
{{- $_ := set $resources.requests "memory" (printf "%vMi" $memory.request) -}}
{{- $_ := set $resources.limits "memory" (printf "%vMi" $memory.limit) -}}
{{- end -}}
{{- toYaml $resources -}}
{{- end -}}
