# Made from deploy/prometheus/etcdha.rules.yaml by: go test ./cronjobs/manifest -args -update
# Alerts for etcdha daemon. docs/metrics.md lists the metrics.
#
# All instances export the metrics of the same clusters. Each rule therefore aggregates over the instances and uses
# the best value, so that a problem raises one alert.
groups:

- name: etcdha-backups
  rules:
  # After a restart of all instances, the alert stays until they have read the store again.
  - alert: EtcdhaBackupOverdue
    expr: min by (cluster, store) (etcdha_backup_overdue) == 1
    for: 15m
    keep_firing_for: 10m
    labels: {severity: critical}
    annotations:
      summary: The backup of {{ $labels.cluster }} in {{ $labels.store }} is overdue.
      description: >-
        Two slots of the job snapshot have passed, and no instance knows of a new backup in the store.
        {{ with printf "min(etcdha_backup_last_success_age_seconds{cluster=%q,store=%q})" $labels.cluster $labels.store | query -}}
        The newest one is {{ . | first | value | humanizeDuration }} old.{{ else }}There is none, or the store could not be read since the start.{{ end }}
        The page of etcdha has the last error and its hint. To take one now:
        etcdha daemon --once snapshot --config /etc/etcdha/config.yaml --cluster {{ $labels.cluster }}

  - alert: EtcdhaBackupDamaged
    expr: max by (cluster, store) (etcdha_store_damaged_backups) > 0
    labels: {severity: critical}
    annotations:
      summary: '{{ $value }} of the backups of {{ $labels.cluster }} in {{ $labels.store }} were found damaged.'
      description: >-
        Damaged backups are not restored by default, and do not count for retention. To see which ones, and what is wrong:
        etcdha snapshot list --store URL --cluster {{ $labels.cluster }}, then etcdha snapshot verify ID with the same flags

  - alert: EtcdhaBackupTampered
    expr: max by (cluster, store) (etcdha_store_tampered_backups) > 0
    labels: {severity: critical}
    annotations:
      summary: Locked backups of {{ $labels.cluster }} in {{ $labels.store }} were deleted or overwritten.
      description: >-
        They can still be restored. Replace the credentials of the store. To see what was done and when: etcdha status

  - alert: EtcdhaStoreCredentialsExpire
    expr: min by (cluster, store) (etcdha_store_credentials_expiry_timestamp_seconds) - time() < 14 * 86400
    labels: {severity: warning}
    annotations:
      summary: The credentials of {{ $labels.cluster }} for {{ $labels.store }} end within 14 days.
      description: >-
        Backups stop then. Give the store a new SAS, and check it: etcdha daemon check

  - alert: EtcdhaWrongIdentity
    expr: max by (cluster) (etcdha_cluster_wrong_identity) == 1
    labels: {severity: critical}
    annotations:
      summary: The key of the daemon does not open the backups of {{ $labels.cluster }}.
      description: >-
        Nothing proves that anybody can restore them. Give the private key of one of the recipients in identityFiles.

  - alert: EtcdhaBackupLacksKeys
    expr: max by (cluster) (etcdha_cluster_lacks_keys) == 1
    labels: {severity: critical}
    annotations:
      summary: The backup of {{ $labels.cluster }} lacks a key of the encryption at rest.
      description: >-
        If all hosts are lost, its Secrets cannot be decrypted. To see which key, and how to keep it: etcdha status

  - alert: EtcdhaBackupSuspicious
    expr: max by (cluster, store) (etcdha_backup_suspicious) == 1
    labels: {severity: warning}
    annotations:
      summary: The newest backup of {{ $labels.cluster }} in {{ $labels.store }} is suspicious.
      description: >-
        It seems to lack data of the cluster, and is not used. Find out why. To see what is missing:
        etcdha snapshot list --store URL --cluster {{ $labels.cluster }}. If nothing was lost by mistake, accept it:
        etcdha snapshot accept ID with the same flags

  # Instances read the records at different times, so the newest run of all instances counts.
  # A run that failed for another reason says nothing about the backups; EtcdhaJobFailing covers it.
  - alert: EtcdhaVerificationFailing
    expr: |-
      max by (cluster, job_name) (etcdha_job_last_failure_timestamp_seconds{job_name=~"verify|verify-sample",kind="verification"})
        >= max by (cluster, job_name) (etcdha_job_last_run_timestamp_seconds)
    labels: {severity: critical}
    annotations:
      summary: The verification of the backups of {{ $labels.cluster }} has found damage.
      description: >-
        The last run of {{ $labels.job_name }} found a faulty backup. The page of etcdha has the error. To run it again:
        etcdha daemon --once {{ $labels.job_name }} --config /etc/etcdha/config.yaml --cluster {{ $labels.cluster }}

  - alert: EtcdhaForeignBackupFailing
    expr: |-
      max by (cluster, job_name) (etcdha_job_last_failure_timestamp_seconds{job_name="verify-foreign",kind="verification"})
        >= max by (cluster, job_name) (etcdha_job_last_run_timestamp_seconds)
    labels: {severity: critical}
    annotations:
      summary: The snapshots that another tool takes of {{ $labels.cluster }} have stopped, or are damaged.
      description: >-
        The page of etcdha has the error. To verify the newest one again:
        etcdha daemon --once verify-foreign --config /etc/etcdha/config.yaml --cluster {{ $labels.cluster }}

  - alert: EtcdhaVerificationOverdue
    expr: min by (cluster, job_name) (etcdha_job_overdue{job_name=~"verify|verify-sample|verify-foreign"}) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The backups of {{ $labels.cluster }} are not verified.
      description: >-
        Two slots of the job {{ $labels.job_name }} have passed without a run. To run it now:
        etcdha daemon --once {{ $labels.job_name }} --config /etc/etcdha/config.yaml --cluster {{ $labels.cluster }}

  - alert: EtcdhaRehearsalFailing
    expr: |-
      max by (cluster, job_name) (etcdha_job_last_failure_timestamp_seconds{job_name="rehearse",kind="verification"})
        >= max by (cluster, job_name) (etcdha_job_last_run_timestamp_seconds)
    labels: {severity: critical}
    annotations:
      summary: A backup of {{ $labels.cluster }} failed its rehearsal.
      description: >-
        The page of etcdha shows the failed stage and its error. To rehearse the newest backup again:
        etcdha daemon --once rehearse --config /etc/etcdha/config.yaml --cluster {{ $labels.cluster }}

  - alert: EtcdhaRehearsalOverdue
    expr: min by (cluster, job_name) (etcdha_job_overdue{job_name="rehearse"}) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: No backup of {{ $labels.cluster }} is rehearsed.
      description: >-
        Two slots of the job rehearse have passed without a run. To rehearse the newest backup now:
        etcdha daemon --once rehearse --config /etc/etcdha/config.yaml --cluster {{ $labels.cluster }}

  # The value of the active instance counts: a standby notices it minutes later, or has another directory. Without quorum, nothing
  # is written.
  - alert: EtcdhaCaptureBehind
    expr: |-
      (
        max by (cluster, store) (etcdha_capture_behind and ignoring (store) etcdha_cluster_active == 1)
          or max by (cluster, store) (etcdha_capture_behind)
      ) == 1
        unless on (cluster) (max by (cluster) (etcdha_cluster_has_quorum) == 0)
    for: 3m
    labels: {severity: warning}
    annotations:
      summary: The changes of {{ $labels.cluster }} do not reach {{ $labels.store }}.
      description: >-
        {{ with printf "min(etcdha_capture_loss_seconds{cluster=%q,store=%q})" $labels.cluster $labels.store | query -}}
        A restore from this store would lose up to {{ . | first | value | humanizeDuration }}.{{ else }}No backup is known in this store.{{ end }}
        The page of the active instance has the error and its hint. To check the cluster and the store:
        etcdha daemon check --config /etc/etcdha/config.yaml

  - alert: EtcdhaCaptureDamaged
    expr: max by (cluster, store) (etcdha_capture_damaged) == 1
    for: 3m
    labels: {severity: warning}
    annotations:
      summary: Captured changes of {{ $labels.cluster }} in {{ $labels.store }} are damaged or missing.
      description: >-
        The moments from the damage to the next backup cannot be restored from this store. The alert ends when prune has removed
        that time. To check the newest moment: etcdha snapshot verify now --store URL --cluster {{ $labels.cluster }}

  - alert: EtcdhaStandbyBehind
    expr: etcdha_standby_ready == 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: The standby db on {{ $labels.instance }} is not up to date.
      description: >-
        A failover without the store would lose the changes since it stopped. The log of etcdha restore follow says why.

  - alert: EtcdhaStoreDown
    expr: |-
      max by (cluster, store) (etcdha_store_up) == 0
        unless on (cluster) (max by (cluster) (etcdha_store_up) == 0)
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: No instance can read the store {{ $labels.store }} of {{ $labels.cluster }}.
      description: >-
        New backups cannot be stored there, and the backups in the store cannot be restored now. To see why:
        etcdha daemon check --config /etc/etcdha/config.yaml

  - alert: EtcdhaAllStoresDown
    expr: max by (cluster) (etcdha_store_up) == 0
    for: 15m
    labels: {severity: critical}
    annotations:
      summary: No instance can read any store of {{ $labels.cluster }}.
      description: >-
        Backups can be neither taken nor restored. To see why:
        etcdha daemon check --config /etc/etcdha/config.yaml

  # If the members are not observed either, only EtcdhaNotObserved fires.
  - alert: EtcdhaStoreNotRead
    expr: |-
      time() - max by (cluster, store) (etcdha_store_last_read_timestamp_seconds) > 300
        unless on (cluster, store) (max by (cluster, store) (etcdha_store_up) == 0)
        unless on (cluster) (time() - max by (cluster) (etcdha_cluster_last_observation_timestamp_seconds) > 300)
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: No instance has read the store {{ $labels.store }} of {{ $labels.cluster }} for {{ $value | humanizeDuration }}.
      description: >-
        The store returns neither data nor an error, like a network file system that hangs. To check it:
        etcdha snapshot list --store URL --cluster {{ $labels.cluster }}

