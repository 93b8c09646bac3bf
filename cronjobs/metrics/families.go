package metrics

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/etcdha/etcdha/status"
)

// family describes one metric and the names of its labels.
type family struct {
	name, help string
	kind       prometheus.ValueType
	labels     []string
	desc       *prometheus.Desc
}

// families lists all metrics of this package, in the order of docs/metrics.md.
var families []*family

func declare(kind prometheus.ValueType, name, help string, labels ...string) *family {
	name = "etcdha_" + name
	f := &family{name: name, help: help, kind: kind, labels: labels, desc: prometheus.NewDesc(name, help, labels, nil)}
	families = append(families, f)
	return f
}

func gauge(name, help string, labels ...string) *family {
	return declare(prometheus.GaugeValue, name, help, labels...)
}

func counter(name, help string, labels ...string) *family {
	return declare(prometheus.CounterValue, name, help, labels...)
}

// Metrics of this instance.
var (
	buildInfo      = gauge("build_info", "Always 1. The labels show the versions of etcdha and Go.", "version", "goversion")
	configLoaded   = gauge("config_last_load_successful", "1 if the last attempt to load the configuration succeeded.")
	configLoadedAt = gauge("config_last_load_success_timestamp_seconds", "When the current configuration was loaded.")
	notifications  = counter("notifications_total", "Number of webhook events by result: sent or failed.", "webhook", "result")
)

var clusterVerdict = gauge("cluster_verdict", "1 for the cluster's current verdict: safe, warning or danger.", "cluster", "level")

// Metrics of a cluster and its members.
var (
	clusterActive   = gauge("cluster_active", "1 if this instance runs the cluster's jobs.", "cluster")
	clusterActiveIs = gauge("cluster_active_info", "Always 1. The label names the active instance.", "cluster", "active")
	clusterUp       = gauge("cluster_up", "1 if the last attempt to query the members succeeded.", "cluster")
	clusterSeen     = gauge("cluster_last_observation_timestamp_seconds", "When the members were last observed.", "cluster")
	clusterQuorum   = gauge("cluster_has_quorum", "1 if the cluster has quorum.", "cluster")
	clusterMargin   = gauge("cluster_quorum_margin",
		"Number of voters that can fail without losing quorum. Negative if quorum is lost.", "cluster")
	dataLost      = gauge("cluster_data_lost", "1 if the cluster has lost data that is in its newest trusted backup.", "cluster")
	wrongIdentity = gauge("cluster_wrong_identity",
		"1 if this instance's private keys cannot decrypt its backups. Absent otherwise.", "cluster")
	lacksKeys = gauge("cluster_lacks_keys",
		"1 if the newest rehearsed backup lacks a key to decrypt its Kubernetes objects. Absent otherwise.", "cluster")
	clusterAlarm   = gauge("cluster_alarm", "1 for each active etcd alarm.", "cluster", "alarm", "member")
	clusterFinding = gauge("cluster_finding",
		"1 for each problem that etcdha member status reports. The severity is critical or warning.", "cluster", "code", "severity")
	clusterPlanned = gauge("cluster_planned",
		"1 for each finding that a running command of etcdha causes, such as a restart.", "cluster", "code", "member")
	memberHealthy = gauge("member_healthy", "1 if the member answers, follows the leader and is up to date.", "cluster", "member")
	memberLeader  = gauge("member_is_leader", "1 if the member is the leader.", "cluster", "member")
	memberLearner = gauge("member_is_learner", "1 if the member is a learner.", "cluster", "member")
	memberLag     = gauge("member_lag_entries",
		"Number of committed raft entries that the member has not applied. Absent for unhealthy members.", "cluster", "member")
	memberDB       = gauge("member_db_size_bytes", "Size of the database file.", "cluster", "member")
	memberInUse    = gauge("member_db_in_use_bytes", "Size of the database without its free pages.", "cluster", "member")
	memberQuota    = gauge("member_db_quota_bytes", "Database size at which etcd stops accepting writes.", "cluster", "member")
	certificate    = gauge("certificate_expiry_timestamp_seconds", "When the certificate expires.", "cluster", "certificate")
	emergency      = gauge("emergency", "1 if the local member has had no leader for at least a minute.", "cluster")
	emergencySaved = gauge("emergency_saved", "1 once the emergency backup is saved. Absent unless an emergency backup is needed.",
		"cluster")
)

