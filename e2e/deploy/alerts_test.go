package deploy

import (
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/etcdha/etcdha/cronjobs/metrics"
	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

// The released alert rules, and their tests.
const (
	rulesFile     = "../../deploy/prometheus/etcdha.rules.yaml"
	ruleTestsFile = "../../deploy/prometheus/etcdha.rules.test.yaml"
)

type alertRule struct {
	Alert       string
	Expr        string
	Labels      map[string]string
	Annotations map[string]string
}

type ruleTest struct {
	Name           string
	AlertRuleTests []struct {
		Alertname string
		ExpAlerts []any `yaml:"exp_alerts"`
	} `yaml:"alert_rule_test"`
}

func alertRules(t *testing.T) []alertRule {
	t.Helper()
	return rulesIn(t, rulesFile)
}

func rulesIn(t *testing.T, name string) []alertRule {
	t.Helper()
	var file struct {
		Groups []struct{ Rules []alertRule }
	}
	decode(t, name, &file)
	var rules []alertRule
	for _, g := range file.Groups {
		rules = append(rules, g.Rules...)
	}
	return rules
}

func decode(t *testing.T, name string, into any) {
	t.Helper()
	data, err := os.ReadFile(name)
	if err == nil {
		err = yaml.Unmarshal(data, into)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// promtool runs the tests of the rules.
func TestAlertRules_long(t *testing.T) {
	out := e2etest.MustRun(t, e2etest.Tool("promtool"), "check", "rules", "--lint=all", "--lint-fatal", rulesFile)
	if !strings.Contains(out, "rules found") {
		t.Errorf("promtool check rules:\n%s", out)
	}
	e2etest.MustRun(t, e2etest.Tool("promtool"), "test", "rules", ruleTestsFile)
}

// Each alert has a test in which it fires, and one in which it does not.
func TestAlertsHaveTests(t *testing.T) {
	var file struct{ Tests []ruleTest }
	decode(t, ruleTestsFile, &file)

	fires, silent := make(map[string]bool), make(map[string]bool)
	for _, test := range file.Tests {
		if test.Name == "" {
			t.Error("a test has no name")
		}
		for _, a := range test.AlertRuleTests {
			if len(a.ExpAlerts) > 0 {
				fires[a.Alertname] = true
			} else {
				silent[a.Alertname] = true
			}
		}
	}

	for _, r := range alertRules(t) {
		if !fires[r.Alert] || !silent[r.Alert] {
			t.Errorf("%s: a test in which it fires: %v; one in which it does not: %v", r.Alert, fires[r.Alert], silent[r.Alert])
		}
	}
}

// An alert for a renamed metric would never fire. A test of package metrics compares docs/metrics.md with the
// daemon.
func TestAlertsUseExistingMetrics(t *testing.T) {
	data, err := os.ReadFile("../../docs/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	documented := string(data)
	metric := regexp.MustCompile(`etcdha_[a-z0-9_]+`)

	for _, r := range alertRules(t) {
		if r.Annotations["summary"] == "" || r.Annotations["description"] == "" {
			t.Errorf("%s: no summary or description", r.Alert)
		}
		if severity := r.Labels["severity"]; !slices.Contains([]string{"warning", "critical"}, severity) {
			t.Errorf("%s: severity %q", r.Alert, severity)
		}
		if row := "| `" + r.Alert + "` | " + r.Labels["severity"] + " | "; !strings.Contains(documented, row) {
			t.Errorf("docs/metrics.md has no row %q", row)
		}
		used := metric.FindAllString(r.Expr, -1)
		if len(used) == 0 {
			t.Errorf("%s uses no metric", r.Alert)
		}
		for _, name := range append(used, metric.FindAllString(r.Annotations["description"], -1)...) {
			if !strings.Contains(documented, "- `"+name+"{") && !strings.Contains(documented, "- `"+name+"`\n") {
				t.Errorf("%s uses %s, which does not exist", r.Alert, name)
			}
		}
	}

	for _, name := range regexp.MustCompile("(?m)^\\| `(Etcdha[A-Za-z]+)` ").FindAllStringSubmatch(documented, -1) {
		if !slices.ContainsFunc(alertRules(t), func(r alertRule) bool { return r.Alert == name[1] }) {
			t.Errorf("docs/metrics.md has the alert %s, which does not exist", name[1])
		}
	}
}

// onThePage has the situations with a warning on the page and without an alert.
var onThePage = []string{
	"never proven", "nothing proves", "proven long ago", "rehearsal overdue", "nothing scheduled", "unread entry", "nothing taken yet",
	"new keys", "one disk", "unguarded",
}

// passing has the situations that do not last.
var passing = []string{"fresh start", "handover", "all stores down for a moment", "not reached"}

// situation is a test for promtool: the metrics of an hour, and the expected alerts.
type situation struct {
	Name     string   `yaml:"name"`
	Interval string   `yaml:"interval"`
	Input    []series `yaml:"input_series"`
	Checks   []check  `yaml:"promql_expr_test"`
}

type series struct {
	Series string `yaml:"series"`
	Values string `yaml:"values"`
}

type check struct {
	Expr     string   `yaml:"expr"`
	EvalTime string   `yaml:"eval_time"`
	Samples  []sample `yaml:"exp_samples"`
}

type sample struct {
	Labels string  `yaml:"labels"`
	Value  float64 `yaml:"value"`
}

// The page and the alerts agree. In each lasting situation, a critical alert fires if and only if the page
// shows a danger, and an alert fires if it shows a warning.
func TestPageAndAlertsAgree_long(t *testing.T) {
	var situations []situation
	for _, s := range statustest.Situations {
		if slices.Contains(passing, s.Name) {
			continue
		}
		c := s.Cluster("production")
		level := status.Judge(c, statustest.Now).Level
		if slices.Contains(onThePage, s.Name) {
			if level != status.Warning {
				t.Errorf("%s has the level %s: add an alert, or list it in onThePage", s.Name, level)
			}
			level = status.Safe
		}
		r := httptest.NewRecorder()
		metrics.New(func() status.Fleet { return statustest.Fleet(c) }).Handler().ServeHTTP(r, httptest.NewRequest("GET", "/metrics", nil))
		one := lasting(t, s.Name, r.Body.String(), statustest.Now)
		if c.Active != "" && !c.Here { // the other instance is scraped as well
			one.Input = append(one.Input, series{`etcdha_cluster_active{cluster="production",instance="other"}`, "1x60"})
		}
		for severity, fires := range map[string]bool{"critical": level == status.Danger, "warning": level == status.Warning} {
			// With a danger, warnings may fire, too. If there is a difference, promtool prints the alerts.
			want := []sample{}
			expr := fmt.Sprintf(`count by (severity) (ALERTS{alertstate="firing",severity="%s"}) > bool 0`, severity)
			if fires {
				want = append(want, sample{fmt.Sprintf(`{severity="%s"}`, severity), 1})
			} else if severity == "warning" && level == status.Danger {
				continue
			} else {
				expr = fmt.Sprintf(`count by (alertname) (ALERTS{alertstate="firing",severity="%s"})`, severity)
			}
			one.Checks = append(one.Checks, check{expr, "50m", want})
		}
		situations = append(situations, one)
	}
	e2etest.MustRun(t, e2etest.Tool("promtool"), "test", "rules", situationsFile(t, situations...))
}

// situationsFile writes the file for promtool.
func situationsFile(t *testing.T, situations ...situation) string {
	t.Helper()
	rules, err := filepath.Abs(rulesFile)
	if err != nil {
		t.Fatal(err)
	}
	data, err := yaml.Marshal(map[string]any{"rule_files": []string{rules}, "evaluation_interval": "1m", "tests": situations})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "situations.yaml")
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// lasting repeats a scrape for an hour. Times move with the clock of promtool, which starts in 1970.
func lasting(t *testing.T, name, scrape string, now time.Time) situation {
	t.Helper()
	s := situation{Name: name, Interval: "1m"}
	for line := range strings.Lines(scrape) {
		if !strings.HasPrefix(line, "etcdha_") {
			continue
		}
		at := strings.LastIndex(line, " ")
		value, err := strconv.ParseFloat(strings.TrimSpace(line[at:]), 64)
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		values := fmt.Sprintf("%fx60", value)
		if metric, _, _ := strings.Cut(line[:at], "{"); strings.HasSuffix(metric, "_timestamp_seconds") && value > 0 {
			values = fmt.Sprintf("%f+60x60", value-float64(now.Unix()))
		}
		s.Input = append(s.Input, series{line[:at], values})
	}
	return s
}
