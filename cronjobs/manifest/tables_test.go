package manifest_test

import (
	"cmp"
	"encoding/json"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/footprint"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage/kinds"
)

// Helm cannot read the tables of the Go code: which jobs a CronJob can run, with their deadlines and keys, how much memory a run
// needs, the defaults of the configuration, and the installers. The chart has a template that is made from them.
func TestTablesOfTheChart(t *testing.T) {
	generated(t, "../../deploy/helm/etcdha/templates/_tables.tpl", tables(t))
}

// Helm reads only the files of the chart, so that has a copy of the alert rules.
func TestRulesOfTheChart(t *testing.T) {
	listInstallers(t, "../../deploy/prometheus/etcdha.rules.yaml")
	listInstallers(t, "../../deploy/prometheus/etcdha.rules.test.yaml")

	rules, err := os.ReadFile("../../deploy/prometheus/etcdha.rules.yaml")
	if err != nil {
		t.Fatal(err)
	}
	generated(t, "../../deploy/helm/etcdha/files/etcdha.rules.yaml",
		"# Made from deploy/prometheus/etcdha.rules.yaml by: go test ./cronjobs/manifest -args -update\n"+string(rules))
}

func generated(t *testing.T, file, want string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil { //nolint:gosec // it is a source file
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(file)
	if err != nil || string(got) != want {
		t.Errorf("%s is not up to date (%v); make it anew: go test ./cronjobs/manifest -args -update", file, err)
	}
}

func tables(t *testing.T) string {
	t.Helper()
	type job struct {
		Name     jobname.Name `json:"name"`
		Deadline string       `json:"deadline"`
		Unused   string       `json:"unused"` // keys, with spaces between them
	}
	type linear struct { // MiB
		Base   int64 `json:"base"`
		PerGiB int64 `json:"perGiB"` // of the db
	}
	var content struct {
		Jobs   []job `json:"jobs"`
		Memory struct {
			Run    linear `json:"run"`
			Member linear `json:"member"` // of a rehearsal, in addition
		} `json:"memory"`
		Defaults struct {
			Concurrency int    `json:"concurrency"`
			Members     int    `json:"members"` // of a rehearsal
			DataDir     string `json:"dataDir"`
		} `json:"defaults"`
		Installers map[string]installerRow `json:"installers"`

		Credentials map[string]string `json:"credentials"` // the usual variables, by the scheme of a store
	}

	content.Credentials = make(map[string]string)
	for _, kind := range kinds.All {
		if kind.Credentials.Usual != "" {
			content.Credentials[kind.Scheme] = kind.Credentials.Usual
		}
	}

	content.Installers = installers()
	for _, name := range jobname.All {
		if traits := name.Traits(); traits.CronJob {
			content.Jobs = append(content.Jobs, job{name, short(traits.Deadline), strings.Join(config.Unused(name), " ")})
		}
	}

	content.Memory.Run = linear{footprint.Run(0), footprint.Run(1) - footprint.Run(0)}
	empty := footprint.Member(0, 0) >> 20
	content.Memory.Member = linear{empty, footprint.Member(1<<30, 0)>>20 - empty}

	shortest, _ := written(t, "stores: {s: {url: /b}}\n"+
		"clusters: [{name: c, endpoints: ['https://192.0.2.21:2379'], stores: [s], jobs: {snapshot: {schedule: '@hourly'}}}]\n")
	content.Defaults.Concurrency = shortest.Concurrency
	content.Defaults.Members = shortest.Clusters[0].Rehearsal.Members
	content.Defaults.DataDir = datadir.Default

	data, err := json.MarshalIndent(content, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	return `{{/* Made from the tables of the Go code by: go test ./cronjobs/manifest -args -update */}}
{{- define "etcdha.tables" -}}
` + string(data) + `
{{- end -}}
`
}

type installerRow struct {
	Keys     string   `json:"keys"`               // their usual directory
	CA       string   `json:"ca"`                 // of etcd, below that
	Settings []string `json:"settings,omitempty"` // directories
	Data     string   `json:"data,omitempty"`     // of etcd
	Page     string   `json:"page"`
	RunsEtcd bool     `json:"runsEtcd"`
}

func installers() map[string]installerRow {
	all := make(map[string]installerRow)
	for _, row := range installer.Table {
		i := row("", "")
		if !installer.IsWord(i.Word()) {
			continue
		}
		r := installerRow{Keys: path.Dir(i.Keep[0]), Data: i.DataDir, Page: i.Page, RunsEtcd: i.RunsEtcd}
		r.CA = strings.TrimPrefix(cmp.Or(i.CACert, i.Mark), r.Keys)
		if i.Config != "" {
			r.Settings = []string{path.Dir(i.Config)}
		}
		all[i.Word()] = r
	}
	return all
}

// listInstallers generates the lists of the installers that run etcd, in a file with the advice of alerts.
func listInstallers(t *testing.T, file string) {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	list := regexp.MustCompile(`\(with .*, run etcdha status`)
	if !list.Match(data) {
		t.Fatalf("%s has no match for %s", file, list)
	}

	names := installer.Names(func(i *installer.Installer) bool { return i.RunsEtcd })
	generated(t, file, list.ReplaceAllLiteralString(string(data), "(with "+english.WordSeries(names, "or")+", run etcdha status"))
}

// short writes a duration without zeros at its end, such as 10m.
func short(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}
