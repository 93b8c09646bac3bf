{{/* The alerts for CronJobs, from the metrics of kube-state-metrics. docs/kubernetes.md explains them. */}}

{{/*
Of (list $ cluster job): the rules for the CronJob of a cluster's backups.

The rules take the scheduled times from Kubernetes, so they fit every schedule. A scheduled run has as long to succeed as its
Job may last. Each metric is aggregated, because several replicas of kube-state-metrics export the same series.

No rule may use a metric kube_*_created: OpenShift and the addon ksm-lite of kube-prometheus drop them.
*/}}
{{- define "etcdha.cronJobRules" -}}
{{- $root := index . 0 -}}{{- $cluster := index . 1 -}}{{- $job := index . 2 -}}
{{- $namespace := $root.Release.Namespace -}}
{{- $name := include "etcdha.cronJobName" (list (include "etcdha.name" $root) $cluster.name $job.name) -}}
{{- $own := printf "namespace=%q, cronjob=%q" $namespace $name -}}
{{- $jobs := printf "namespace=%q, job_name=~\"%s-[0-9]+\"" $namespace $name -}}
{{- $labels := dict "cluster" $cluster.name "namespace" $namespace "cronjob" $name -}}
{{- $warning := merge (dict "severity" "warning") $labels | toJson -}}
{{- $critical := merge (dict "severity" "critical") $labels | toJson -}}
{{- $limit := include "etcdha.activeDeadline" $job.deadline | atoi -}}
{{- $kubectl := printf "kubectl -n %s" $namespace -}}
# Either a run was scheduled long ago and none has succeeded since, or Kubernetes has not started a run that was due long ago.
# A CronJob has no time of success before its first one. The ranges bridge a restart of kube-state-metrics or Prometheus, and
# a CronJob that was created again.
- alert: EtcdhaCronJobOverdue
  expr: |-
    max(max_over_time(kube_cronjob_status_last_schedule_time{ {{- $own -}} }[1d] offset {{ $limit }}s))
      > (max(max_over_time(kube_cronjob_status_last_successful_time{ {{- $own -}} }[{{ add 86400 $limit }}s])) or vector(0))
      and on () max_over_time(kube_cronjob_info{ {{- $own -}} }[15m])
    or
    max(max_over_time(kube_cronjob_next_schedule_time{ {{- $own -}} }[15m])) < time() - {{ $limit }}
      {{- if ne $job.timeZone "UTC" }}
      {{- /* Versions of kube-state-metrics without this label ignore the time zone, and report a wrong next time. */}}
      and on () max_over_time(kube_cronjob_info{ {{- $own }}, timezone!=""}[15m])
      {{- end }}
  for: 5m
  labels: {{ $critical }}
  annotations:
    summary: The backup of {{ $cluster.name }} is overdue.
    description: >-
      A run of the CronJob was due more than {{ div $limit 60 }} minutes ago, and has not started, or no run has succeeded since.
      To see its Jobs and events: {{ $kubectl }} describe cronjob {{ $name }}

# A run that is skipped because an earlier run hangs counts as a success. The runs that hang still fail, at their deadline.
- alert: EtcdhaCronJobFailing
  expr: |-
    count(
      max by (job_name) (kube_job_failed{ {{- $jobs }}, condition="true"}) == 1
      and max by (job_name) (kube_job_status_start_time{ {{- $jobs -}} }) > time() - {{ mul 2 $limit }}
    ) >= 2
    unless on () max_over_time(ALERTS{alertname="EtcdhaCronJobOverdue", alertstate="firing", {{ $own -}} }[{{ mul 2 $limit }}s])
  for: 30m
  labels: {{ $warning }}
  annotations:
    summary: Several backups of {{ $cluster.name }} have failed recently.
    description: >-
      Several recent Jobs have failed. Those that succeeded may have been skipped without a backup.
      To see the Jobs: {{ $kubectl }} describe cronjob {{ $name }}

- alert: EtcdhaCronJobSuspended
  expr: max(max_over_time(kube_cronjob_spec_suspend{ {{- $own -}} }[5m])) == 1
  for: 1h
  labels: {{ $warning }}
  annotations:
    summary: The backups of {{ $cluster.name }} are suspended.
    description: >-
      To resume them: {{ $kubectl }} patch cronjob {{ $name }} -p '{"spec":{"suspend":false}}'

- alert: EtcdhaCronJobAbsent
  expr: absent(kube_cronjob_info{ {{- $own -}} })
  for: 15m
  labels: {{ $critical }}
  annotations:
    summary: Prometheus does not see the CronJob that backs up {{ $cluster.name }}.
    description: >-
      Either the CronJob was deleted, or Prometheus does not scrape kube-state-metrics with honor_labels.
      To tell which: {{ $kubectl }} get cronjob {{ $name }}
{{- end -}}
