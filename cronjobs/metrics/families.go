package metrics

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/etcdha/etcdha/cronjobs/status"
)

// family is one metric with all its labels.
type family struct {
	name, help string
	kind       prometheus.ValueType
	labels     []string
	desc       *prometheus.Desc
}

// families has all metrics of this package, in the order of docs/metrics.md.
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
	buildInfo      = gauge("build_info", "Always 1; the labels have the versions of etcdha and Go.", "version", "goversion")
	configLoaded   = gauge("config_last_load_successful", "1 if the last load of the configuration succeeded, 0 if it failed and the previous configuration is still in use. A change of the section server takes effect only after a restart.")
	configLoadedAt = gauge("config_last_load_success_timestamp_seconds", "Time when the current configuration was read, in seconds since 1970.")
	notifications  = counter("notifications_total", "Events for a webhook by result: sent, or failed if the webhook did not accept the event in time.", "webhook", "result")
)

var clusterVerdict = gauge("cluster_verdict",
	"1 for the level that the page and etcdha status show (safe, warning or danger), 0 for the others.", "cluster", "level")

// A cluster and its members.
var (
	clusterActive   = gauge("cluster_active", "1 if this instance runs the jobs of the cluster.", "cluster")
	clusterActiveIs = gauge("cluster_active_info", "Always 1; the label active has the name of the instance that runs the jobs of the cluster, as far as this instance knows.", "cluster", "active")
	clusterUp       = gauge("cluster_up", "1 if the last observation of the members succeeded, 0 if it failed. Absent before the first observation, and if the last one is more than 5 minutes old.", "cluster")
	clusterSeen     = gauge("cluster_last_observation_timestamp_seconds", "Time of the last observation of the members, in seconds since 1970.", "cluster")
	clusterQuorum   = gauge("cluster_has_quorum", "1 if the cluster has a quorum. Absent, like all metrics of members, unless etcdha_cluster_up is 1.", "cluster")
	clusterMargin   = gauge("cluster_quorum_margin", "Number of voters that can fail without loss of quorum; negative without a quorum.", "cluster")
	dataLost        = gauge("cluster_data_lost", "1 if the cluster lacks the data of its newest trusted backup.", "cluster")
	wrongIdentity   = gauge("cluster_wrong_identity", "1 if the identities of this instance do not open its backups. Absent otherwise.", "cluster")
	lacksKeys       = gauge("cluster_lacks_keys", "1 if the newest rehearsed backup lacks a key of its objects. Absent otherwise.", "cluster")
	clusterAlarm    = gauge("cluster_alarm", "Always 1; absent unless etcd has the alarm.", "cluster", "alarm", "member")
	clusterFinding  = gauge("cluster_finding", "Always 1 for each problem of the members. code and severity (critical or warning) are those of etcdha member status -w json.", "cluster", "code", "severity")
	memberHealthy   = gauge("member_healthy", "1 if the member answers, follows the leader and is up to date.", "cluster", "member")
	memberLeader    = gauge("member_is_leader", "1 if the member is the leader.", "cluster", "member")
	memberLearner   = gauge("member_is_learner", "1 if the member is a learner.", "cluster", "member")
	memberLag       = gauge("member_lag_entries", "Number of raft entries that the leader has committed and the member has not applied. Absent if the member is not healthy.", "cluster", "member")
	memberDB        = gauge("member_db_size_bytes", "Size of the member's db file.", "cluster", "member")
	memberInUse     = gauge("member_db_in_use_bytes", "Size of the member's db file after a defragmentation.", "cluster", "member")
	memberQuota     = gauge("member_db_quota_bytes", "Size of the db file at which etcd stops accepting writes. Absent if it is not known.", "cluster", "member")
	certificate     = gauge("certificate_expiry_timestamp_seconds", "Time when a certificate expires, in seconds since 1970.", "cluster", "certificate")
	emergency       = gauge("emergency", "1 if the member on this host has had no leader for at least a minute.", "cluster")
	emergencySaved  = gauge("emergency_saved", "1 if that member was backed up during the emergency, 0 if not yet. Absent without an emergency.", "cluster")
)

// A store of a cluster. Emergency backups and damaged backups do not count as the newest backup.
var (
	storeUp        = gauge("store_up", "1 if the last read of the store succeeded, 0 while reads fail; the metrics below then have their values from before. Absent before the first attempt, and if this instance has not observed the cluster for 5 minutes.", "cluster", "store")
	storeRead      = gauge("store_last_read_timestamp_seconds", "Time of the last successful read of the store, in seconds since 1970.", "cluster", "store")
	backupAt       = gauge("backup_last_success_timestamp_seconds", "Start of the newest backup, in seconds since 1970; 0 without a backup.", "cluster", "store")
	backupAge      = gauge("backup_last_success_age_seconds", "Time since the start of the newest backup. Absent without a backup.", "cluster", "store")
	backupOverdue  = gauge("backup_overdue", "1 if the newest backup is older than the second to last slot of the job snapshot, if the store has no backup although that slot or a run has passed, or if the store could not be read within 5 minutes after the start of this instance.", "cluster", "store")
	suspicious     = gauge("backup_suspicious", "1 if the newest backup is suspicious: it may lack data of the cluster, and somebody has to accept it before it is used.", "cluster", "store")
	verifiedAt     = gauge("backup_last_verified_timestamp_seconds", "Start of the newest backup that was verified again after its save, in seconds since 1970; 0 without one.", "cluster", "store")
	verifiedAge    = gauge("backup_last_verified_age_seconds", "Time since the start of that backup. Absent without one.", "cluster", "store")
	rehearsedAt    = gauge("backup_last_rehearsed_timestamp_seconds", "Start of the newest backup that was rehearsed, in seconds since 1970; 0 without one.", "cluster", "store")
	rehearsedAge   = gauge("backup_last_rehearsed_age_seconds", "Time since the start of that backup. Absent without one.", "cluster", "store")
	backupDB       = gauge("backup_db_size_bytes", "Size of the newest backup without compression and encryption.", "cluster", "store")
	backupStored   = gauge("backup_stored_size_bytes", "Size of the newest backup in the store, compressed and encrypted.", "cluster", "store")
	backupRevision = gauge("backup_revision", "Revision of etcd in the newest backup.", "cluster", "store")
	backupDuration = gauge("backup_duration_seconds", "Duration of the newest backup.", "cluster", "store")
	storeBackups   = gauge("store_backups", "Number of backups in the store by kind: ordinary or emergency.", "cluster", "store", "kind")
	storeBytes     = gauge("store_backup_bytes", "Total size of all backups in the store.", "cluster", "store")
	storeTampered  = gauge("store_tampered_backups", "Number of backups that were deleted or overwritten, and are still locked. Absent if versions cannot be listed.", "cluster", "store")
	storeExpiry    = gauge("store_credentials_expiry_timestamp_seconds", "End of the SAS of the store, in seconds since 1970.", "cluster", "store")
	storeDamaged   = gauge("store_damaged_backups", "Number of backups that are known to be damaged.", "cluster", "store")
	storeUnread    = gauge("store_unreadable_entries", "Number of entries that cannot be read as a backup.", "cluster", "store")
)

