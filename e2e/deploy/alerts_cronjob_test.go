package deploy

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

const (
	backupCronJob = "etcdha-production-snapshot"

	// scrapeInterval is less than the five minutes for which Prometheus looks back for a sample.
	scrapeInterval = 4 * time.Minute

	day = 24 * time.Hour
)

// cronJobRules returns the spec of the PrometheusRule that the chart renders for the CronJob of the backups.
func cronJobRules(t *testing.T, spec, timeZone string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "config.yaml")
	e2etest.WriteFile(t, file, fmt.Sprintf(`stores: {s: {url: "s3://backups/etcd"}}
defaults: {encryption: {recipients: [none]}}
clusters:
- {name: production, endpoints: ["https://192.0.2.21:2379"], stores: [s], jobs: {timeZone: %s, snapshot: {schedule: %q}}}
`, timeZone, spec))

	objects := objectsIn(t, template(t, "--set-file=config="+file, "--set=kind=CronJob,prometheusRule=true"))
	if objects["CronJob "+backupCronJob] == nil {
		t.Fatalf("got the objects %q, want the CronJob %s", slices.Sorted(maps.Keys(objects)), backupCronJob)
	}
	return field(t, objects["PrometheusRule "+backupCronJob], "spec")
}

// period is a part of a story. Its times count from the start of promtool's clock, which is Thursday, 1 January 1970.
type period struct{ from, to time.Duration }

func since(from time.Duration) period { return period{from, 1000 * day} }

func (p period) has(at time.Duration) bool { return p.from <= at && at < p.to }

// cronJobStory describes the life of a CronJob, and the alerts that it should raise.
type cronJobStory struct {
	name     string
	schedule string
	timeZone string // default: UTC
	length   time.Duration
	takes    time.Duration // how long a run takes; default: a minute
	created  time.Duration // when the CronJob is deleted and created again, if ever

	failing   period // the runs that start in this period fail
	hanging   period // the run at each full hour fails after an hour, and the others are skipped
	stalled   period // Kubernetes starts no Jobs
	suspended period
	unseen    period // Prometheus gets no series of the CronJob

	ignoresZone bool // kube-state-metrics reads the schedule as UTC, as its old versions do

	// fires has the one period in which each alert fires. Its ends may be off by three scrapes. No other alert may fire.
	fires map[string]period
}

type simulatedJob struct {
	start, end time.Duration
	fails      bool
}

// nextRun returns the first scheduled time after the given time.
func (s cronJobStory) nextRun(t *testing.T, timeZone string, after time.Duration) time.Duration {
	zone, err := time.LoadLocation(timeZone)
	expect.NoError(t, err)
	parsed, err := schedule.Parse(s.schedule, zone)
	expect.NoError(t, err)

	epoch := time.Unix(0, 0)
	return parsed.Next(epoch.Add(after)).Sub(epoch)
}

// jobs returns the Jobs that Kubernetes starts, the oldest first.
func (s cronJobStory) jobs(t *testing.T) (all []simulatedJob) {
	for at := s.nextRun(t, s.timeZone, 0); at <= s.length; at = s.nextRun(t, s.timeZone, at) {
		switch {
		case s.stalled.has(at) || s.suspended.has(at):
		case s.hanging.has(at) && at%time.Hour == 0:
			all = append(all, simulatedJob{at, at + time.Hour, true})
		default:
			all = append(all, simulatedJob{at, at + max(s.takes, time.Minute), s.failing.has(at)})
		}
	}
	return all
}

