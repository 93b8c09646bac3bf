# Situations in which each alert fires, and in which it does not. Run: promtool test rules etcdha.rules.test.yaml
#
# Three instances show the same cluster, as they do: cp-1 is often the active one.
rule_files: [etcdha.rules.yaml]
evaluation_interval: 1m

tests:

- name: 'a backup is overdue: all instances know it, and that is one alert'
  interval: 1m
  input_series:
  - {series: 'etcdha_backup_overdue{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '0x30 1x60'}
  - {series: 'etcdha_backup_overdue{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '0x30 1x60'}
  - {series: 'etcdha_backup_overdue{cluster="production", store="s3", instance="cp-3", job="etcdha"}', values: '0x30 1x60'}
  - {series: 'etcdha_backup_last_success_age_seconds{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '3600+60x90'}
  - {series: 'etcdha_backup_last_success_age_seconds{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '3600+60x90'}
  - {series: 'etcdha_backup_last_success_age_seconds{cluster="production", store="s3", instance="cp-3", job="etcdha"}', values: '3600+60x90'}
  alert_rule_test:
  - {alertname: EtcdhaBackupOverdue, eval_time: 40m}
  - alertname: EtcdhaBackupOverdue
    eval_time: 50m
    exp_alerts:
    - exp_labels: {cluster: production, store: s3, severity: critical}
      exp_annotations:
        summary: >-
          The backup of production in s3 is overdue.
        description: >-
          Two slots of the job snapshot have passed, and no instance knows of a new backup in the store. The newest one is 1h 50m
          0s old. The page of etcdha has the last error and its hint. To take one now: etcdha daemon --once snapshot --config /etc/etcdha/config.yaml --cluster production

- name: 'a backup is late, but comes within the quarter of an hour'
  interval: 1m
  input_series:
  - {series: 'etcdha_backup_overdue{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '0x30 1x10 0x60'}
  - {series: 'etcdha_backup_overdue{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '0x30 1x10 0x60'}
  - {series: 'etcdha_backup_overdue{cluster="production", store="s3", instance="cp-3", job="etcdha"}', values: '0x30 1x10 0x60'}
  alert_rule_test:
  - {alertname: EtcdhaBackupOverdue, eval_time: 42m}
  - {alertname: EtcdhaBackupOverdue, eval_time: 60m}

- name: 'one instance has lost sight of the store, and its ages are old; the others have seen the newer backup'
  interval: 1m
  input_series:
  - {series: 'etcdha_backup_overdue{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '1x60'}
  - {series: 'etcdha_backup_overdue{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '0x60'}
  - {series: 'etcdha_backup_overdue{cluster="production", store="s3", instance="cp-3", job="etcdha"}', values: '0x60'}
  - {series: 'etcdha_store_up{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '0x60'}
  - {series: 'etcdha_store_up{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '1x60'}
  - {series: 'etcdha_store_up{cluster="production", store="s3", instance="cp-3", job="etcdha"}', values: '1x60'}
  alert_rule_test:
  - {alertname: EtcdhaBackupOverdue, eval_time: 50m}
  - {alertname: EtcdhaStoreDown, eval_time: 50m}

- name: 'the capture stops; the standby has not read the store since'
  interval: 1m
  input_series:
  - {series: 'etcdha_capture_behind{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '0x12 1x10'}
  - {series: 'etcdha_capture_behind{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '0x16 1x6'}
  - {series: 'etcdha_capture_loss_seconds{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '1x10 60+60x12'}
  - {series: 'etcdha_capture_loss_seconds{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '200x10 260+60x12'}
  alert_rule_test:
  - {alertname: EtcdhaCaptureBehind, eval_time: 15m}
  - alertname: EtcdhaCaptureBehind
    eval_time: 16m
    exp_alerts:
    - exp_labels: {cluster: production, store: s3, severity: warning}
      exp_annotations:
        summary: >-
          The changes of production do not reach s3.
        description: >-
          A restore from this store would lose up to 6m 0s. The page of the active instance has the error and its hint.
          To check the cluster and the store: etcdha daemon check --config /etc/etcdha/config.yaml

- name: 'the capture is behind for two minutes, and later has no quorum to capture from'
  interval: 1m
  input_series:
  - {series: 'etcdha_capture_behind{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '0x5 1x1 0x10 1x20'}
  - {series: 'etcdha_cluster_has_quorum{cluster="production", instance="cp-1", job="etcdha"}', values: '1x16 0x22'}
  alert_rule_test:
  - {alertname: EtcdhaCaptureBehind, eval_time: 7m}
  - {alertname: EtcdhaCaptureBehind, eval_time: 35m}

- name: 'each host has its own directory, and only that of the active instance gets the changes'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-1", job="etcdha"}', values: '1x20'}
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-2", job="etcdha"}', values: '0x20'}
  - {series: 'etcdha_capture_behind{cluster="production", store="local", instance="cp-1", job="etcdha"}', values: '0x20'}
  - {series: 'etcdha_capture_behind{cluster="production", store="local", instance="cp-2", job="etcdha"}', values: '1x20'}
  alert_rule_test:
  - {alertname: EtcdhaCaptureBehind, eval_time: 15m}

- name: 'the capture finds damage, which a standby does not see'
  interval: 1m
  input_series:
  - {series: 'etcdha_capture_damaged{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '0x5 1x10'}
  - {series: 'etcdha_capture_damaged{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '0x16'}
  alert_rule_test:
  - {alertname: EtcdhaCaptureDamaged, eval_time: 5m}
  - alertname: EtcdhaCaptureDamaged
    eval_time: 10m
    exp_alerts:
    - exp_labels: {cluster: production, store: s3, severity: warning}
      exp_annotations:
        summary: >-
          Captured changes of production in s3 are damaged or missing.
        description: >-
          The moments from the damage to the next backup cannot be restored from this store. The alert ends when prune has removed
          that time. To check the newest moment: etcdha snapshot verify now --store URL --cluster production

- name: 'the second site stops following'
  interval: 1m
  input_series:
  - {series: 'etcdha_standby_ready{cluster="production", instance="site-b"}', values: '1x5 0x15'}
  alert_rule_test:
  - {alertname: EtcdhaStandbyBehind, eval_time: 12m}
  - alertname: EtcdhaStandbyBehind
    eval_time: 18m
    exp_alerts:
    - exp_labels: {cluster: production, instance: site-b, severity: warning}
      exp_annotations:
        summary: The standby db on site-b is not up to date.
        description: >-
          A failover without the store would lose the changes since it stopped. The log of etcdha restore follow says why.

- name: 'an instance gets the wrong identity'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_wrong_identity{cluster="production", instance="cp-1"}', values: '_x5 1x5'}
  alert_rule_test:
  - {alertname: EtcdhaWrongIdentity, eval_time: 3m}
  - alertname: EtcdhaWrongIdentity
    eval_time: 7m
    exp_alerts:
    - exp_labels: {cluster: production, severity: critical}
      exp_annotations:
        summary: The key of the daemon does not open the backups of production.
        description: >-
          Nothing proves that anybody can restore them. Give the private key of one of the recipients in identityFiles.

- name: 'a new cluster has no backup at all'
  interval: 1m
  input_series:
  - {series: 'etcdha_backup_overdue{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '1x60'}
  - {series: 'etcdha_backup_overdue{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '1x60'}
  - {series: 'etcdha_backup_overdue{cluster="production", store="s3", instance="cp-3", job="etcdha"}', values: '1x60'}
  - {series: 'etcdha_backup_last_success_timestamp_seconds{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '0x60'}
  - {series: 'etcdha_backup_last_success_timestamp_seconds{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '0x60'}
  - {series: 'etcdha_backup_last_success_timestamp_seconds{cluster="production", store="s3", instance="cp-3", job="etcdha"}', values: '0x60'}
  alert_rule_test:
  - alertname: EtcdhaBackupOverdue
    eval_time: 20m
    exp_alerts:
    - exp_labels: {cluster: production, store: s3, severity: critical}
      exp_annotations:
        summary: >-
          The backup of production in s3 is overdue.
        description: >-
          Two slots of the job snapshot have passed, and no instance knows of a new backup in the store. There is none, or the store could not be read since the start.
          The page of etcdha has the last error and its hint. To take one now: etcdha daemon --once snapshot --config /etc/etcdha/config.yaml --cluster production

- name: 'the active instance is gone; the standbys go on to tell the age'
  interval: 1m
  input_series:
  - {series: 'etcdha_backup_overdue{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '0x10 stale'}
  - {series: 'etcdha_backup_overdue{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '0x30 1x60'}
  - {series: 'etcdha_backup_overdue{cluster="production", store="s3", instance="cp-3", job="etcdha"}', values: '0x30 1x60'}
  - {series: 'etcdha_backup_last_success_age_seconds{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '3600+60x90'}
  alert_rule_test:
  - alertname: EtcdhaBackupOverdue
    eval_time: 50m
    exp_alerts:
    - exp_labels: {cluster: production, store: s3, severity: critical}
      exp_annotations:
        summary: >-
          The backup of production in s3 is overdue.
        description: >-
          Two slots of the job snapshot have passed, and no instance knows of a new backup in the store. The newest one is 1h 50m
          0s old. The page of etcdha has the last error and its hint. To take one now: etcdha daemon --once snapshot --config /etc/etcdha/config.yaml --cluster production

- name: 'one of two stores has a damaged backup; an instance that cannot read it does not know'
  interval: 1m
  input_series:
  - {series: 'etcdha_store_damaged_backups{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '0x10 2x30'}
  - {series: 'etcdha_store_damaged_backups{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_store_damaged_backups{cluster="production", store="local", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_store_damaged_backups{cluster="production", store="local", instance="cp-2", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_store_damaged_backups{cluster="production", store="local", instance="cp-3", job="etcdha"}', values: '0x40'}
  alert_rule_test:
  - {alertname: EtcdhaBackupDamaged, eval_time: 5m}
  - alertname: EtcdhaBackupDamaged
    eval_time: 20m
    exp_alerts:
    - exp_labels: {cluster: production, store: s3, severity: critical}
      exp_annotations:
        summary: >-
          2 of the backups of production in s3 were found damaged.
        description: >-
          Damaged backups are not restored by default, and do not count for retention. To see which ones, and what is
          wrong: etcdha snapshot list --store URL --cluster production, then etcdha snapshot verify ID with the same flags

- name: 'verify-sample fails, and is well again with the next run; a standby reads each record later'
  interval: 1m
  input_series:
  - {series: 'etcdha_job_last_run_timestamp_seconds{cluster="production", job_name="verify-sample", instance="cp-1", job="etcdha"}', values: '1000x10 2000x20 3000x30'}
  - {series: 'etcdha_job_last_failure_timestamp_seconds{cluster="production", job_name="verify-sample", kind="verification", instance="cp-1", job="etcdha"}', values: '_x11 2000x20 stale'}
  - {series: 'etcdha_job_last_run_timestamp_seconds{cluster="production", job_name="verify-sample", instance="cp-2", job="etcdha"}', values: '1000x15 2000x20 3000x25'}
  - {series: 'etcdha_job_last_failure_timestamp_seconds{cluster="production", job_name="verify-sample", kind="verification", instance="cp-2", job="etcdha"}', values: '_x16 2000x20 stale'}
  alert_rule_test:
  - {alertname: EtcdhaVerificationFailing, eval_time: 10m}
  - alertname: EtcdhaVerificationFailing
    eval_time: 12m
    exp_alerts:
    - exp_labels: {cluster: production, job_name: verify-sample, severity: critical}
      exp_annotations:
        summary: >-
          The verification of the backups of production has found damage.
        description: >-
          The last run of verify-sample found a faulty backup. The page of etcdha has the error. To run it again: etcdha daemon --once verify-sample --config /etc/etcdha/config.yaml --cluster production
  - alertname: EtcdhaVerificationFailing
    eval_time: 30m
    exp_alerts:
    - exp_labels: {cluster: production, job_name: verify-sample, severity: critical}
      exp_annotations:
        summary: >-
          The verification of the backups of production has found damage.
        description: >-
          The last run of verify-sample found a faulty backup. The page of etcdha has the error. To run it again: etcdha daemon --once verify-sample --config /etc/etcdha/config.yaml --cluster production
  - {alertname: EtcdhaVerificationFailing, eval_time: 33m}

- name: 'rehearse fails, and is well again with the next run; a standby reads each record later'
  interval: 1m
  input_series:
  - {series: 'etcdha_job_last_run_timestamp_seconds{cluster="production", job_name="rehearse", instance="cp-1", job="etcdha"}', values: '1000x10 2000x20 3000x30'}
  - {series: 'etcdha_job_last_failure_timestamp_seconds{cluster="production", job_name="rehearse", kind="verification", instance="cp-1", job="etcdha"}', values: '_x11 2000x20 stale'}
  - {series: 'etcdha_job_last_run_timestamp_seconds{cluster="production", job_name="rehearse", instance="cp-2", job="etcdha"}', values: '1000x15 2000x20 3000x25'}
  - {series: 'etcdha_job_last_failure_timestamp_seconds{cluster="production", job_name="rehearse", kind="verification", instance="cp-2", job="etcdha"}', values: '_x16 2000x20 stale'}
  alert_rule_test:
  - {alertname: EtcdhaRehearsalFailing, eval_time: 10m}
  - alertname: EtcdhaRehearsalFailing
    eval_time: 12m
    exp_alerts:
    - exp_labels: {cluster: production, job_name: rehearse, severity: critical}
      exp_annotations:
        summary: >-
          A backup of production failed its rehearsal.
        description: >-
          The page of etcdha shows the failed stage and its error. To rehearse the newest backup again: etcdha daemon --once rehearse --config /etc/etcdha/config.yaml --cluster production
  - alertname: EtcdhaRehearsalFailing
    eval_time: 30m
    exp_alerts:
    - exp_labels: {cluster: production, job_name: rehearse, severity: critical}
      exp_annotations:
        summary: >-
          A backup of production failed its rehearsal.
        description: >-
          The page of etcdha shows the failed stage and its error. To rehearse the newest backup again: etcdha daemon --once rehearse --config /etc/etcdha/config.yaml --cluster production
  - {alertname: EtcdhaRehearsalFailing, eval_time: 33m}

- name: 'verify does not run: no instance knows of a run'
  interval: 1m
  input_series:
  - {series: 'etcdha_job_overdue{cluster="production", job_name="verify", instance="cp-1", job="etcdha"}', values: '0x10 1x40'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="verify", instance="cp-2", job="etcdha"}', values: '0x10 1x40'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="verify", instance="cp-3", job="etcdha"}', values: '0x10 1x40'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="defrag", instance="cp-1", job="etcdha"}', values: '0x50'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="defrag", instance="cp-2", job="etcdha"}', values: '0x50'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="defrag", instance="cp-3", job="etcdha"}', values: '0x50'}
  alert_rule_test:
  - {alertname: EtcdhaVerificationOverdue, eval_time: 20m}
  - alertname: EtcdhaVerificationOverdue
    eval_time: 30m
    exp_alerts:
    - exp_labels: {cluster: production, job_name: verify, severity: warning}
      exp_annotations:
        summary: >-
          The backups of production are not verified.
        description: >-
          Two slots of the job verify have passed without a run. To run it now: etcdha daemon --once verify --config /etc/etcdha/config.yaml --cluster production

- name: 'verify runs, and one instance does not know it'
  interval: 1m
  input_series:
  - {series: 'etcdha_job_overdue{cluster="production", job_name="verify", instance="cp-1", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="verify", instance="cp-2", job="etcdha"}', values: '0x40'}
  alert_rule_test:
  - {alertname: EtcdhaVerificationOverdue, eval_time: 30m}

- name: 'rehearse does not run: no instance knows of a run'
  interval: 1m
  input_series:
  - {series: 'etcdha_job_overdue{cluster="production", job_name="rehearse", instance="cp-1", job="etcdha"}', values: '0x10 1x40'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="rehearse", instance="cp-2", job="etcdha"}', values: '0x10 1x40'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="rehearse", instance="cp-3", job="etcdha"}', values: '0x10 1x40'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="defrag", instance="cp-1", job="etcdha"}', values: '0x50'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="defrag", instance="cp-2", job="etcdha"}', values: '0x50'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="defrag", instance="cp-3", job="etcdha"}', values: '0x50'}
  alert_rule_test:
  - {alertname: EtcdhaRehearsalOverdue, eval_time: 20m}
  - alertname: EtcdhaRehearsalOverdue
    eval_time: 30m
    exp_alerts:
    - exp_labels: {cluster: production, job_name: rehearse, severity: warning}
      exp_annotations:
        summary: >-
          No backup of production is rehearsed.
        description: >-
          Two slots of the job rehearse have passed without a run. To rehearse the newest backup now: etcdha daemon --once rehearse --config /etc/etcdha/config.yaml --cluster production

- name: 'rehearse runs, and one instance does not know it'
  interval: 1m
  input_series:
  - {series: 'etcdha_job_overdue{cluster="production", job_name="rehearse", instance="cp-1", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="rehearse", instance="cp-2", job="etcdha"}', values: '0x40'}
  alert_rule_test:
  - {alertname: EtcdhaRehearsalOverdue, eval_time: 30m}

- name: 'prune does not run: no instance knows of a run'
  interval: 1m
  input_series:
  - {series: 'etcdha_job_overdue{cluster="production", job_name="prune", instance="cp-1", job="etcdha"}', values: '0x10 1x40'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="prune", instance="cp-2", job="etcdha"}', values: '0x10 1x40'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="prune", instance="cp-3", job="etcdha"}', values: '0x10 1x40'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="defrag", instance="cp-1", job="etcdha"}', values: '0x50'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="defrag", instance="cp-2", job="etcdha"}', values: '0x50'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="defrag", instance="cp-3", job="etcdha"}', values: '0x50'}
  alert_rule_test:
  - {alertname: EtcdhaJobOverdue, eval_time: 20m}
  - alertname: EtcdhaJobOverdue
    eval_time: 30m
    exp_alerts:
    - exp_labels: {cluster: production, job_name: prune, severity: warning}
      exp_annotations:
        summary: >-
          The job prune of production does not run.
        description: >-
          Two of its slots have passed without a run. To do its work now, with the flags of the cluster: etcdha snapshot prune

- name: 'prune runs, and one instance does not know it'
  interval: 1m
  input_series:
  - {series: 'etcdha_job_overdue{cluster="production", job_name="prune", instance="cp-1", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_job_overdue{cluster="production", job_name="prune", instance="cp-2", job="etcdha"}', values: '0x40'}
  alert_rule_test:
  - {alertname: EtcdhaJobOverdue, eval_time: 30m}

- name: 'a prune fails; a snapshot that fails once is caught up in its window'
  interval: 1m
  input_series:
  - {series: 'etcdha_job_last_run_timestamp_seconds{cluster="production", job_name="prune", instance="cp-1", job="etcdha"}', values: '1000x10 2000x30'}
  - {series: 'etcdha_job_last_run_timestamp_seconds{cluster="production", job_name="prune", instance="cp-2", job="etcdha"}', values: '1000x10 2000x30'}
  - {series: 'etcdha_job_last_run_timestamp_seconds{cluster="production", job_name="prune", instance="cp-3", job="etcdha"}', values: '1000x10 2000x30'}
  - {series: 'etcdha_job_last_failure_timestamp_seconds{cluster="production", job_name="prune", kind="store", instance="cp-1", job="etcdha"}', values: '_x11 2000x30'}
  - {series: 'etcdha_job_last_failure_timestamp_seconds{cluster="production", job_name="prune", kind="store", instance="cp-2", job="etcdha"}', values: '_x11 2000x30'}
  - {series: 'etcdha_job_last_failure_timestamp_seconds{cluster="production", job_name="prune", kind="store", instance="cp-3", job="etcdha"}', values: '_x11 2000x30'}
  - {series: 'etcdha_job_last_run_timestamp_seconds{cluster="production", job_name="snapshot", instance="cp-1", job="etcdha"}', values: '1000x10 2000x3 3000x27'}
  - {series: 'etcdha_job_last_run_timestamp_seconds{cluster="production", job_name="snapshot", instance="cp-2", job="etcdha"}', values: '1000x10 2000x3 3000x27'}
  - {series: 'etcdha_job_last_run_timestamp_seconds{cluster="production", job_name="snapshot", instance="cp-3", job="etcdha"}', values: '1000x10 2000x3 3000x27'}
  - {series: 'etcdha_job_last_failure_timestamp_seconds{cluster="production", job_name="snapshot", kind="store", instance="cp-1", job="etcdha"}', values: '_x11 2000x3 stale'}
  - {series: 'etcdha_job_last_failure_timestamp_seconds{cluster="production", job_name="snapshot", kind="store", instance="cp-2", job="etcdha"}', values: '_x11 2000x3 stale'}
  - {series: 'etcdha_job_last_failure_timestamp_seconds{cluster="production", job_name="snapshot", kind="store", instance="cp-3", job="etcdha"}', values: '_x11 2000x3 stale'}
  alert_rule_test:
  - {alertname: EtcdhaJobFailing, eval_time: 13m}
  - alertname: EtcdhaJobFailing
    eval_time: 20m
    exp_alerts:
    - exp_labels: {cluster: production, job_name: prune, severity: warning}
      exp_annotations:
        summary: >-
          The job prune of production has failed.
        description: >-
          The page of etcdha has the error and its hint. The job runs again at its next slot. To do its work now: etcdha snapshot prune, with the flags of its store

- name: 'a defragmentation fails, and is well again with the next run; a standby reads each record later'
  interval: 1m
  input_series:
  - {series: 'etcdha_job_last_run_timestamp_seconds{cluster="production", job_name="defrag", instance="cp-1", job="etcdha"}', values: '1000x10 2000x20 3000x30'}
  - {series: 'etcdha_job_last_failure_timestamp_seconds{cluster="production", job_name="defrag", kind="store", instance="cp-1", job="etcdha"}', values: '_x11 2000x20 stale'}
  - {series: 'etcdha_job_last_run_timestamp_seconds{cluster="production", job_name="defrag", instance="cp-2", job="etcdha"}', values: '1000x25 2000x25'}
  - {series: 'etcdha_job_last_failure_timestamp_seconds{cluster="production", job_name="defrag", kind="store", instance="cp-2", job="etcdha"}', values: '_x26 2000x25'}
  alert_rule_test:
  - {alertname: EtcdhaJobFailing, eval_time: 14m}
  - alertname: EtcdhaJobFailing
    eval_time: 20m
    exp_alerts:
    - exp_labels: {cluster: production, job_name: defrag, severity: warning}
      exp_annotations:
        summary: >-
          The job defrag of production has failed.
        description: >-
          The page of etcdha has the error and its hint. The job runs again at its next slot. To do its work now: etcdha member defrag, with the flags of the cluster
  - {alertname: EtcdhaJobFailing, eval_time: 45m}

- name: 'checks of an audit fail, and pass the next day; a standby reads each record later'
  interval: 1m
  input_series:
  - {series: 'etcdha_job_last_run_timestamp_seconds{cluster="production", job_name="audit", instance="cp-1", job="etcdha"}', values: '1000x10 2000x20 3000x30'}
  - {series: 'etcdha_job_last_failure_timestamp_seconds{cluster="production", job_name="audit", kind="other", instance="cp-1", job="etcdha"}', values: '_x11 2000x20 stale'}
  - {series: 'etcdha_audit_checks{cluster="production", verdict="fail", instance="cp-1", job="etcdha"}', values: '0x10 2x20 0x30'}
  - {series: 'etcdha_job_last_run_timestamp_seconds{cluster="production", job_name="audit", instance="cp-2", job="etcdha"}', values: '1000x25 2000x25'}
  - {series: 'etcdha_job_last_failure_timestamp_seconds{cluster="production", job_name="audit", kind="other", instance="cp-2", job="etcdha"}', values: '_x26 2000x25'}
  alert_rule_test:
  - {alertname: EtcdhaAuditFailing, eval_time: 14m}
  - {alertname: EtcdhaJobFailing, eval_time: 20m}
  - alertname: EtcdhaAuditFailing
    eval_time: 20m
    exp_alerts:
    - exp_labels: {cluster: production, severity: warning}
      exp_annotations:
        summary: >-
          The audit of production has failed.
        description: >-
          2 of its checks failed: the loss of one node stops something, or something does not work now. The page of etcdha has the reasons, and what to do about them. To audit again: etcdha daemon --once audit --config /etc/etcdha/config.yaml --cluster production
  - {alertname: EtcdhaAuditFailing, eval_time: 45m}

- name: 'no instance can read a store'
  interval: 1m
  input_series:
  - {series: 'etcdha_store_up{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '1x10 0x40'}
  - {series: 'etcdha_store_up{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '1x10 0x40'}
  - {series: 'etcdha_store_up{cluster="production", store="s3", instance="cp-3", job="etcdha"}', values: '1x10 0x40'}
  - {series: 'etcdha_store_up{cluster="production", store="local", instance="cp-1", job="etcdha"}', values: '1x50'}
  alert_rule_test:
  - {alertname: EtcdhaAllStoresDown, eval_time: 40m}
  - {alertname: EtcdhaStoreDown, eval_time: 20m}
  - alertname: EtcdhaStoreDown
    eval_time: 30m
    exp_alerts:
    - exp_labels: {cluster: production, store: s3, severity: warning}
      exp_annotations:
        summary: >-
          No instance can read the store s3 of production.
        description: >-
          New backups cannot be stored there, and the backups in the store cannot be restored now. To see why: etcdha daemon
          check --config /etc/etcdha/config.yaml

- name: 'no instance can read any store'
  interval: 1m
  input_series:
  - {series: 'etcdha_store_up{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '1x10 0x40'}
  - {series: 'etcdha_store_up{cluster="production", store="local", instance="cp-1", job="etcdha"}', values: '1x10 0x40'}
  - {series: 'etcdha_store_up{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '1x10 0x40'}
  alert_rule_test:
  - {alertname: EtcdhaAllStoresDown, eval_time: 20m}
  - {alertname: EtcdhaStoreDown, eval_time: 30m}
  - alertname: EtcdhaAllStoresDown
    eval_time: 30m
    exp_alerts:
    - exp_labels: {cluster: production, severity: critical}
      exp_annotations:
        summary: >-
          No instance can read any store of production.
        description: >-
          Backups can be neither taken nor restored. To see why:
          etcdha daemon check --config /etc/etcdha/config.yaml

- name: 'a store hangs: two instances read it no more, and a third one still does; then none'
  interval: 1m
  input_series:
  - {series: 'etcdha_store_last_read_timestamp_seconds{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '0+60x10 600x60'}
  - {series: 'etcdha_store_last_read_timestamp_seconds{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '0+60x30 1800x40'}
  - {series: 'etcdha_store_up{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '1x15 stale'}
  - {series: 'etcdha_store_up{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '1x35 stale'}
  - {series: 'etcdha_cluster_last_observation_timestamp_seconds{cluster="production", instance="cp-1", job="etcdha"}', values: '0+60x70'}
  alert_rule_test:
  - {alertname: EtcdhaStoreNotRead, eval_time: 30m}
  - alertname: EtcdhaStoreNotRead
    eval_time: 50m
    exp_alerts:
    - exp_labels: {cluster: production, store: s3, severity: warning}
      exp_annotations:
        summary: >-
          No instance has read the store s3 of production for 20m 0s.
        description: >-
          The store returns neither data nor an error, like a network file system that hangs. To check it:
          etcdha snapshot list --store URL --cluster production

- name: 'the instances answer, and look at nothing any more'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_last_observation_timestamp_seconds{cluster="production", instance="cp-1", job="etcdha"}', values: '0+60x10 600x60'}
  - {series: 'etcdha_cluster_last_observation_timestamp_seconds{cluster="production", instance="cp-2", job="etcdha"}', values: '0+60x30 1800x40'}
  - {series: 'etcdha_store_last_read_timestamp_seconds{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '0+60x30 1800x40'}
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-1", job="etcdha"}', values: '1x15 stale'}
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-2", job="etcdha"}', values: '1x35 stale'}
  alert_rule_test:
  - {alertname: EtcdhaNotObserved, eval_time: 30m}
  - {alertname: EtcdhaStoreNotRead, eval_time: 60m}
  - alertname: EtcdhaNotObserved
    eval_time: 50m
    exp_alerts:
    - exp_labels: {cluster: production, severity: critical}
      exp_annotations:
        summary: >-
          No instance has observed the members of production for 20m 0s.
        description: >-
          The state of the members is unknown. The instances are up, but they hang. Read their logs, then restart them
          one after the other. To check the members yourself: etcdha member status

- name: 'the members are out of sight, which is known'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_last_observation_timestamp_seconds{cluster="production", instance="cp-1", job="etcdha"}', values: '0x60'}
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-1", job="etcdha"}', values: '0x60'}
  alert_rule_test:
  - {alertname: EtcdhaNotObserved, eval_time: 50m}

- name: 'an overdue backup stays so when the instances are restarted and cannot read the store'
  interval: 1m
  input_series:
  - {series: 'etcdha_backup_overdue{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '1x30 stale _x4 1x60'}
  - {series: 'etcdha_backup_overdue{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '1x32 stale _x4 1x60'}
  alert_rule_test:
  - alertname: EtcdhaBackupOverdue
    eval_time: 34m
    exp_alerts: &unread
    - exp_labels: {cluster: production, store: s3, severity: critical}
      exp_annotations:
        summary: >-
          The backup of production in s3 is overdue.
        description: >-
          Two slots of the job snapshot have passed, and no instance knows of a new backup in the store. There is
          none, or the store could not be read since the start. The page of etcdha has the last error and its hint. To take one now: etcdha daemon --once snapshot --config /etc/etcdha/config.yaml --cluster production
  - {alertname: EtcdhaBackupOverdue, eval_time: 60m, exp_alerts: *unread}

- name: 'a verification and a rehearsal that could not be done prove nothing'
  interval: 1m
  input_series:
  - {series: 'etcdha_job_last_run_timestamp_seconds{cluster="production", job_name="verify", instance="cp-1", job="etcdha"}', values: '2000x40'}
  - {series: 'etcdha_job_last_failure_timestamp_seconds{cluster="production", job_name="verify", kind="store", instance="cp-1", job="etcdha"}', values: '2000x40'}
  - {series: 'etcdha_job_last_run_timestamp_seconds{cluster="production", job_name="rehearse", instance="cp-1", job="etcdha"}', values: '3000x40'}
  - {series: 'etcdha_job_last_failure_timestamp_seconds{cluster="production", job_name="rehearse", kind="deadline", instance="cp-1", job="etcdha"}', values: '3000x40'}
  alert_rule_test:
  - {alertname: EtcdhaVerificationFailing, eval_time: 30m}
  - {alertname: EtcdhaRehearsalFailing, eval_time: 30m}
  - alertname: EtcdhaJobFailing
    eval_time: 30m
    exp_alerts:
    - exp_labels: {cluster: production, job_name: verify, severity: warning}
      exp_annotations:
        summary: >-
          The job verify of production has failed.
        description: >-
          The page of etcdha has the error and its hint. The job runs again at its next slot. To do its work now: etcdha daemon --once verify --config /etc/etcdha/config.yaml --cluster production
    - exp_labels: {cluster: production, job_name: rehearse, severity: warning}
      exp_annotations:
        summary: >-
          The job rehearse of production has failed.
        description: >-
          The page of etcdha has the error and its hint. The job runs again at its next slot. To do its work now: etcdha daemon --once rehearse --config /etc/etcdha/config.yaml --cluster production

- name: 'a standby dies'
  interval: 5m
  input_series:
  - {series: 'etcdha_build_info{version="v1.0.0", instance="cp-1", job="etcdha"}', values: '1x100'}
  - {series: 'etcdha_build_info{version="v1.0.0", instance="cp-2", job="etcdha"}', values: '1x40 stale'}
  alert_rule_test:
  - {alertname: EtcdhaInstanceMissing, eval_time: 3h}
  - alertname: EtcdhaInstanceMissing
    eval_time: 5h
    exp_alerts:
    - exp_labels: {severity: warning}
      exp_annotations:
        summary: >-
          Fewer instances of etcdha are up than before; 1 are left.
        description: >-
          If more of them fail, no backups are taken. On each host: systemctl status etcdha.
          In Kubernetes: kubectl get pods -A -l app.kubernetes.io/name=etcdha

- name: 'a rollout has one instance more for some minutes'
  interval: 5m
  input_series:
  - {series: 'etcdha_build_info{version="v1.0.0", instance="cp-1", job="etcdha"}', values: '1x30 stale'}
  - {series: 'etcdha_build_info{version="v1.1.0", instance="cp-2", job="etcdha"}', values: '_x30 1x60'}
  - {series: 'etcdha_build_info{version="v1.0.0", instance="cp-3", job="etcdha"}', values: '1x33 stale'}
  - {series: 'etcdha_build_info{version="v1.1.0", instance="cp-4", job="etcdha"}', values: '_x29 1x60'}
  alert_rule_test:
  - {alertname: EtcdhaInstanceMissing, eval_time: 5h}

- name: 'a webhook was not told'
  interval: 1m
  input_series:
  - {series: 'etcdha_notifications_total{webhook="on-call", result="failed", instance="cp-1", job="etcdha"}', values: '0x10 1x100'}
  - {series: 'etcdha_notifications_total{webhook="on-call", result="sent", instance="cp-1", job="etcdha"}', values: '0x10 5x100'}
  - {series: 'etcdha_notifications_total{webhook="chat", result="failed", instance="cp-1", job="etcdha"}', values: '3x110'}
  alert_rule_test:
  - {alertname: EtcdhaNotificationsFailing, eval_time: 5m}
  - {alertname: EtcdhaNotificationsFailing, eval_time: 90m}
  - alertname: EtcdhaNotificationsFailing
    eval_time: 20m
    exp_alerts:
    - exp_labels: {webhook: on-call, severity: warning}
      exp_annotations:
        summary: >-
          The webhook on-call did not receive a failure or a recovery.
        description: >-
          It did not accept the event in time, or rejected it. The page of etcdha shows what happened. The logs of the
          instances have the reason: journalctl -u etcdha

- name: 'quorum is lost, and comes back'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_has_quorum{cluster="production", instance="cp-1", job="etcdha"}', values: '1x10 0x10 1x10'}
  - {series: 'etcdha_cluster_has_quorum{cluster="production", instance="cp-2", job="etcdha"}', values: '1x10 0x10 1x10'}
  - {series: 'etcdha_cluster_has_quorum{cluster="production", instance="cp-3", job="etcdha"}', values: '1x10 0x10 1x10'}
  - {series: 'etcdha_cluster_quorum_margin{cluster="production", instance="cp-1", job="etcdha"}', values: '1x10 -1x10 1x10'}
  - {series: 'etcdha_cluster_quorum_margin{cluster="production", instance="cp-2", job="etcdha"}', values: '1x10 -1x10 1x10'}
  - {series: 'etcdha_cluster_quorum_margin{cluster="production", instance="cp-3", job="etcdha"}', values: '1x10 -1x10 1x10'}
  - {series: 'etcdha_member_healthy{cluster="production", member="m1", instance="cp-1", job="etcdha"}', values: '1x10 0x10 1x10'}
  - {series: 'etcdha_member_healthy{cluster="production", member="m1", instance="cp-2", job="etcdha"}', values: '1x10 0x10 1x10'}
  - {series: 'etcdha_member_healthy{cluster="production", member="m1", instance="cp-3", job="etcdha"}', values: '1x10 0x10 1x10'}
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-1", job="etcdha"}', values: '0x30'}
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-2", job="etcdha"}', values: '0x30'}
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-3", job="etcdha"}', values: '0x30'}
  - {series: 'etcdha_emergency{cluster="production", instance="cp-1", job="etcdha"}', values: '0x30'}
  - {series: 'etcdha_emergency{cluster="production", instance="cp-2", job="etcdha"}', values: '0x30'}
  - {series: 'etcdha_emergency{cluster="production", instance="cp-3", job="etcdha"}', values: '0x30'}
  alert_rule_test:
  - {alertname: EtcdhaQuorumLost, eval_time: 11m}
  - alertname: EtcdhaQuorumLost
    eval_time: 13m
    exp_alerts:
    - exp_labels: {cluster: production, severity: critical}
      exp_annotations:
        summary: >-
          production has no quorum.
        description: >-
          Nothing can be written. If a majority of the members runs, check their load and the network between them first.
          To bring the cluster back, run on one of its hosts: etcdha recover
          (with k3s, RKE2, k0s, Talos or OpenShift, run etcdha status for the steps)
  - {alertname: EtcdhaQuorumLost, eval_time: 22m}
  - {alertname: EtcdhaMemberDown, eval_time: 18m}
  - {alertname: EtcdhaNoActiveInstance, eval_time: 18m}
  - {alertname: EtcdhaQuorumMarginZero, eval_time: 18m}

- name: 'a restart stops a member for half an hour, and is killed'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_quorum_margin{cluster="production", instance="cp-1"}', values: '0x45'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="cp-1", instance="cp-1"}', values: '0x45'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="cp-3", instance="cp-1"}', values: '0x45'}
  - {series: 'etcdha_member_healthy{cluster="production", member="cp-3", instance="cp-1"}', values: '0x45'}
  - {series: 'etcdha_cluster_planned{cluster="production", code="member-down", member="cp-3", instance="cp-1"}', values: '1x30 stale'}
  - {series: 'etcdha_cluster_planned{cluster="production", code="quorum-at-limit", instance="cp-1"}', values: '1x30 stale'}
  alert_rule_test:
  - {alertname: EtcdhaMemberDown, eval_time: 30m}
  - {alertname: EtcdhaQuorumMarginZero, eval_time: 30m}
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~"EtcdhaMemberDown|EtcdhaQuorumMarginZero"})
    eval_time: 40m
    exp_samples:
    - {labels: '{alertname="EtcdhaMemberDown"}', value: 1}
    - {labels: '{alertname="EtcdhaQuorumMarginZero"}', value: 1}

- name: 'a member was started anew on an empty disk, and two instances have found it'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_finding{cluster="production", code="other-cluster", severity="critical", instance="cp-1", job="etcdha"}', values: '_x10 1x30'}
  - {series: 'etcdha_cluster_finding{cluster="production", code="two-clusters", severity="critical", instance="cp-2", job="etcdha"}', values: '_x10 1x30'}
  - {series: 'etcdha_cluster_finding{cluster="production", code="histories-differ", severity="critical", instance="cp-2", job="etcdha"}', values: '_x10 1x70'}
  - {series: 'etcdha_cluster_finding{cluster="staging", code="clock-skew", severity="warning", instance="cp-1", job="etcdha"}', values: '1x70'}
  alert_rule_test:
  - {alertname: EtcdhaClusterFinding, eval_time: 50m}
  - alertname: EtcdhaClusterFinding
    eval_time: 65m
    exp_alerts:
    - exp_labels: {cluster: staging, code: clock-skew, severity: warning}
      exp_annotations:
        summary: >-
          Something is wrong with the members of staging (clock-skew).
        description: >-
          To see what, and what to do: etcdha member status
  - {alertname: EtcdhaTwoClusters, eval_time: 11m}
  - alertname: EtcdhaTwoClusters
    eval_time: 20m
    exp_alerts:
    - exp_labels: {cluster: production, severity: critical}
      exp_annotations:
        summary: >-
          Two etcd clusters answer as production.
        description: >-
          Data that is written to one is missing in the other. Usually, a member was started with its old flags on an
          empty disk. To see which one, and what to do: etcdha member status

- name: 'a key is missing on one host'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-1", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-2", job="etcdha"}', values: '1x5 0x40'}
  - {series: 'etcdha_cluster_up{cluster="staging", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_cluster_up{cluster="staging", instance="cp-2", job="etcdha"}', values: '0x40'}
  alert_rule_test:
  - {alertname: EtcdhaInstanceBlind, eval_time: 15m}
  - alertname: EtcdhaInstanceBlind
    eval_time: 30m
    exp_alerts:
    - exp_labels: {cluster: production, severity: warning}
      exp_annotations:
        summary: >-
          An instance cannot reach the members of production, but other instances can.
        description: >-
          On cp-2. It could not take over, or take an emergency backup of the member on its host. Its network or a
          missing file, such as a key, can be the cause. To find it, run on that host: etcdha daemon check --config /etc/etcdha/config.yaml

- name: 'one host is cut off: the others still see a quorum'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_has_quorum{cluster="production", instance="cp-1", job="etcdha"}', values: '0x30'}
  - {series: 'etcdha_cluster_has_quorum{cluster="production", instance="cp-2", job="etcdha"}', values: '1x30'}
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-1", job="etcdha"}', values: '0x30'}
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-2", job="etcdha"}', values: '1x30'}
  alert_rule_test:
  - {alertname: EtcdhaQuorumLost, eval_time: 20m}
  - {alertname: EtcdhaClusterOutOfSight, eval_time: 20m}

- name: 'quorum is lost, and what the members have was saved: there is one alert, which says both'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_has_quorum{cluster="production", instance="cp-1", job="etcdha"}', values: '0x30'}
  - {series: 'etcdha_cluster_has_quorum{cluster="production", instance="cp-2", job="etcdha"}', values: '0x30'}
  - {series: 'etcdha_cluster_has_quorum{cluster="production", instance="cp-3", job="etcdha"}', values: '0x30'}
  - {series: 'etcdha_emergency{cluster="production", instance="cp-1", job="etcdha"}', values: '0x5 1x25'}
  - {series: 'etcdha_emergency{cluster="production", instance="cp-2", job="etcdha"}', values: '0x6 1x24'}
  - {series: 'etcdha_emergency{cluster="production", instance="cp-3", job="etcdha"}', values: '0x30'}
  - {series: 'etcdha_emergency_saved{cluster="production", instance="cp-1", job="etcdha"}', values: '_x5 0x2 1x23'}
  - {series: 'etcdha_emergency_saved{cluster="production", instance="cp-2", job="etcdha"}', values: '_x6 0x4 1x20'}
  alert_rule_test:
  - {alertname: EtcdhaEmergency, eval_time: 5m}
  - alertname: EtcdhaEmergency
    eval_time: 8m
    exp_alerts:
    - exp_labels: {cluster: production, severity: critical}
      exp_annotations:
        summary: >-
          production has no quorum.
        description: >-
          Some members have no emergency backup yet. If the others have a quorum, the member is cut off from them: check its network and its peer certificates. If not, run on a host of the cluster: etcdha recover
          (with k3s, RKE2, k0s, Talos or OpenShift, run etcdha status for the steps)
  - alertname: EtcdhaEmergency
    eval_time: 15m
    exp_alerts:
    - exp_labels: {cluster: production, severity: critical}
      exp_annotations:
        summary: >-
          production has no quorum.
        description: >-
          Emergency backups of the members were saved. If the others have a quorum, the member is cut off from them: check its network and its peer certificates. If not, run on a host of the cluster: etcdha recover
          (with k3s, RKE2, k0s, Talos or OpenShift, run etcdha status for the steps)
  - alertname: EtcdhaQuorumLost
    eval_time: 4m
    exp_alerts:
    - exp_labels: {cluster: production, severity: critical}
      exp_annotations:
        summary: >-
          production has no quorum.
        description: >-
          Nothing can be written. If a majority of the members runs, check their load and the network between them first.
          To bring the cluster back, run on one of its hosts: etcdha recover
          (with k3s, RKE2, k0s, Talos or OpenShift, run etcdha status for the steps)
  - {alertname: EtcdhaQuorumLost, eval_time: 15m}

- name: 'the cluster was bootstrapped anew on an empty disk, and the members with the data come back'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_data_lost{cluster="production", instance="cp-1", job="etcdha"}', values: '0x10 1x10 0x10'}
  - {series: 'etcdha_cluster_data_lost{cluster="production", instance="cp-2", job="etcdha"}', values: '0x30'}
  alert_rule_test:
  - {alertname: EtcdhaDataLost, eval_time: 10m}
  - alertname: EtcdhaDataLost
    eval_time: 11m
    exp_alerts:
    - exp_labels: {cluster: production, severity: critical}
      exp_annotations:
        summary: 'production has lost its data.'
        description: >-
          It lacks the data of its newest trusted backup. If it was restored or created again on purpose, accept a new backup:
          etcdha snapshot accept ID. If not, an etcd was started with its old flags on an empty disk.
          To bring the data back, run on a host of the cluster: etcdha recover
          (with k3s, RKE2, k0s, Talos or OpenShift, run etcdha status for the steps)
  - {alertname: EtcdhaDataLost, eval_time: 25m}

- name: 'most objects were deleted, and the backup is accepted later'
  interval: 1m
  input_series:
  - {series: 'etcdha_backup_suspicious{cluster="production", store="s3", instance="cp-1", job="etcdha"}', values: '0x10 1x10 0x10'}
  - {series: 'etcdha_backup_suspicious{cluster="production", store="s3", instance="cp-2", job="etcdha"}', values: '0x11 1x10 0x10'}
  alert_rule_test:
  - {alertname: EtcdhaBackupSuspicious, eval_time: 10m}
  - alertname: EtcdhaBackupSuspicious
    eval_time: 15m
    exp_alerts:
    - exp_labels: {cluster: production, store: s3, severity: warning}
      exp_annotations:
        summary: 'The newest backup of production in s3 is suspicious.'
        description: >-
          It seems to lack data of the cluster, and is not used. Find out why. To see what is missing:
          etcdha snapshot list --store URL --cluster production. If nothing was lost by mistake, accept it:
          etcdha snapshot accept ID with the same flags
  - {alertname: EtcdhaBackupSuspicious, eval_time: 25m}

- name: 'no instance can see the members'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-1", job="etcdha"}', values: '1x10 0x30'}
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-2", job="etcdha"}', values: '1x10 0x30'}
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-3", job="etcdha"}', values: '1x10 0x30'}
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-2", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-3", job="etcdha"}', values: '0x40'}
  alert_rule_test:
  - {alertname: EtcdhaClusterOutOfSight, eval_time: 14m}
  - alertname: EtcdhaClusterOutOfSight
    eval_time: 17m
    exp_alerts:
    - exp_labels: {cluster: production, severity: critical}
      exp_annotations:
        summary: >-
          No instance can reach the members of production.
        description: >-
          The members are down, or endpoints, network or certificates are wrong, or a file in the configuration of the
          cluster, such as a key, is missing or invalid. To find the cause: etcdha daemon check
          --config /etc/etcdha/config.yaml
  - {alertname: EtcdhaNoActiveInstance, eval_time: 20m}

- name: 'no instance can see the members, and one of them knows why: the member beside it has no leader'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-2", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-3", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_emergency{cluster="production", instance="cp-1", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_emergency{cluster="production", instance="cp-2", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_emergency_saved{cluster="production", instance="cp-1", job="etcdha"}', values: '1x40'}
  alert_rule_test:
  - {alertname: EtcdhaClusterOutOfSight, eval_time: 20m}
  - alertname: EtcdhaEmergency
    eval_time: 20m
    exp_alerts:
    - exp_labels: {cluster: production, severity: critical}
      exp_annotations:
        summary: >-
          A member of production has no leader.
        description: >-
          Emergency backups of the members were saved. If the others have a quorum, the member is cut off from them: check its network and its peer certificates. If not, run on a host of the cluster: etcdha recover
          (with k3s, RKE2, k0s, Talos or OpenShift, run etcdha status for the steps)

- name: 'a host is cut off from one member: the others see what is left'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_quorum_margin{cluster="production", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_cluster_quorum_margin{cluster="production", instance="cp-2", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m1", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m1", instance="cp-2", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m1", instance="cp-3", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m2", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m2", instance="cp-2", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m2", instance="cp-3", job="etcdha"}', values: '0x40'}
  alert_rule_test:
  - {alertname: EtcdhaQuorumMarginZero, eval_time: 30m}

- name: 'a member of three is down, and the next one would cost quorum'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_quorum_margin{cluster="production", instance="cp-1", job="etcdha"}', values: '1x10 0x30'}
  - {series: 'etcdha_cluster_quorum_margin{cluster="production", instance="cp-2", job="etcdha"}', values: '1x10 0x30'}
  - {series: 'etcdha_cluster_quorum_margin{cluster="production", instance="cp-3", job="etcdha"}', values: '1x10 0x30'}
  - {series: 'etcdha_cluster_has_quorum{cluster="production", instance="cp-1", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_cluster_has_quorum{cluster="production", instance="cp-2", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_cluster_has_quorum{cluster="production", instance="cp-3", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m1", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m1", instance="cp-2", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m1", instance="cp-3", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m2", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m2", instance="cp-2", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m2", instance="cp-3", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_healthy{cluster="production", member="m1", instance="cp-1", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_member_healthy{cluster="production", member="m1", instance="cp-2", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_member_healthy{cluster="production", member="m1", instance="cp-3", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_member_healthy{cluster="production", member="m2", instance="cp-1", job="etcdha"}', values: '1x10 0x30'}
  - {series: 'etcdha_member_healthy{cluster="production", member="m2", instance="cp-2", job="etcdha"}', values: '1x10 0x30'}
  - {series: 'etcdha_member_healthy{cluster="production", member="m2", instance="cp-3", job="etcdha"}', values: '1x10 0x30'}
  alert_rule_test:
  - {alertname: EtcdhaQuorumMarginZero, eval_time: 14m}
  - alertname: EtcdhaQuorumMarginZero
    eval_time: 16m
    exp_alerts:
    - exp_labels: {cluster: production, severity: warning}
      exp_annotations:
        summary: >-
          production loses quorum with the next member that fails.
        description: >-
          To see what is wrong, and what to do in which order: etcdha member status
  - {alertname: EtcdhaMemberDown, eval_time: 14m}
  - alertname: EtcdhaMemberDown
    eval_time: 16m
    exp_alerts:
    - exp_labels: {cluster: production, member: m2, severity: warning}
      exp_annotations:
        summary: >-
          The member m2 of production is not healthy.
        description: >-
          It does not answer, has no leader, or is behind. To see which, and the line that replaces a lost host: etcdha member status

- name: 'a member restarts'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_quorum_margin{cluster="production", instance="cp-1", job="etcdha"}', values: '1x10 0x4 1x30'}
  - {series: 'etcdha_cluster_quorum_margin{cluster="production", instance="cp-2", job="etcdha"}', values: '1x10 0x4 1x30'}
  - {series: 'etcdha_cluster_quorum_margin{cluster="production", instance="cp-3", job="etcdha"}', values: '1x10 0x4 1x30'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m1", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m1", instance="cp-2", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m1", instance="cp-3", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m2", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m2", instance="cp-2", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m2", instance="cp-3", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_healthy{cluster="production", member="m2", instance="cp-1", job="etcdha"}', values: '1x10 0x4 1x30'}
  - {series: 'etcdha_member_healthy{cluster="production", member="m2", instance="cp-2", job="etcdha"}', values: '1x10 0x4 1x30'}
  - {series: 'etcdha_member_healthy{cluster="production", member="m2", instance="cp-3", job="etcdha"}', values: '1x10 0x4 1x30'}
  alert_rule_test:
  - {alertname: EtcdhaQuorumMarginZero, eval_time: 14m}
  - {alertname: EtcdhaQuorumMarginZero, eval_time: 20m}
  - {alertname: EtcdhaMemberDown, eval_time: 14m}
  - {alertname: EtcdhaMemberDown, eval_time: 20m}

- name: 'one voter alone, even with a learner, has no margin by choice'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_quorum_margin{cluster="production", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_cluster_quorum_margin{cluster="production", instance="cp-2", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_cluster_quorum_margin{cluster="production", instance="cp-3", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m1", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m1", instance="cp-2", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m1", instance="cp-3", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m2", instance="cp-1", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m2", instance="cp-2", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_member_is_learner{cluster="production", member="m2", instance="cp-3", job="etcdha"}', values: '1x40'}
  alert_rule_test:
  - {alertname: EtcdhaQuorumMarginZero, eval_time: 30m}

- name: 'one instance cannot reach a member that the others reach'
  interval: 1m
  input_series:
  - {series: 'etcdha_member_healthy{cluster="production", member="m2", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_healthy{cluster="production", member="m2", instance="cp-2", job="etcdha"}', values: '1x40'}
  alert_rule_test:
  - {alertname: EtcdhaMemberDown, eval_time: 30m}

- name: 'a host that is cut off sees no quorum, and the others see the member that is down'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_has_quorum{cluster="production", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_cluster_has_quorum{cluster="production", instance="cp-2", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_member_healthy{cluster="production", member="m2", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_healthy{cluster="production", member="m2", instance="cp-2", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_member_healthy{cluster="production", member="m2", instance="cp-3", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-2", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-3", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-2", job="etcdha"}', values: '1x40'}
  alert_rule_test:
  - alertname: EtcdhaMemberDown
    eval_time: 30m
    exp_alerts:
    - exp_labels: {cluster: production, member: m2, severity: warning}
      exp_annotations:
        summary: >-
          The member m2 of production is not healthy.
        description: >-
          It does not answer, has no leader, or is behind. To see which, and the line that replaces a lost host: etcdha member status
  - alertname: EtcdhaNoActiveInstance
    eval_time: 30m
    exp_alerts:
    - exp_labels: {cluster: production, severity: critical}
      exp_annotations:
        summary: >-
          No instance runs the jobs of production.
        description: >-
          The instances cannot get the lock of their election. Their logs have the reason: journalctl -u etcdha.
          To take a backup meanwhile: etcdha daemon --once snapshot --leader-elect=false --config /etc/etcdha/config.yaml --cluster production
  - {alertname: EtcdhaQuorumLost, eval_time: 30m}

- name: 'alarms come and go'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_alarm{cluster="production", alarm="NOSPACE", member="m1", instance="cp-1", job="etcdha"}', values: '_x5 1x10 stale'}
  - {series: 'etcdha_cluster_alarm{cluster="production", alarm="NOSPACE", member="m1", instance="cp-2", job="etcdha"}', values: '_x5 1x10 stale'}
  - {series: 'etcdha_cluster_alarm{cluster="production", alarm="NOSPACE", member="m1", instance="cp-3", job="etcdha"}', values: '_x5 1x10 stale'}
  - {series: 'etcdha_cluster_alarm{cluster="production", alarm="CORRUPT", member="m2", instance="cp-1", job="etcdha"}', values: '_x5 1x20'}
  - {series: 'etcdha_cluster_alarm{cluster="production", alarm="CORRUPT", member="m2", instance="cp-2", job="etcdha"}', values: '_x5 1x20'}
  - {series: 'etcdha_cluster_alarm{cluster="production", alarm="CORRUPT", member="m2", instance="cp-3", job="etcdha"}', values: '_x5 1x20'}
  alert_rule_test:
  - {alertname: EtcdhaAlarm, eval_time: 4m}
  - alertname: EtcdhaAlarm
    eval_time: 6m
    exp_alerts:
    - exp_labels: {cluster: production, alarm: NOSPACE, member: m1, severity: critical}
      exp_annotations:
        summary: >-
          etcd of production has the alarm NOSPACE on m1.
        description: >-
          etcd refuses writes. Compact, defragment (etcdha member defrag), then disarm the alarm: etcdha alarm
          list says how.
    - exp_labels: {cluster: production, alarm: CORRUPT, member: m2, severity: critical}
      exp_annotations:
        summary: >-
          etcd of production has the alarm CORRUPT on m2.
        description: >-
          etcd refuses writes. Replace the member whose data differ, which can be another one, before you disarm the
          alarm: etcdha alarm list says how.
  - alertname: EtcdhaAlarm
    eval_time: 18m
    exp_alerts:
    - exp_labels: {cluster: production, alarm: CORRUPT, member: m2, severity: critical}
      exp_annotations:
        summary: >-
          etcd of production has the alarm CORRUPT on m2.
        description: >-
          etcd refuses writes. Replace the member whose data differ, which can be another one, before you disarm the
          alarm: etcdha alarm list says how.

- name: 'a db grows up to its quota: the warning gives way to the critical alert; one instance has not looked again'
  interval: 1m
  input_series:
  - {series: 'etcdha_member_db_size_bytes{cluster="production", member="m1", instance="cp-1", job="etcdha"}', values: '5000000000+50000000x70'}
  - {series: 'etcdha_member_db_size_bytes{cluster="production", member="m1", instance="cp-2", job="etcdha"}', values: '5000000000+50000000x70'}
  - {series: 'etcdha_member_db_size_bytes{cluster="production", member="m1", instance="cp-3", job="etcdha"}', values: '5000000000+50000000x70'}
  - {series: 'etcdha_member_db_quota_bytes{cluster="production", member="m1", instance="cp-1", job="etcdha"}', values: '8000000000x70'}
  - {series: 'etcdha_member_db_quota_bytes{cluster="production", member="m1", instance="cp-2", job="etcdha"}', values: '8000000000x70'}
  - {series: 'etcdha_member_db_quota_bytes{cluster="production", member="m1", instance="cp-3", job="etcdha"}', values: '8000000000x70'}
  - {series: 'etcdha_member_db_size_bytes{cluster="production", member="m1", instance="cp-4", job="etcdha"}', values: '5000000000x70'}
  - {series: 'etcdha_member_db_quota_bytes{cluster="production", member="m1", instance="cp-4", job="etcdha"}', values: '8000000000x70'}
  - {series: 'etcdha_member_db_size_bytes{cluster="production", member="m2", instance="cp-1", job="etcdha"}', values: '5000000000x70'}
  - {series: 'etcdha_member_db_size_bytes{cluster="production", member="m2", instance="cp-2", job="etcdha"}', values: '5000000000x70'}
  - {series: 'etcdha_member_db_size_bytes{cluster="production", member="m2", instance="cp-3", job="etcdha"}', values: '5000000000x70'}
  - {series: 'etcdha_member_db_size_bytes{cluster="production", member="m3", instance="cp-1", job="etcdha"}', values: '9000000000x70'}
  - {series: 'etcdha_member_db_size_bytes{cluster="production", member="m3", instance="cp-2", job="etcdha"}', values: '9000000000x70'}
  - {series: 'etcdha_member_db_size_bytes{cluster="production", member="m3", instance="cp-3", job="etcdha"}', values: '9000000000x70'}
  alert_rule_test:
  - {alertname: EtcdhaDBNearQuota, eval_time: 28m}
  - {alertname: EtcdhaDBNearQuota, eval_time: 35m}
  - {alertname: EtcdhaDBAtQuota, eval_time: 53m}
  - alertname: EtcdhaDBNearQuota
    eval_time: 40m
    exp_alerts:
    - exp_labels: {cluster: production, member: m1, severity: warning}
      exp_annotations:
        summary: >-
          The db of m1 of production has 87.5% of its quota.
        description: >-
          At the quota, etcd refuses writes. To release the free space in the file: etcdha member
          defrag
  - {alertname: EtcdhaDBAtQuota, eval_time: 40m}
  - {alertname: EtcdhaDBNearQuota, eval_time: 56m}
  - alertname: EtcdhaDBAtQuota
    eval_time: 56m
    exp_alerts:
    - exp_labels: {cluster: production, member: m1, severity: critical}
      exp_annotations:
        summary: >-
          The db of m1 of production has 97.5% of its quota.
        description: >-
          At the quota, etcd refuses writes. To release the free space in the file: etcdha member
          defrag. If that frees little, etcdha member status says how to find what fills it, and how to raise the quota.

- name: 'certificates: one host has renewed its own, another has not'
  interval: 1m
  input_series:
  - {series: 'etcdha_certificate_expiry_timestamp_seconds{cluster="production", certificate="client", instance="cp-1", job="etcdha"}', values: '31536000x40'}
  - {series: 'etcdha_certificate_expiry_timestamp_seconds{cluster="production", certificate="client", instance="cp-2", job="etcdha"}', values: '1728000x40'}
  - {series: 'etcdha_certificate_expiry_timestamp_seconds{cluster="production", certificate="server of m1", instance="cp-1", job="etcdha"}', values: '2678400x40'}
  - {series: 'etcdha_certificate_expiry_timestamp_seconds{cluster="production", certificate="server of m1", instance="cp-2", job="etcdha"}', values: '2678400x40'}
  - {series: 'etcdha_certificate_expiry_timestamp_seconds{cluster="production", certificate="server of m1", instance="cp-3", job="etcdha"}', values: '2678400x40'}
  alert_rule_test:
  - {alertname: EtcdhaCertificateNearExpiry, eval_time: 10m}
  - alertname: EtcdhaCertificateNearExpiry
    eval_time: 20m
    exp_alerts:
    - exp_labels: {cluster: production, certificate: client, severity: warning}
      exp_annotations:
        summary: >-
          The certificate client of production expires in 19d 23h 40m 0s.
        description: >-
          With an expired certificate, members and clients cannot connect. Run etcdha member restart --ssh --renew-certificates.
          With kubeadm, also run kubeadm certs renew all and etcdha host restart apiserver clients, on one node at a time.
  - {alertname: EtcdhaCertificateExpires, eval_time: 20m}

- name: 'a certificate expires on one host'
  interval: 1m
  input_series:
  - {series: 'etcdha_certificate_expiry_timestamp_seconds{cluster="production", certificate="client", instance="cp-1", job="etcdha"}', values: '1800x60'}
  - {series: 'etcdha_certificate_expiry_timestamp_seconds{cluster="production", certificate="client", instance="cp-2", job="etcdha"}', values: '31536000x60'}
  alert_rule_test:
  - {alertname: EtcdhaCertificateNearExpiry, eval_time: 20m}
  - alertname: EtcdhaCertificateExpires
    eval_time: 20m
    exp_alerts:
    - exp_labels: {cluster: production, certificate: client, severity: critical}
      exp_annotations:
        summary: >-
          The certificate client of production expires in 10m 0s.
        description: >-
          With an expired certificate, members and clients cannot connect. Run etcdha member restart --ssh --renew-certificates.
          With kubeadm, also run kubeadm certs renew all and etcdha host restart apiserver clients, on one node at a time.
          If it has already expired on kubeadm's nodes, run etcdha recover instead.
  - alertname: EtcdhaCertificateExpires
    eval_time: 40m
    exp_alerts:
    - exp_labels: {cluster: production, certificate: client, severity: critical}
      exp_annotations:
        summary: >-
          The certificate client of production has expired.
        description: >-
          With an expired certificate, members and clients cannot connect. Run etcdha member restart --ssh --renew-certificates.
          With kubeadm, also run kubeadm certs renew all and etcdha host restart apiserver clients, on one node at a time.
          If it has already expired on kubeadm's nodes, run etcdha recover instead.

- name: 'certificates that last'
  interval: 1m
  input_series:
  - {series: 'etcdha_certificate_expiry_timestamp_seconds{cluster="production", certificate="client", instance="cp-1", job="etcdha"}', values: '31536000x60'}
  - {series: 'etcdha_certificate_expiry_timestamp_seconds{cluster="production", certificate="client", instance="cp-2", job="etcdha"}', values: '31536000x60'}
  - {series: 'etcdha_certificate_expiry_timestamp_seconds{cluster="production", certificate="client", instance="cp-3", job="etcdha"}', values: '31536000x60'}
  alert_rule_test:
  - {alertname: EtcdhaCertificateNearExpiry, eval_time: 20m}
  - {alertname: EtcdhaCertificateExpires, eval_time: 20m}

- name: 'all instances are gone'
  interval: 1m
  input_series:
  - {series: 'etcdha_build_info{version="v1.0.0", instance="cp-1", job="etcdha"}', values: '1x10 stale'}
  - {series: 'etcdha_build_info{version="v1.0.0", instance="cp-2", job="etcdha"}', values: '1x10 stale'}
  - {series: 'etcdha_build_info{version="v1.0.0", instance="cp-3", job="etcdha"}', values: '1x10 stale'}
  alert_rule_test:
  - {alertname: EtcdhaAbsent, eval_time: 10m}
  - {alertname: EtcdhaAbsent, eval_time: 14m}
  - alertname: EtcdhaAbsent
    eval_time: 17m
    exp_alerts:
    - exp_labels: {severity: critical}
      exp_annotations:
        summary: >-
          No instance of etcdha is up.
        description: >-
          No backups are taken, and no other alert of etcdha can fire. On each host: systemctl status etcdha.
          In Kubernetes: kubectl get pods -A -l app.kubernetes.io/name=etcdha

- name: 'one of three instances is left'
  interval: 1m
  input_series:
  - {series: 'etcdha_build_info{version="v1.0.0", instance="cp-1", job="etcdha"}', values: '1x10 stale'}
  - {series: 'etcdha_build_info{version="v1.0.0", instance="cp-2", job="etcdha"}', values: '1x40'}
  alert_rule_test:
  - {alertname: EtcdhaAbsent, eval_time: 30m}

- name: 'nobody is active'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-1", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-2", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-3", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_cluster_has_quorum{cluster="production", instance="cp-1", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_cluster_has_quorum{cluster="production", instance="cp-2", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_cluster_has_quorum{cluster="production", instance="cp-3", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-1", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-2", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_cluster_up{cluster="production", instance="cp-3", job="etcdha"}', values: '1x40'}
  alert_rule_test:
  - {alertname: EtcdhaNoActiveInstance, eval_time: 4m}
  - alertname: EtcdhaNoActiveInstance
    eval_time: 10m
    exp_alerts:
    - exp_labels: {cluster: production, severity: critical}
      exp_annotations:
        summary: >-
          No instance runs the jobs of production.
        description: >-
          The instances cannot get the lock of their election. Their logs have the reason: journalctl -u etcdha.
          To take a backup meanwhile: etcdha daemon --once snapshot --leader-elect=false --config /etc/etcdha/config.yaml --cluster production

- name: 'the active instance dies, and another one takes over'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-1", job="etcdha"}', values: '1x10 stale'}
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-2", job="etcdha"}', values: '0x12 1x30'}
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-3", job="etcdha"}', values: '0x42'}
  alert_rule_test:
  - {alertname: EtcdhaNoActiveInstance, eval_time: 12m}
  - {alertname: EtcdhaNoActiveInstance, eval_time: 30m}
  - {alertname: EtcdhaSeveralActiveInstances, eval_time: 30m}

- name: 'a change is seen as two active instances for the time of a scrape'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-1", job="etcdha"}', values: '1x11 0x30'}
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-2", job="etcdha"}', values: '0x9 1x30'}
  - {series: 'etcdha_job_running{cluster="production", job_name="verify", instance="cp-1", job="etcdha"}', values: '1x11 0x30'}
  - {series: 'etcdha_job_running{cluster="production", job_name="verify", instance="cp-2", job="etcdha"}', values: '0x9 1x30'}
  alert_rule_test:
  - {alertname: EtcdhaSeveralActiveInstances, eval_time: 11m}
  - {alertname: EtcdhaSeveralActiveInstances, eval_time: 20m}
  - {alertname: EtcdhaDoubledRun, eval_time: 11m}
  - {alertname: EtcdhaDoubledRun, eval_time: 20m}

- name: 'two instances are active, and run the same job'
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-1", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-2", job="etcdha"}', values: '0x9 1x31'}
  - {series: 'etcdha_cluster_active{cluster="production", instance="cp-3", job="etcdha"}', values: '0x40'}
  - {series: 'etcdha_job_running{cluster="production", job_name="verify", instance="cp-1", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_job_running{cluster="production", job_name="verify", instance="cp-2", job="etcdha"}', values: '0x9 1x31'}
  - {series: 'etcdha_job_running{cluster="production", job_name="prune", instance="cp-1", job="etcdha"}', values: '1x40'}
  - {series: 'etcdha_job_running{cluster="production", job_name="prune", instance="cp-2", job="etcdha"}', values: '0x40'}
  alert_rule_test:
  - alertname: EtcdhaSeveralActiveInstances
    eval_time: 20m
    exp_alerts:
    - exp_labels: {cluster: production, severity: critical}
      exp_annotations:
        summary: >-
          2 instances run the jobs of production.
        description: >-
          Only one instance may do so. If two clusters are named production, rename one. Otherwise, stop all instances
          except one until you know the cause, and keep their logs: systemctl stop etcdha
  - alertname: EtcdhaDoubledRun
    eval_time: 20m
    exp_alerts:
    - exp_labels: {cluster: production, job_name: verify, severity: critical}
      exp_annotations:
        summary: >-
          2 instances run verify of production at the same time.
        description: >-
          Only one instance may do so. If two clusters are named production, rename one. Otherwise, stop all instances
          except one until you know the cause, and keep their logs: systemctl stop etcdha

- name: 'two of three files are wrong'
  interval: 1m
  input_series:
  - {series: 'etcdha_config_last_load_successful{instance="cp-1", job="etcdha"}', values: '1x10 0x30'}
  - {series: 'etcdha_config_last_load_successful{instance="cp-2", job="etcdha"}', values: '1x10 0x30'}
  - {series: 'etcdha_config_last_load_successful{instance="cp-3", job="etcdha"}', values: '1x40'}
  alert_rule_test:
  - {alertname: EtcdhaConfigNotLoaded, eval_time: 14m}
  - alertname: EtcdhaConfigNotLoaded
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning}
      exp_annotations:
        summary: >-
          A configuration file of etcdha has errors, and an older one is in use.
        description: >-
          On cp-1 cp-2. To see every error with its line: etcdha daemon check --config /etc/etcdha/config.yaml

- name: the snapshots of another tool have stopped
  interval: 1m
  input_series:
  - {series: 'etcdha_job_last_run_timestamp_seconds{cluster="edge", job_name="verify-foreign", instance="a"}', values: 60x5}
  - {series: 'etcdha_job_last_failure_timestamp_seconds{cluster="edge", job_name="verify-foreign", kind="verification", instance="a"}', values: _ _ 60x3}
  alert_rule_test:
  - {eval_time: 1m, alertname: EtcdhaForeignBackupFailing}
  - eval_time: 4m
    alertname: EtcdhaForeignBackupFailing
    exp_alerts:
    - exp_labels: {cluster: edge, job_name: verify-foreign, severity: critical}
      exp_annotations:
        summary: The snapshots that another tool takes of edge have stopped, or are damaged.
        description: >-
          The page of etcdha has the error. To verify the newest one again: etcdha daemon --once verify-foreign --config /etc/etcdha/config.yaml --cluster edge

- name: EtcdhaBackupTampered fires when its limit is passed
  interval: 1m
  input_series:
  - {series: 'etcdha_store_tampered_backups{cluster="edge", store="main", instance="a"}', values: 0 0 2x3}
  alert_rule_test:
  - {eval_time: 1m, alertname: EtcdhaBackupTampered}
  - eval_time: 4m
    alertname: EtcdhaBackupTampered
    exp_alerts:
    - exp_labels: {cluster: edge, store: main, severity: critical}
      exp_annotations:
        summary: Locked backups of edge in main were deleted or overwritten.
        description: >-
          They can still be restored. Replace the credentials of the store. To see what was done and when: etcdha status

- name: EtcdhaBackupLacksKeys fires after a rehearsal has missed a key
  interval: 1m
  input_series:
  - {series: 'etcdha_cluster_lacks_keys{cluster="edge", instance="a"}', values: _ _ 1x3}
  alert_rule_test:
  - {eval_time: 1m, alertname: EtcdhaBackupLacksKeys}
  - eval_time: 4m
    alertname: EtcdhaBackupLacksKeys
    exp_alerts:
    - exp_labels: {cluster: edge, severity: critical}
      exp_annotations:
        summary: The backup of edge lacks a key of the encryption at rest.
        description: >-
          If all hosts are lost, its Secrets cannot be decrypted. To see which key, and how to keep it: etcdha status

- name: EtcdhaStoreCredentialsExpire fires when its limit is passed
  interval: 1m
  input_series:
  - {series: 'etcdha_store_credentials_expiry_timestamp_seconds{cluster="edge", store="main", instance="a"}', values: 1209720x5}
  alert_rule_test:
  - {eval_time: 1m, alertname: EtcdhaStoreCredentialsExpire}
  - eval_time: 4m
    alertname: EtcdhaStoreCredentialsExpire
    exp_alerts:
    - exp_labels: {cluster: edge, store: main, severity: warning}
      exp_annotations:
        summary: The credentials of edge for main end within 14 days.
        description: >-
          Backups stop then. Give the store a new SAS, and check it: etcdha daemon check

- name: a disk is low during a rehearsal, and later for good
  interval: 1m
  input_series:
  - {series: 'etcdha_disk_low{cluster="production", directory="/var/lib/etcd", instance="cp-1", job="etcdha"}', values: '1x5 0x10 1x30'}
  alert_rule_test:
  - {alertname: EtcdhaDiskLow, eval_time: 20m}
  - alertname: EtcdhaDiskLow
    eval_time: 40m
    exp_alerts:
    - exp_labels: {cluster: production, directory: /var/lib/etcd, instance: cp-1, severity: warning}
      exp_annotations:
        summary: The disk of /var/lib/etcd on cp-1 is low on space.
        description: >-
          Free up space, or keep fewer backups. For the figures, run on that host: etcdha status