- name: etcdha-members
  rules:
  - alert: EtcdhaEmergency
    expr: max by (cluster) (etcdha_emergency) == 1
    labels: {severity: critical}
    annotations:
      summary: >-
        {{ if printf "max(etcdha_cluster_has_quorum{cluster=%q}) == 0" $labels.cluster | query -}}
        {{ $labels.cluster }} has no quorum.{{ else }}A member of {{ $labels.cluster }} has no leader.{{ end }}
      description: >-
        {{ with printf "min(etcdha_emergency_saved{cluster=%q})" $labels.cluster | query -}}
        {{ if eq (. | first | value) 1.0 }}Emergency backups of the members were saved.
        {{- else }}Some members have no emergency backup yet.{{ end }}{{ end }}
        If the others have a quorum, the member is cut off from them: check its network and its peer certificates. If
        not, run on a host of the cluster: etcdha recover
        (with k3s, RKE2, k0s, Talos or OpenShift, run etcdha status for the steps)

  - alert: EtcdhaQuorumLost
    expr: |-
      max by (cluster) (etcdha_cluster_has_quorum) == 0
        unless on (cluster) (max by (cluster) (etcdha_emergency) == 1)
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: '{{ $labels.cluster }} has no quorum.'
      description: >-
        Nothing can be written. If a majority of the members runs, check their load and the network between them first.
        To bring the cluster back, run on one of its hosts: etcdha recover
        (with k3s, RKE2, k0s, Talos or OpenShift, run etcdha status for the steps)

  - alert: EtcdhaDataLost
    expr: max by (cluster) (etcdha_cluster_data_lost) == 1
    labels: {severity: critical}
    annotations:
      summary: '{{ $labels.cluster }} has lost its data.'
      description: >-
        It lacks the data of its newest trusted backup. If it was restored or created again on purpose, accept a new backup:
        etcdha snapshot accept ID. If not, an etcd was started with its old flags on an empty disk.
        To bring the data back, run on a host of the cluster: etcdha recover
        (with k3s, RKE2, k0s, Talos or OpenShift, run etcdha status for the steps)

  - alert: EtcdhaTwoClusters
    expr: max by (cluster) (etcdha_cluster_finding{code=~"two-clusters|other-cluster|histories-differ"}) == 1
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: Two etcd clusters answer as {{ $labels.cluster }}.
      description: >-
        Data that is written to one is missing in the other. Usually, a member was started with its old flags on an
        empty disk. To see which one, and what to do: etcdha member status

  # All findings without an alert of their own.
  - alert: EtcdhaClusterFinding
    expr: |-
      max by (cluster, code) (etcdha_cluster_finding{code!~"two-clusters|other-cluster|histories-differ|quorum-.*|alarm-.*|member-(down|behind|cut-off)|db-near-quota"}) == 1
        unless on (cluster, code) etcdha_cluster_planned
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: Something is wrong with the members of {{ $labels.cluster }} ({{ $labels.code }}).
      description: >-
        To see what, and what to do: etcdha member status

  - alert: EtcdhaClusterOutOfSight
    expr: |-
      max by (cluster) (etcdha_cluster_up) == 0
        unless on (cluster) (max by (cluster) (etcdha_emergency) == 1)
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: No instance can reach the members of {{ $labels.cluster }}.
      description: >-
        The members are down, or endpoints, network or certificates are wrong, or a file in the configuration of the
        cluster, such as a key, is missing or invalid. To find the cause:
        etcdha daemon check --config /etc/etcdha/config.yaml

  # Only a warning, because the other instances still work.
  - alert: EtcdhaInstanceBlind
    expr: |-
      min by (cluster) (etcdha_cluster_up) == 0
        and on (cluster) max by (cluster) (etcdha_cluster_up) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: An instance cannot reach the members of {{ $labels.cluster }}, but other instances can.
      description: >-
        On{{ range printf "etcdha_cluster_up{cluster=%q} == 0" $labels.cluster | query | sortByLabel "instance" }} {{ .Labels.instance }}{{ end }}.
        It could not take over, or take an emergency backup of the member on its host. Its network or a missing file,
        such as a key, can be the cause. To find it, run on that host: etcdha daemon check --config /etc/etcdha/config.yaml

  # An instance that hangs exports no metrics of the members, so no other alert about them can fire. An instance
  # that cannot reach the members still counts as observing them.
  - alert: EtcdhaNotObserved
    expr: |-
      time() - max by (cluster) (etcdha_cluster_last_observation_timestamp_seconds) > 300
        unless on (cluster) (max by (cluster) (etcdha_cluster_up) == 0)
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: No instance has observed the members of {{ $labels.cluster }} for {{ $value | humanizeDuration }}.
      description: >-
        The state of the members is unknown. The instances are up, but they hang. Read their logs, then restart them
        one after the other. To check the members yourself: etcdha member status

  # Not for clusters with a single voter, which can never lose one.
  - alert: EtcdhaQuorumMarginZero
    expr: |-
      max by (cluster) (etcdha_cluster_quorum_margin) == 0
        and on (cluster) count by (cluster) (max by (cluster, member) (etcdha_member_is_learner) == 0) > 1
        unless on (cluster) etcdha_cluster_planned{code="quorum-at-limit"}
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: '{{ $labels.cluster }} loses quorum with the next member that fails.'
      description: >-
        To see what is wrong, and what to do in which order: etcdha member status

  - alert: EtcdhaMemberDown
    expr: |-
      max by (cluster, member) (etcdha_member_healthy) == 0
        unless on (cluster) (max by (cluster) (etcdha_cluster_has_quorum) == 0)
        unless on (cluster, member) etcdha_cluster_planned{code=~"member-.*|never-started"}
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The member {{ $labels.member }} of {{ $labels.cluster }} is not healthy.
      description: >-
        It does not answer, has no leader, or is behind. To see which, and the line that replaces a lost host: etcdha member status

  - alert: EtcdhaAlarm
    expr: max by (cluster, alarm, member) (etcdha_cluster_alarm) == 1
    labels: {severity: critical}
    annotations:
      summary: etcd of {{ $labels.cluster }} has the alarm {{ $labels.alarm }} on {{ $labels.member }}.
      description: >-
        {{ if eq $labels.alarm "CORRUPT" }}etcd refuses writes. Replace the member whose data differ, which can be another one, before you disarm the alarm
        {{- else }}etcd refuses writes. Compact, defragment (etcdha member defrag), then disarm the alarm{{ end }}:
        etcdha alarm list says how.

  - alert: EtcdhaDiskLow
    expr: |-
      max by (cluster, instance, directory) (etcdha_disk_low) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The disk of {{ $labels.directory }} on {{ $labels.instance }} is low on space.
      description: >-
        Free up space, or keep fewer backups. For the figures, run on that host: etcdha status

  - alert: EtcdhaDBNearQuota
    expr: |-
      max by (cluster, member) (etcdha_member_db_size_bytes / etcdha_member_db_quota_bytes) > 0.80 <= 0.95
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: The db of {{ $labels.member }} of {{ $labels.cluster }} has {{ $value | humanizePercentage }} of its quota.
      description: >-
        At the quota, etcd refuses writes. To release the free space in the file: etcdha member defrag

  - alert: EtcdhaDBAtQuota
    expr: |-
      max by (cluster, member) (etcdha_member_db_size_bytes / etcdha_member_db_quota_bytes) > 0.95
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: The db of {{ $labels.member }} of {{ $labels.cluster }} has {{ $value | humanizePercentage }} of its quota.
      description: >-
        At the quota, etcd refuses writes. To release the free space in the file: etcdha member defrag.
        If that frees little, etcdha member status says how to find what fills it, and how to raise the quota.

  - alert: EtcdhaCertificateNearExpiry
    expr: |-
      min by (cluster, certificate) (etcdha_certificate_expiry_timestamp_seconds) - time() < 30 * 86400 >= 7 * 86400
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The certificate {{ $labels.certificate }} of {{ $labels.cluster }} expires in {{ $value | humanizeDuration }}.
      description: >-
        With an expired certificate, members and clients cannot connect. Run etcdha member restart --ssh --renew-certificates.
        With kubeadm, also run kubeadm certs renew all and etcdha host restart apiserver clients, on one node at a time.

  - alert: EtcdhaCertificateExpires
    expr: |-
      min by (cluster, certificate) (etcdha_certificate_expiry_timestamp_seconds) - time() < 7 * 86400
    labels: {severity: critical}
    annotations:
      summary: >-
        The certificate {{ $labels.certificate }} of {{ $labels.cluster }}
        {{ if lt $value 0.0 }}has expired{{ else }}expires in {{ $value | humanizeDuration }}{{ end }}.
      description: >-
        With an expired certificate, members and clients cannot connect. Run etcdha member restart --ssh --renew-certificates.
        With kubeadm, also run kubeadm certs renew all and etcdha host restart apiserver clients, on one node at a time.
        If it has already expired on kubeadm's nodes, run etcdha recover instead.