// scrape returns the samples that kube-state-metrics exports at a time. Each key is a series without its closing brace.
// As on OpenShift, the metrics kube_*_created are missing.
func (s cronJobStory) scrape(t *testing.T, jobs []simulatedJob, now time.Duration) map[string]float64 {
	samples := make(map[string]float64)
	if s.unseen.has(now) {
		return samples
	}

	const own = `{namespace="backups",cronjob="` + backupCronJob + `"`

	var lastStart time.Duration
	if now >= s.created {
		lastStart = s.created
	}
	for _, job := range jobs {
		if job.start > now {
			break
		}
		if job.start < lastStart { // a Job of the deleted CronJob
			continue
		}
		lastStart = job.start
		samples["kube_cronjob_status_last_schedule_time"+own] = job.start.Seconds()

		labels := fmt.Sprintf(`{namespace="backups",job_name="%s-%.0f"`, backupCronJob, job.start.Minutes())
		switch {
		case job.end > now:
		case job.fails:
			samples["kube_job_status_start_time"+labels] = job.start.Seconds()
			samples["kube_job_failed"+labels+`,condition="true"`] = 1
		default:
			samples["kube_cronjob_status_last_successful_time"+own] = job.end.Seconds()
		}
	}

	zone, zoneLabel := s.timeZone, fmt.Sprintf(",timezone=%q", s.timeZone)
	if s.ignoresZone {
		zone, zoneLabel = "UTC", ""
	}
	samples["kube_cronjob_info"+own+zoneLabel] = 1

	if s.suspended.has(now) {
		samples["kube_cronjob_spec_suspend"+own] = 1
	} else {
		samples["kube_cronjob_spec_suspend"+own] = 0
		samples["kube_cronjob_next_schedule_time"+own] = s.nextRun(t, zone, lastStart).Seconds()
	}
	return samples
}

// series returns promtool's input: the samples of two replicas of kube-state-metrics, and a healthy CronJob of the same name in
// another namespace.
func (s cronJobStory) series(t *testing.T) []map[string]string {
	jobs, scrapes := s.jobs(t), int(s.length/scrapeInterval)+1
	values := make(map[string][]string)
	for i := range scrapes {
		for name, value := range s.scrape(t, jobs, time.Duration(i)*scrapeInterval) {
			if values[name] == nil {
				values[name] = slices.Repeat([]string{"stale"}, scrapes)
			}
			values[name][i] = strconv.FormatFloat(value, 'f', 0, 64)
		}
	}

	var all []map[string]string
	for name, samples := range values {
		for _, replica := range []string{"a", "b"} {
			all = append(all, map[string]string{"series": name + `,instance="` + replica + `"}`, "values": strings.Join(samples, " ")})
		}
	}

	for _, metric := range []string{"kube_cronjob_info", "kube_cronjob_status_last_successful_time"} {
		all = append(all, map[string]string{
			"series": metric + `{namespace="other",cronjob="` + backupCronJob + `"}`,
			"values": fmt.Sprintf("0+%.0fx%d", scrapeInterval.Seconds(), scrapes),
		})
	}
	return all
}

// expectations returns promtool's checks of the firing alerts, for every third scrape.
func (s cronJobStory) expectations() (all []map[string]any) {
	const tolerance = 3 * scrapeInterval
	for now := time.Duration(0); now <= s.length; now += tolerance {
		samples, isNearChange := []map[string]any{}, false
		for alert, p := range s.fires {
			isNearChange = isNearChange || (now-p.from).Abs() <= tolerance || (now-p.to).Abs() <= tolerance
			if p.has(now) {
				labels := fmt.Sprintf(`{alertname=%q,cluster="production",namespace="backups",cronjob=%q}`, alert, backupCronJob)
				samples = append(samples, map[string]any{"labels": labels, "value": 1})
			}
		}

		if !isNearChange {
			all = append(all, map[string]any{
				"expr":      `count by (alertname, cluster, namespace, cronjob) (ALERTS{alertstate="firing"})`,
				"eval_time": fmt.Sprintf("%.0fm", now.Minutes()), "exp_samples": samples,
			})
		}
	}
	return all
}

const (
	overdueAlert = "EtcdhaCronJobOverdue"

	// overdueAfter is the time from a missed run to its alert: twice the default deadline, ten minutes, and the rule's own five.
	overdueAfter = 2*time.Hour + 15*time.Minute

	daily    = "0 3 * * *"
	weekdays = "0 3 * * 1-5"
)

