{{- $root := . -}}
{{- $needs := include "etcdha.needs" . | fromJson -}}
{{- if eq $needs.kind "CronJob" -}}
{{- $name := include "etcdha.name" . -}}
{{- $config := include "etcdha.effective" . | fromJson -}}
{{- $any := false -}}
{{- range $cluster := $config.clusters -}}
{{- if not (kindIs "string" $cluster.name) -}}
{{- /* Its text is lost: 1e3 has become 1000. */ -}}
{{- fail (printf "config: Helm does not read the cluster name %v as text; put the name in quotes" $cluster.name) -}}
{{- end -}}
{{- /* helm template and Argo CD show no notes. Only etcdha cronjob manifest, which always prints the warnings, sets this key. */ -}}
{{- if and (include "etcdha.captures" $cluster | atoi) (not (hasKey $root.Release "ShowsWarnings")) -}}
{{- fail (printf "cluster %s: CronJobs cannot capture changes; run a daemon, or set capture: false" $cluster.name) -}}
{{- end -}}
{{- range $job := (include "etcdha.schedules" $cluster | fromJson).jobs -}}
{{- $any = true -}}
{{- include "etcdha.checkSchedule" (list $cluster $job) -}}
{{- $memory := include "etcdha.jobMemory" (list $root $cluster $job) -}}
{{- /* The pod runs where all others do, and has only the files and variables of its job. */ -}}
{{- $own := include "etcdha.needsOf" (dict "root" $root "text" (include "etcdha.forRun" (list $config $cluster $job)) "single" true) | fromJson -}}
{{- /* Only its owner can read a backup, so all pods that share a volume run as one user. */ -}}
{{- if $own.stores.volumes -}}{{- $_ := set $own "asRoot" $needs.asRoot -}}{{- end -}}
{{- $_ := set $own "etcdNodes" $needs.etcdNodes -}}
{{- $_ := set $own "hostNetwork" $needs.hostNetwork -}}
{{- $args := list "daemon" "--config=/etc/etcdha/config.yaml" (printf "--once=%s" $job.name) (printf "--cluster=%s" ($cluster.name | replace "$(" "$$(")) -}}
{{- $isBackup := eq $job.name "snapshot" -}}
{{- if $isBackup -}}{{- $args = append $args "--no-overlap" -}}{{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "etcdha.metadata" (list $root (include "etcdha.cronJobName" (list $name $cluster.name $job.name)) $job.name) | nindent 2 }}
spec:
  schedule: {{ $job.schedule | quote }}
  timeZone: {{ $job.timeZone | quote }}
  # A Job whose pod is on a failed node never ends, so Forbid would stop the schedule.
  {{- if $isBackup }}
  # A long backup may finish: with --no-overlap, the next one waits for it.
  concurrencyPolicy: Allow
  {{- else }}
  concurrencyPolicy: Replace
  {{- end }}
  {{- if eq $job.name "defrag" }}
  # A defragmentation takes members out of service, so it starts near its scheduled time or not at all.
  startingDeadlineSeconds: 3600
  {{- else }}
  # After missed start times, Kubernetes starts one Job, for the latest of them.
  startingDeadlineSeconds: 604800
  {{- end }}
  {{- range $limit := list "successfulJobsHistoryLimit" "failedJobsHistoryLimit" }}
  {{- if hasKey $root.Values $limit }}
  {{ $limit }}: {{ get $root.Values $limit | int }}
  {{- end }}
  {{- end }}
  jobTemplate:
    metadata:
      {{- include "etcdha.marks" (list $root $job.name (dict)) | nindent 6 }}
    spec:
      # The run has its own deadline, for waiting and for working. This limit is for a pod that hangs.
      activeDeadlineSeconds: {{ include "etcdha.activeDeadline" $job.deadline }}
      {{- if hasKey $root.Values "ttlSecondsAfterFinished" }}
      # Monitoring alerts on a failed Job for as long as it exists.
      ttlSecondsAfterFinished: {{ $root.Values.ttlSecondsAfterFinished | int }}
      {{- end }}
      # etcdha retries by itself. Kubernetes only restarts a run that was killed, at most twice.
      backoffLimit: 2
      podFailurePolicy:
        rules:
          - action: Ignore
            onPodConditions:
              - {type: DisruptionTarget, status: "True"}
          - action: FailJob
            onExitCodes:
              operator: In
              values: [1, 2, 10, 11, 12{{ if eq $job.name "audit" }}, 13{{ end }}]
      template:
        metadata:
          {{- include "etcdha.podMetadata" (list $root $job.name) | nindent 10 }}
        spec:
          restartPolicy: Never
          {{- include "etcdha.pod" (dict "root" $root "needs" $own "pinned" $needs.onHost "token" (and $own.api (eq $job.name "audit"))
                "args" $args
                "memory" (dict "request" $memory "limit" $memory)) | nindent 10 }}
{{- end -}}
{{- end -}}
{{- if not $any -}}{{- fail "no cluster has a schedule for a job that a CronJob can run; for example jobs: {snapshot: {schedule: \"0 * * * *\"}}" -}}{{- end -}}
{{- end }}