// Metrics of each store of a cluster. Emergency backups and damaged backups do not count as the newest backup.
var (
	storeUp   = gauge("store_up", "1 if the last read of the store and of its newest backup succeeded.", "cluster", "store")
	storeRead = gauge("store_last_read_timestamp_seconds", "When the store was last read successfully.", "cluster", "store")
	backupAt  = gauge("backup_last_success_timestamp_seconds",
		"Start time of the newest backup, or 0 if none is known.", "cluster", "store")
	backupAge     = gauge("backup_last_success_age_seconds", "Age of the newest backup.", "cluster", "store")
	backupOverdue = gauge("backup_overdue",
		"1 if the store has missed two scheduled backups in a row, or was never readable.", "cluster", "store")
	suspicious = gauge("backup_suspicious", "1 if the newest backup is suspicious (may be missing data) and has not been accepted.",
		"cluster", "store")
	verifiedAt = gauge("backup_last_verified_timestamp_seconds",
		"Start time of the newest re-verified backup, or 0 if none is known.", "cluster", "store")
	verifiedAge = gauge("backup_last_verified_age_seconds", "Age of the newest re-verified backup.", "cluster", "store")
	rehearsedAt = gauge("backup_last_rehearsed_timestamp_seconds",
		"Start time of the newest rehearsed backup, or 0 if none is known.", "cluster", "store")
	rehearsedAge   = gauge("backup_last_rehearsed_age_seconds", "Age of the newest rehearsed backup.", "cluster", "store")
	backupDB       = gauge("backup_db_size_bytes", "Uncompressed size of the newest backup.", "cluster", "store")
	backupStored   = gauge("backup_stored_size_bytes", "Stored size of the newest backup.", "cluster", "store")
	backupRevision = gauge("backup_revision", "Revision of the newest backup.", "cluster", "store")
	backupDuration = gauge("backup_duration_seconds", "How long the newest backup took.", "cluster", "store")
	storeBackups   = gauge("store_backups", "Number of backups by kind: ordinary or emergency.", "cluster", "store", "kind")
	storeBytes     = gauge("store_backup_bytes", "Total size of all backups.", "cluster", "store")
	storeTampered  = gauge("store_tampered_backups",
		"Number of locked backups that were deleted or overwritten. Absent if object versions cannot be listed.", "cluster", "store")
	storeExpiry = gauge("store_credentials_expiry_timestamp_seconds",
		"When the store's Azure SAS token expires.", "cluster", "store")
	storeDamaged = gauge("store_damaged_backups", "Number of backups known to be damaged.", "cluster", "store")
	storeUnread  = gauge("store_unreadable_entries", "Number of entries in the store that cannot be read as a backup.", "cluster", "store")
	diskFree     = gauge("disk_free_bytes",
		"Free space on the disk of a directory store, or of etcd if the label store is empty.", "cluster", "store", "directory")
	diskLow = gauge("disk_low", "1 if the disk is low on space.", "cluster", "store", "directory")
)

// Metrics of the continuous capture of changes into a store.
var (
	captureBehind = gauge("capture_behind",
		"1 if the capture lags by over 2 minutes (90 s without an active daemon), has a permanent error, or did not start within 5 minutes.",
		"cluster", "store")
	captureLoss     = gauge("capture_loss_seconds", "A restore now would lose at most this many seconds of writes.", "cluster", "store")
	captureComplete = gauge("capture_complete_timestamp_seconds", "Time up to which all changes are captured.", "cluster", "store")
	captureSince    = gauge("capture_since_timestamp_seconds",
		"Start time of the newest period in which changes were captured without a gap.", "cluster", "store")
	captureHoles   = gauge("capture_holes", "Number of gaps in the captured changes.", "cluster", "store")
	captureDamaged = gauge("capture_damaged", "1 if captured changes are known to be damaged or missing.", "cluster", "store")
)

// Metrics of each job of a cluster. The gauges come from the job records in the stores, so all instances export the same
// values. The counters cover only this instance.
//
// Durations are gauges of the last run. A histogram with ten buckets would make up more than half of all series, and would
// show little for a job that runs once a day.
var (
	jobNext     = gauge("job_next_run_timestamp_seconds", "When the job runs next.", "cluster", "job_name")
	jobRunning  = gauge("job_running", "1 while this instance runs the job.", "cluster", "job_name")
	jobExpected = gauge("job_expected_timestamp_seconds", "The job's second most recent scheduled time.", "cluster", "job_name")
	jobOverdue  = gauge("job_overdue",
		"1 if two scheduled times have passed without a run. Absent for the health job.", "cluster", "job_name")
	jobLastAt   = gauge("job_last_run_timestamp_seconds", "When the last run ended.", "cluster", "job_name")
	jobLastAge  = gauge("job_last_run_age_seconds", "Time since the last run ended.", "cluster", "job_name")
	jobPassed   = gauge("job_last_run_successful", "1 if the last run succeeded.", "cluster", "job_name")
	jobFailedAt = gauge("job_last_failure_timestamp_seconds",
		"When the last run failed, or the last attempt of a run that has failed for a minute. Absent once the failure is resolved.",
		"cluster", "job_name", "kind")
	jobDuration  = gauge("job_last_run_duration_seconds", "Duration of the last run, including retries.", "cluster", "job_name")
	jobSuccessAt = gauge("job_last_success_timestamp_seconds", "When the last successful run ended.", "cluster", "job_name")
	jobSuccess   = gauge("job_last_success_age_seconds", "Time since the last successful run ended.", "cluster", "job_name")
	jobRuns      = counter("job_runs_total", "Number of runs by result: success or failure.", "cluster", "job_name", "result")
	jobFailures  = counter("job_failures_total",
		"Number of failed runs by kind: "+oneOf(status.Kinds)+".", "cluster", "job_name", "kind")
	auditChecks = gauge("audit_checks",
		"Number of checks in the last audit by verdict: "+oneOf(status.AuditVerdicts)+".", "cluster", "verdict")
	jobMissed = counter("job_missed_slots_total", "Number of scheduled runs that were skipped.", "cluster", "job_name")
)

// oneOf joins words, with "or" before the last one.
func oneOf(words []string) string {
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + ", or " + words[last]
}

// scrape collects the metrics for one request from Prometheus.
type scrape struct {
	ch  chan<- prometheus.Metric
	now time.Time
}

func (s *scrape) put(f *family, value float64, labels ...string) {
	metric, err := prometheus.NewConstMetric(f.desc, f.kind, value, labels...)
	if err != nil {
		metric = prometheus.NewInvalidMetric(f.desc, err)
	}
	s.ch <- metric
}

// at exports a time as a Unix timestamp. It exports nothing for the zero time.
func (s *scrape) at(f *family, t time.Time, labels ...string) {
	if !t.IsZero() {
		s.put(f, float64(t.UnixMilli())/1000, labels...)
	}
}

// since exports the seconds that have passed since a time. It exports nothing for the zero time.
func (s *scrape) since(f *family, t time.Time, labels ...string) {
	if !t.IsZero() {
		s.put(f, s.now.Sub(t).Seconds(), labels...)
	}
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
