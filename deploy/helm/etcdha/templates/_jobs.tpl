{{/* Jobs: their CronJobs and their memory. */}}

{{/* The scheduled jobs of a cluster that a CronJob can run, as JSON in {"jobs": [...]}. */}}
{{- define "etcdha.schedules" -}}
{{- $jobs := .jobs -}}
{{- $list := list -}}
{{- range (include "etcdha.tables" . | fromJson).jobs -}}
{{- $name := .name -}}{{- $deadline := .deadline -}}{{- $unused := splitList " " .unused -}}
{{- with get $jobs $name -}}
{{- if regexMatch "^[0-9]" (toString .deadline) -}}{{- $deadline = .deadline -}}{{- end -}}
{{- $zone := .timeZone | default $jobs.timeZone | default "UTC" -}}
{{- if not (include "etcdha.needsDaemon" (list $name . $jobs)) -}}
{{- $list = append $list (dict "name" $name "schedule" .schedule "deadline" $deadline "timeZone" $zone "unused" $unused) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- dict "jobs" $list | toJson -}}
{{- end -}}

{{/* The deadline of a Job in seconds: twice the deadline of the run, such as 1d12h, and ten minutes for the start of the pod. */}}
{{- define "etcdha.activeDeadline" -}}
{{- $units := dict "w" 604800 "d" 86400 "h" 3600 "m" 60 "s" 1 "ms" 0.001 -}}
{{- $seconds := 0 -}}
{{- range regexFindAll "[0-9.]+[a-z]+" . -1 -}}
{{- $unit := regexFind "[a-z]+$" . -}}
{{- $seconds = addf $seconds (mulf (trimSuffix $unit . | float64) (get $units $unit)) -}}
{{- end -}}
{{- addf (mulf 2 $seconds) 600 | int64 -}}
{{- end -}}

{{/*
The name of a CronJob, of (list name cluster job). It contains the name of the cluster if that is short enough and valid
in DNS. Otherwise it contains a part of the name and a hash, which keeps similar names apart. Kubernetes allows 52 characters.
*/}}
{{- define "etcdha.cronJobName" -}}
{{- $name := index . 0 -}}{{- $cluster := index . 1 -}}{{- $job := index . 2 -}}
{{- $room := int (sub 50 (add (len $name) (len $job))) -}}
{{- $short := regexReplaceAll "[^a-z0-9]+" (lower $cluster) "-" | trimAll "-" -}}
{{- if or (ne $short $cluster) (gt (len $short) $room) -}}
{{- $short = printf "%s-%s" (trunc (int (sub $room 9)) $short | trimSuffix "-") (sha256sum $cluster | trunc 8) | trimPrefix "-" -}}
{{- end -}}
{{- printf "%s-%s-%s" $name $short $job -}}
{{- end -}}

{{/* Of a schedule: not empty if it has five fields, or is a name such as @daily. */}}
{{- define "etcdha.isCronSchedule" -}}
{{- $fields := splitList " " (regexReplaceAll "[[:space:]]+" (trim .) " ") -}}
{{- if and (not (hasPrefix "@every" .)) (or (hasPrefix "@" .) (eq (len $fields) 5)) -}}true{{- end -}}
{{- end -}}

{{/*
Of (list name job jobs): not empty if the job gets no CronJob because of its schedule. Other jobs are refused for that, but released
versions ignore every defrag job, and their configurations have to keep working.
*/}}
{{- define "etcdha.needsDaemon" -}}
{{- if eq (index . 0) "defrag" -}}
{{- $job := index . 1 -}}
{{- $hasVariable := contains "${" (print $job.schedule ($job.timeZone | default (index . 2).timeZone)) -}}
{{- if or $hasVariable (not (include "etcdha.isCronSchedule" $job.schedule)) -}}true{{- end -}}
{{- end -}}
{{- end -}}

{{/* Of (list cluster job): refuses a schedule that a CronJob cannot have. */}}
{{- define "etcdha.checkSchedule" -}}
{{- $schedule := (index . 1).schedule -}}
{{- if contains "${" (print $schedule (index . 1).timeZone) -}}
{{- fail (printf "cluster %s: the schedule and the time zone of a CronJob cannot be variables; write them themselves" (index . 0).name) -}}
{{- end -}}
{{- if not (include "etcdha.isCronSchedule" $schedule) -}}
{{- fail (printf "cluster %s: a CronJob cannot have the schedule %q of %s; use five fields, for example 0 */6 * * *" (index . 0).name $schedule (index . 1).name) -}}
{{- end -}}
{{- end -}}

{{/* Memory in MiB. */}}

{{- define "etcdha.runMemory" -}}
{{- $run := (include "etcdha.tables" . | fromJson).memory.run -}}
{{- add $run.base (mul $run.perGiB .Values.dbSizeGiB) -}}
{{- end -}}

{{/* Of (list $ members). */}}
{{- define "etcdha.rehearsalMemory" -}}
{{- $root := index . 0 -}}
{{- $member := (include "etcdha.tables" $root | fromJson).memory.member -}}
{{- add (include "etcdha.runMemory" $root) (mul (index . 1) (add $member.base (mul $member.perGiB $root.Values.dbSizeGiB))) -}}
{{- end -}}

{{/* The number of members in a rehearsal of a cluster. */}}
{{- define "etcdha.members" -}}
{{- include "etcdha.number" (list .rehearsal.members (include "etcdha.tables" . | fromJson).defaults.members) -}}
{{- end -}}

{{/* Of (list $ cluster job). A run uses all of its memory, so it is the request and the limit. */}}
{{- define "etcdha.jobMemory" -}}
{{- if eq (index . 2).name "rehearse" -}}
{{- include "etcdha.rehearsalMemory" (list (index . 0) (include "etcdha.members" (index . 1))) -}}
{{- else if eq (index . 2).name "defrag" -}}
{{- /* etcd does the work, and the pod reads no db. */ -}}
{{- (include "etcdha.tables" (index . 0) | fromJson).memory.run.base -}}
{{- else -}}
{{- include "etcdha.runMemory" (index . 0) -}}
{{- end -}}
{{- end -}}

{{/*
The memory of a daemon, as JSON. The request has room for one run. The limit has room for the largest number of concurrent
runs, of which one for each cluster can be a rehearsal. Without runs, 300 clusters used 298 MiB at the start and 175 MiB later.
The limit also has 64 MiB for each capture: two segments of 4 MiB, their sealing, and a merge.
*/}}
{{- define "etcdha.daemonMemory" -}}
{{- $config := include "etcdha.effective" . | fromJson -}}
{{- $idle := add 64 (len $config.clusters) -}}
{{- $run := include "etcdha.runMemory" . -}}
{{- $rehearsals := 0 -}}{{- $members := 0 -}}{{- $captures := 0 -}}
{{- range $config.clusters -}}
{{- $captures = add $captures (include "etcdha.captures" .) -}}
{{- if hasKey .jobs "rehearse" -}}
{{- $rehearsals = add1 $rehearsals -}}
{{- $members = max $members (include "etcdha.members" .) -}}
{{- end -}}
{{- end -}}
{{- $concurrency := include "etcdha.number" (list $config.concurrency (include "etcdha.tables" . | fromJson).defaults.concurrency) -}}
{{- $rehearsals = min $rehearsals $concurrency -}}
{{- $runs := mul (sub $concurrency $rehearsals) $run -}}
{{- dict "request" (add $idle $run) "limit" (add $idle $runs (mul $captures 64) (mul $rehearsals (include "etcdha.rehearsalMemory" (list . $members)))) | toJson -}}
{{- end -}}