var cronJobStories = []cronJobStory{
	{name: "hourly", schedule: "@hourly", length: day},
	{name: "daily", schedule: daily, length: 3 * day},
	{name: "weekly", schedule: "@weekly", length: 11 * day},
	{name: "weekdays and a weekend", schedule: weekdays, length: 5 * day},
	{name: "runs that outlast the interval", schedule: "*/15 * * * *", length: day, takes: 55 * time.Minute},
	{name: "one hourly run fails", schedule: "@hourly", length: day, failing: period{5 * time.Hour, 6 * time.Hour}},
	{name: "a restart of kube-state-metrics", schedule: "@hourly", length: day, unseen: period{5 * time.Hour, 308 * time.Minute}},
	{name: "a short suspension", schedule: daily, length: day, suspended: period{5 * time.Hour, 330 * time.Minute}},
	{name: "created again", schedule: daily, length: 3 * day, takes: 30 * time.Minute, created: day + 12*time.Hour},
	{name: "created again just before a run", schedule: daily, length: 2 * day, takes: 30 * time.Minute, created: day + 2*time.Hour},
	{name: "a time zone", schedule: daily, timeZone: "Asia/Tokyo", length: 3 * day},
	{name: "a time zone that kube-state-metrics ignores", schedule: daily, timeZone: "Asia/Tokyo", length: 3 * day, ignoresZone: true},
	{
		name: "hourly runs fail and recover", schedule: "@hourly", length: day, failing: period{5 * time.Hour, 12 * time.Hour},
		takes: 55 * time.Minute,
		fires: map[string]period{overdueAlert: {5*time.Hour + overdueAfter, 13 * time.Hour}},
	},
	{
		name: "Friday's run fails", schedule: weekdays, length: 5 * day, failing: period{day, 2 * day},
		fires: map[string]period{overdueAlert: {day + 3*time.Hour + overdueAfter, 4*day + 3*time.Hour}},
	},
	{
		name: "no run ever succeeds", schedule: "@weekly", length: 5 * day, failing: since(0),
		fires: map[string]period{overdueAlert: since(3*day + overdueAfter)},
	},
	{
		name: "a restart of kube-state-metrics does not end the alert", schedule: daily, length: day, failing: since(0),
		unseen: period{10 * time.Hour, 608 * time.Minute},
		fires:  map[string]period{overdueAlert: since(3*time.Hour + overdueAfter)},
	},
	{
		name: "Kubernetes stops starting Jobs", schedule: daily, length: 2 * day, stalled: since(day),
		fires: map[string]period{overdueAlert: since(day + 3*time.Hour + overdueAfter)},
	},
	{
		name: "Kubernetes never starts a Job in a time zone", schedule: daily, timeZone: "Asia/Tokyo", length: day, stalled: since(0),
		fires: map[string]period{overdueAlert: since(18*time.Hour + overdueAfter)},
	},
	{
		name: "skipped runs hide runs that hang", schedule: "*/15 * * * *", length: 12 * time.Hour, hanging: since(5 * time.Hour),
		fires: map[string]period{"EtcdhaCronJobFailing": since(7*time.Hour + 30*time.Minute)},
	},
	{
		name: "suspended", schedule: "@hourly", length: day, suspended: since(330 * time.Minute),
		fires: map[string]period{"EtcdhaCronJobSuspended": since(390 * time.Minute)},
	},
	{
		name: "deleted or kube-state-metrics is gone", schedule: "@hourly", length: day, unseen: since(330 * time.Minute),
		fires: map[string]period{"EtcdhaCronJobAbsent": since(345 * time.Minute)},
	},
	{
		name: "deleted without any success", schedule: daily, length: day, failing: since(0), unseen: since(10 * time.Hour),
		fires: map[string]period{
			overdueAlert:          {3*time.Hour + overdueAfter, 615 * time.Minute},
			"EtcdhaCronJobAbsent": since(615 * time.Minute),
		},
	},
}