// The capture of every change into a store.
var (
	captureBehind   = gauge("capture_behind", "1 if the capture is more than 2 minutes behind, is refused, or has not begun 5 minutes after the start of this instance. Absent if it is not known.", "cluster", "store")
	captureLoss     = gauge("capture_loss_seconds", "Time since the newest moment that is known to be in the store, in a backup or in the changes: at most this would be lost now. Absent without a backup.", "cluster", "store")
	captureComplete = gauge("capture_complete_timestamp_seconds", "Time up to which the changes are known to be captured, in seconds since 1970. Absent if none are.", "cluster", "store")
	captureSince    = gauge("capture_since_timestamp_seconds", "Start of the newest captured period of which every moment can be restored, in seconds since 1970. Absent without one.", "cluster", "store")
	captureHoles    = gauge("capture_holes", "Number of holes between the captured periods.", "cluster", "store")
	captureDamaged  = gauge("capture_damaged", "1 if a part of the captured changes is known to be damaged or missing.", "cluster", "store")
)

// A job of a cluster. The gauges come from the records in the stores, so that all instances export the same values;
// the counters are about this instance. Durations are gauges of the last run: a histogram with ten buckets would be more than
// half of all series, and has little to show for a job that runs once a day.
var (
	jobNext      = gauge("job_next_run_timestamp_seconds", "Time of the next run of the job, in seconds since 1970.", "cluster", "job_name")
	jobRunning   = gauge("job_running", "1 while this instance runs the job.", "cluster", "job_name")
	jobExpected  = gauge("job_expected_timestamp_seconds", "Second to last slot that has passed, in seconds since 1970. A run for this slot or a later one is expected.", "cluster", "job_name")
	jobOverdue   = gauge("job_overdue", "1 if there was no such run, successful or not, although the job was configured at that slot. Absent for the job health, which records a run only if its result changes.", "cluster", "job_name")
	jobLastAt    = gauge("job_last_run_timestamp_seconds", "End of the last run, in seconds since 1970.", "cluster", "job_name")
	jobLastAge   = gauge("job_last_run_age_seconds", "Time since the end of the last run.", "cluster", "job_name")
	jobPassed    = gauge("job_last_run_successful", "1 if the last run was successful.", "cluster", "job_name")
	jobFailedAt  = gauge("job_last_failure_timestamp_seconds", "End of the last run if it failed, in seconds since 1970, by kind: "+oneOf(status.Kinds)+". Absent if it succeeded, or if it found a damaged backup and another one was proven good since then.", "cluster", "job_name", "kind")
	jobDuration  = gauge("job_last_run_duration_seconds", "Duration of the last run with all its attempts.", "cluster", "job_name")
	jobSuccessAt = gauge("job_last_success_timestamp_seconds", "End of the last successful run, in seconds since 1970. Absent if none is known.", "cluster", "job_name")
	jobSuccess   = gauge("job_last_success_age_seconds", "Time since the end of the last successful run. Absent if none is known.", "cluster", "job_name")
	jobRuns      = counter("job_runs_total", "Runs of this instance by result: success or failure.", "cluster", "job_name", "result")
	jobFailures  = counter("job_failures_total", "Failed runs of this instance by kind: "+oneOf(status.Kinds)+". A series exists from the first failure of its kind.", "cluster", "job_name", "kind")
	auditChecks  = gauge("audit_checks", "Number of checks of the last audit by verdict: "+oneOf(status.AuditVerdicts)+". Absent if none is known.", "cluster", "verdict")
	jobMissed    = counter("job_missed_slots_total", "Slots without a run, as found by the runs of this instance.", "cluster", "job_name")
)

// oneOf joins words, with "or" before the last one.
func oneOf(words []string) string {
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + ", or " + words[last]
}

// scrape is one request of Prometheus.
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

// at exports a time, unless it is zero.
func (s *scrape) at(f *family, t time.Time, labels ...string) {
	if !t.IsZero() {
		s.put(f, float64(t.UnixMilli())/1000, labels...)
	}
}

// since exports the age of a time, unless it is zero.
func (s *scrape) since(f *family, t time.Time, labels ...string) {
	if !t.IsZero() {
		s.put(f, s.now.Sub(t).Seconds(), labels...)
	}
}

func bit(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
