package audit

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/status"
)

const docs = "../docs/audit.md"

// The times in the documentation are those that are computed from the default settings.
func TestTimesInTheDocs(t *testing.T) {
	page, err := os.ReadFile(docs)
	if err != nil {
		t.Fatal(err)
	}

	o := &observation{}
	election, _ := o.electionPause()
	takeover := component{}.election().takeover()

	for part, times := range map[string][]time.Duration{
		"API":                                   {staleServerTime},
		"API, if a host of external etcd fails": {etcdConnectionTimeout},
		"etcd, if its leader fails":             {election},
		"controllers, scheduler, if their leader fails": {takeover, takeover + election},
	} {
		var words []string
		for _, d := range times {
			words = append(words, fmt.Sprintf("%d s", seconds(d)))
		}
		_, row, _ := strings.Cut(string(page), "\n| "+part+" | ")
		row, _, _ = strings.Cut(row, "\n")
		if want := " | " + strings.Join(words, ", or ") + " |"; !strings.HasSuffix(row, want) {
			t.Errorf("the row of %q does not end with %q: %s", part, want, row)
		}
	}
}

// TestReport writes the report that the documentation shows: what root sees on cp-1. The test of the command prints it.
func TestReport(t *testing.T) {
	o := sound(t)
	o.watch(t, "cp-1 leader\ncp-2\ncp-3")
	o.seenFrom("cp-1")
	o.clients[len(o.clients)-1].server = "192.0.2.1:6443"
	o.lease(schedulerName).holder = "cp-2"
	o.stores[0].Backups = append(o.stores[0].Backups[:0], status.Backup{ID: "b1", Started: now.Add(-2 * time.Hour), Rung: status.Verified})
	o.adoptBackups()

	skip := map[string]string{"endpoint-redundant": "two load balancers of the provider"}
	report := Report{Summary: o.summary(), Results: run(o, Checks(), skip), Losses: o.losses()}
	got, err := json.MarshalIndent(report, "", "  ")
	if err != nil {
		t.Fatal(err)
	}

	file := filepath.Join("testdata", "report.json")
	if *update {
		if err := os.WriteFile(file, append(got, '\n'), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(file); err != nil || string(got)+"\n" != string(want) {
		t.Errorf("%s differs (%v); -update writes it. Now:\n%s", file, err, got)
	}
}

// seenFrom removes what only the files on other hosts show.
func (o *observation) seenFrom(host string) {
	o.thisHost = node{name: host}
	o.clients = slices.DeleteFunc(o.clients, func(c client) bool { return c.node != host && c.node != "" })
	for i := range o.components {
		if c := &o.components[i]; c.node != host {
			c.credentials, c.authorities, c.encryption = nil, nil, ""
		}
	}
}