// promtool evaluates the rules of the chart against the metrics that kube-state-metrics would export in each story.
func TestCronJobAlerts_long(t *testing.T) {
	for _, story := range cronJobStories {
		t.Run(story.name, func(t *testing.T) {
			if story.timeZone == "" {
				story.timeZone = "UTC"
			}

			dir := t.TempDir()
			rules, tests := filepath.Join(dir, "rules.yaml"), filepath.Join(dir, "tests.yaml")
			e2etest.WriteFile(t, rules, cronJobRules(t, story.schedule, story.timeZone))

			interval := fmt.Sprintf("%.0fm", scrapeInterval.Minutes())
			text, err := yaml.Marshal(map[string]any{
				"rule_files": []string{rules}, "evaluation_interval": interval,
				"tests": []map[string]any{{"interval": interval, "input_series": story.series(t), "promql_expr_test": story.expectations()}},
			})
			expect.NoError(t, err)
			e2etest.WriteFile(t, tests, string(text))

			e2etest.MustRun(t, e2etest.Tool("promtool"), "test", "rules", tests)
		})
	}
}

// The rules pass promtool's lint, and are those of the manual. The daemon's rules would fire without a daemon.
func TestChartRulesForCronJobs_long(t *testing.T) {
	file := filepath.Join(t.TempDir(), "rules.yaml")
	e2etest.WriteFile(t, file, cronJobRules(t, "@hourly", "UTC"))
	e2etest.MustRun(t, e2etest.Tool("promtool"), "check", "rules", "--lint=all", "--lint-fatal", file)

	page, err := os.ReadFile("../../docs/kubernetes.md")
	expect.NoError(t, err)

	for _, rule := range rulesIn(t, file) {
		if alert := "`" + rule.Alert + "` (" + rule.Labels["severity"] + ")"; !strings.Contains(string(page), alert) {
			t.Errorf("docs/kubernetes.md does not mention %q", alert)
		}
	}
}

// Each cluster with backups has its own PrometheusRule, with the labels by which an operator selects it.
func TestChartWatchesEachBackupCronJob_long(t *testing.T) {
	objects := objectsIn(t, template(t, "--set-file=config="+configurations+"fleet.yaml",
		"--set=kind=CronJob,prometheusRule=true,serviceMonitorLabels.release=stack"))

	var got, want []string
	for _, key := range slices.Sorted(maps.Keys(objects)) {
		switch kind, name, _ := strings.Cut(key, " "); {
		case kind == "CronJob" && strings.HasSuffix(name, "-snapshot"):
			want = append(want, name+` "stack"`)
		case kind == "PrometheusRule":
			got = append(got, name+" "+field(t, objects[key], "metadata labels release"))
		}
	}

	if len(got) < 2 || !slices.Equal(got, want) {
		t.Errorf("got the PrometheusRules %q, want %q", got, want)
	}
}

func TestChartRefusesMonitoringWithoutMetrics_long(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config.yaml")
	e2etest.WriteFile(t, file, `stores: {s: {url: "s3://backups/etcd"}}
clusters: [{name: c, endpoints: ["https://192.0.2.21:2379"], stores: [s], jobs: {defrag: {schedule: "@weekly"}}}]
`)

	for value, want := range map[string]string{
		"prometheusRule": "no cluster has the job snapshot",
		"dashboard":      "dashboard needs the metrics of a daemon",
	} {
		_, stderr, _ := e2etest.Run(t, e2etest.Tool("helm"), "template", "etcdha", chart, imageSet, "--set-file=config="+file,
			"--set=kind=CronJob,"+value+"=true")
		if !strings.Contains(stderr, want) {
			t.Errorf("%s: got %q, want %q", value, stderr, want)
		}
	}
}
