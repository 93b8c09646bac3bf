package metrics

import (
	"fmt"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

func TestNamesAndHelp(t *testing.T) {
	w := everything(t)
	problems, err := testutil.GatherAndLint(w.registry)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		if strings.HasPrefix(p.Metric, "etcdha_") {
			t.Errorf("%s: %s", p.Metric, p.Text)
		}
	}

	for _, f := range families {
		for _, label := range f.labels {
			if label == "job" || label == "instance" {
				t.Errorf("%s has the label %s, which is Prometheus' own", f.name, label)
			}
		}
		if !strings.HasSuffix(f.help, ".") {
			t.Errorf("help of %s: %s", f.name, f.help)
		}
	}
}

// everything returns a fleet for which every metric has a series.
func everything(t *testing.T) *world {
	w := newWorld(t, healthy("a"))
	w.of().Alarms = []string{"NOSPACE on m1"}
	w.of().Findings = []status.Finding{{Severity: "critical", Code: "two-clusters"}, {Severity: "notice", Code: "never-started",
		Planned: true}}
	w.of().Emergency = &status.Emergency{}
	w.of().EtcdDisks = []status.Disk{{Dir: "/var/lib/etcd", Size: 1}}
	w.of().KeyErr = "no identity opens it"
	w.of().Latest(status.Rehearsed).Encryption.LacksKeys = true
	w.of().Stores[0].Tampering.Searched, w.of().Stores[0].Expires = true, noon
	captured(w.of())

	w.Use([]config.Webhook{{Name: "on-call"}})
	w.Notified("on-call", nil)
	failed := record("a", jobname.Snapshot, noon)
	failed.Passed, failed.Audit = false, &status.Audit{}
	w.Ran(*failed)
	w.of().Jobs[1].Last = failed

	text := w.scraped()
	for _, f := range families {
		if !strings.Contains(text, "\n"+f.name+"{") && !strings.Contains(text, "\n"+f.name+" ") {
			t.Errorf("no series of %s", f.name)
		}
	}
	for _, of := range []string{"\ngo_goroutines ", "\nprocess_start_time_seconds "} {
		if !strings.Contains(text, of) {
			t.Errorf("no%s", strings.TrimSpace(of))
		}
	}
	return w
}

// docs/metrics.md has exactly these metrics, with their labels. It gives their types by a rule.
func TestTheDocumentation(t *testing.T) {
	data, err := os.ReadFile("../../docs/metrics.md")
	if err != nil {
		t.Fatal(err)
	}

	var want, got []string
	for _, f := range families {
		name := f.name
		if len(f.labels) > 0 {
			name += "{" + strings.Join(f.labels, ",") + "}"
		}
		want = append(want, fmt.Sprintf("- `%s`", name))

		documentedType := "gauge"
		if strings.HasSuffix(f.name, "_total") {
			documentedType = "counter"
		}
		if f.typeName() != documentedType {
			t.Errorf("%s is a %s, but docs/metrics.md says that such a name is a %s", f.name, f.typeName(), documentedType)
		}
	}

	for line := range strings.Lines(string(data)) {
		if strings.HasPrefix(line, "- `etcdha_") && !strings.HasPrefix(line, "- `etcdha_standby_") { // those are of restore follow
			got = append(got, strings.TrimSpace(line))
		}
	}

	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("metrics of docs/metrics.md (-want +got):\n%s", diff)
	}
}

// The number of series for each cluster is limited, so that Prometheus can scrape hundreds of clusters.
func TestSeriesOfACluster(t *testing.T) {
	count := func(clusters ...status.Cluster) int {
		registry := prometheus.NewPedanticRegistry()
		registry.MustRegister(newWorld(t, clusters...).Metrics)
		n, err := testutil.GatherAndCount(registry)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}

	one := count(large("a", 100))
	two := count(large("a", 100), large("b", 100))
	t.Logf("%d series for a cluster of three stores, three members and all jobs", two-one)
	if more := count(large("a", 1)); more != one {
		t.Errorf("%d series with one backup, %d with a hundred", more, one)
	}
	if two-one > 220 {
		t.Errorf("%d series for a cluster", two-one)
	}
}

// large returns a cluster of three stores with that many backups each.
func large(name string, backups int) status.Cluster {
	c := healthy(name)
	c.Stores = nil
	for _, store := range []string{"s3", "local", "far"} {
		s := status.Store{Name: store, Read: noon}
		for i := range backups {
			at := ago(time.Duration(backups-i) * time.Hour)
			s.Backups = append(s.Backups, status.Backup{ID: "b", Rung: status.Rehearsed, Started: at, Finished: at, StoredSize: 1})
		}
		c.Stores = append(c.Stores, s)
	}
	c.Jobs = nil
	for _, job := range jobname.All {
		c.Jobs = append(c.Jobs, status.Job{Name: job, Next: noon, Expected: ago(time.Hour), Last: record(name, job, ago(time.Hour))})
	}
	return c
}

func BenchmarkScrapeOf500Clusters(b *testing.B) {
	var clusters []status.Cluster
	for i := range 500 {
		clusters = append(clusters, large(fmt.Sprintf("cluster-%d", i), 100))
	}
	m := New(func() status.Fleet { return status.Fleet{Now: noon, Clusters: clusters} })
	for b.Loop() {
		r := httptest.NewRecorder()
		m.Handler().ServeHTTP(r, httptest.NewRequest("GET", "/metrics", nil))
		b.ReportMetric(float64(r.Body.Len()), "bytes")
	}
}