- name: etcdha-daemon
  rules:
  - alert: EtcdhaAbsent
    expr: absent(etcdha_build_info)
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: No instance of etcdha is up.
      description: >-
        No backups are taken, and no other alert of etcdha can fire. On each host: systemctl status etcdha.
        In Kubernetes: kubectl get pods -A -l app.kubernetes.io/name=etcdha

  # Compares with the largest number of instances that were up for half an hour within the last day. A rollout with one
  # more instance therefore does not raise the alert. Removing an instance on purpose raises it for a day.
  - alert: EtcdhaInstanceMissing
    expr: count(etcdha_build_info) < max_over_time(min_over_time(count(etcdha_build_info)[30m:5m])[1d:10m])
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Fewer instances of etcdha are up than before; {{ $value }} are left.
      description: >-
        If more of them fail, no backups are taken. On each host: systemctl status etcdha.
        In Kubernetes: kubectl get pods -A -l app.kubernetes.io/name=etcdha

  # Without quorum no instance can be elected. Other alerts cover that.
  - alert: EtcdhaNoActiveInstance
    expr: |-
      max by (cluster) (etcdha_cluster_active) == 0
        unless on (cluster) (max by (cluster) (etcdha_cluster_has_quorum) == 0 or max by (cluster) (etcdha_cluster_up) == 0)
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: No instance runs the jobs of {{ $labels.cluster }}.
      description: >-
        The instances cannot get the lock of their election. Their logs have the reason: journalctl -u etcdha.
        To take a backup meanwhile: etcdha daemon --once snapshot --leader-elect=false --config /etc/etcdha/config.yaml
        --cluster {{ $labels.cluster }}

  # When another instance becomes active, both can look active until the next scrape.
  - alert: EtcdhaSeveralActiveInstances
    expr: sum by (cluster) (etcdha_cluster_active) > 1
    for: 3m
    labels: {severity: critical}
    annotations:
      summary: '{{ $value }} instances run the jobs of {{ $labels.cluster }}.'
      description: >-
        Only one instance may do so. If two clusters are named {{ $labels.cluster }}, rename one. Otherwise, stop all
        instances except one until you know the cause, and keep their logs: systemctl stop etcdha

  - alert: EtcdhaDoubledRun
    expr: sum by (cluster, job_name) (etcdha_job_running) > 1
    for: 3m
    labels: {severity: critical}
    annotations:
      summary: '{{ $value }} instances run {{ $labels.job_name }} of {{ $labels.cluster }} at the same time.'
      description: >-
        Only one instance may do so. If two clusters are named {{ $labels.cluster }}, rename one. Otherwise, stop all
        instances except one until you know the cause, and keep their logs: systemctl stop etcdha

  - alert: EtcdhaJobFailing
    expr: |-
      max by (cluster, job_name) (
        etcdha_job_last_failure_timestamp_seconds{job_name=~"snapshot|prune|defrag"}
          or etcdha_job_last_failure_timestamp_seconds{job_name=~"verify|verify-sample|verify-foreign|rehearse",kind!="verification"}
      ) >= max by (cluster, job_name) (etcdha_job_last_run_timestamp_seconds)
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The job {{ $labels.job_name }} of {{ $labels.cluster }} has failed.
      description: >-
        The page of etcdha has the error and its hint. The job runs again at its next slot. To do its work now:
        {{ if eq $labels.job_name "prune" }}etcdha snapshot prune, with the flags of its store
        {{- else if eq $labels.job_name "defrag" }}etcdha member defrag, with the flags of the cluster
        {{- else }}etcdha daemon --once {{ $labels.job_name }} --config /etc/etcdha/config.yaml --cluster {{ $labels.cluster }}{{ end }}

  # Findings that you accept belong into audit.skip of the configuration.
  - alert: EtcdhaAuditFailing
    expr: |-
      max by (cluster) (etcdha_job_last_failure_timestamp_seconds{job_name="audit"})
        >= max by (cluster) (etcdha_job_last_run_timestamp_seconds{job_name="audit"})
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The audit of {{ $labels.cluster }} has failed.
      description: >-
        {{ with printf "max(etcdha_audit_checks{cluster=%q,verdict=\"fail\"}) > 0" $labels.cluster | query -}}
        {{ . | first | value }} of its checks failed: the loss of one node stops something, or something does not work now.{{ else }}It could not be made.{{ end }}
        The page of etcdha has the reasons, and what to do about them. To audit again:
        etcdha daemon --once audit --config /etc/etcdha/config.yaml --cluster {{ $labels.cluster }}

  - alert: EtcdhaJobOverdue
    expr: min by (cluster, job_name) (etcdha_job_overdue{job_name=~"prune|defrag|audit"}) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The job {{ $labels.job_name }} of {{ $labels.cluster }} does not run.
      description: >-
        Two of its slots have passed without a run. To do its work now, with the flags of the cluster:
        {{ if eq $labels.job_name "prune" }}etcdha snapshot prune{{ else if eq $labels.job_name "audit" }}etcdha audit{{ else }}etcdha member defrag{{ end }}

  - alert: EtcdhaConfigNotLoaded
    expr: count(etcdha_config_last_load_successful == 0) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A configuration file of etcdha has errors, and an older one is in use.
      description: >-
        On{{ range query "etcdha_config_last_load_successful == 0" | sortByLabel "instance" }} {{ .Labels.instance }}{{ end }}.
        To see every error with its line: etcdha daemon check --config /etc/etcdha/config.yaml

  - alert: EtcdhaNotificationsFailing
    expr: sum by (webhook) (increase(etcdha_notifications_total{result="failed"}[1h])) > 0
    labels: {severity: warning}
    annotations:
      summary: The webhook {{ $labels.webhook }} did not receive a failure or a recovery.
      description: >-
        It did not accept the event in time, or rejected it. The page of etcdha shows what happened. The logs of the
        instances have the reason: journalctl -u etcdha
