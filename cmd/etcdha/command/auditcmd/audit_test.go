package auditcmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/golden"
	"github.com/etcdha/etcdha/internal/testing/manual"
)

// A report in all forms. Markup and control characters in names are escaped.
func TestAuditForms(t *testing.T) {
	check := func(id, topic, title string) audit.Check {
		return audit.Check{ID: id, Topic: topic, Title: title, Why: "It matters."}
	}
	report := &audit.Report{
		Summary: "3 control-plane nodes, stacked etcd with 3 voters, behind api.example.com:6443",
		Results: []audit.Result{
			{Check: check("nodes-ready", "control plane", "all nodes are ready"), Verdict: audit.Failed, Findings: []audit.Finding{
				{Verdict: audit.Failed, Text: "cp-2 is not ready", Remedy: advice.Command("kubectl describe node cp-2").Hint()},
			}},
			{Check: check("apiservers-ready", "API access", "every apiserver is ready"), Verdict: audit.Failed, Findings: []audit.Finding{
				{Verdict: audit.Failed, Text: "the apiserver of cp-2 is not ready", Remedy: advice.Prose("see its log"), Cause: "nodes-ready"},
				{Verdict: audit.Failed, Text: "the other apiserver of cp-2 is not ready", Remedy: advice.Prose("see its log"), Cause: "nodes-ready"},
			}},
			{Check: check("nodes-count", "control plane", "three or more control-plane nodes")},
			{Check: check("nodes-zones", "control plane", "no zone has half of the nodes"), Verdict: audit.Skipped,
				Note: advice.Prose("one rack")},
			{Check: check("api-endpoint", "API access", "clients use a common address"), Verdict: audit.Failed, Findings: []audit.Finding{
				{Verdict: audit.Failed, Text: "kubelet on <b>|w_2|</b>\x1b[31m uses https://10.0.0.11:6443",
					Remedy: advice.Prose("in kubelet.conf: server: https://api.example.com:6443\nthen restart kubelet")},
				{Verdict: audit.Warning, Text: `kubelet on w\|3 &lt; ~4~ uses https://10.0.0.12:6443`},
			}},
			{Check: check("endpoint-health", "API access", "the common address is healthy"),
				Verdict: audit.NotChecked, Note: advice.Prose("an apiserver that is down")},
			{Check: check("backup-recent", "backups", "the newest backup is new"), Verdict: audit.NotChecked,
				Note: advice.Prose("the backup store: pass --store")},
			{Check: check("backup-verified", "backups", "a backup was verified"), Verdict: audit.NotChecked,
				Note: advice.Prose("the backup store: pass --store")},
			{Check: check("etcd-voters", "etcd", "the number of voters is odd"), Verdict: audit.Warning,
				Findings: []audit.Finding{{Verdict: audit.Warning, Text: "4 voters can lose 1"}}},
		},
		Losses: []audit.Loss{{Of: "cp-1", Costs: []audit.Cost{
			{Part: audit.PartAPI, Effect: audit.Pauses, Seconds: 26, Left: 2, Total: 3},
			{Part: audit.PartEtcd, Effect: audit.Stays, Left: 2, Total: 3},
			{Part: audit.PartControllers, Effect: audit.Stops, Note: "no other instance runs"},
			{Part: audit.PartScheduler, Effect: audit.Pauses, Seconds: 24, Assumed: true},
			{Part: audit.PartBackups, Effect: audit.EffectUnknown},
		}}},
	}
	for _, form := range []option.Format{option.Simple, formMarkdown, formJUnit, option.JSON} {
		var out bytes.Buffer
		c := &cmdline.Call{Console: console.Console{Stdout: console.NewScreen(&out), Stderr: console.NewScreen(&out)}}
		if err := printAudit(c, &auditOptions{form: form}, auditJSON{Report: report}); err != nil {
			t.Fatal(err)
		}
		file := filepath.Join("testdata", "audit", string(form)+".txt")
		if *golden.Update {
			if err := os.WriteFile(file, out.Bytes(), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want, err := os.ReadFile(file); err != nil || out.String() != string(want) {
			t.Errorf("%s differs (%v); -update rewrites it. Now:\n%s", file, err, out.String())
		}
	}
}

// The example in the documentation is what the command prints of audit/testdata/report.json.
func TestAuditInTheDocs(t *testing.T) {
	data, err := os.ReadFile("../../../../audit/testdata/report.json")
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range []audit.Verdict{audit.Passed, audit.Skipped, audit.NotChecked, audit.Warning, audit.Failed} { // Go encodes them as words
		data = bytes.ReplaceAll(data, fmt.Appendf(nil, `"verdict": "%s"`, v), fmt.Appendf(nil, `"verdict": %d`, v))
	}
	var report audit.Report
	if err := json.Unmarshal(data, &report); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	call := &cmdline.Call{Console: console.Console{Stdout: console.NewScreen(&out), Stderr: console.NewScreen(&out)}}
	if err := printAudit(call, new(auditOptions), auditJSON{Report: &report}); err != nil {
		t.Fatal(err)
	}
	manual.Shows(t, "docs/audit.md", "etcdha audit", out.String())
}

// A pipeline does not pass if its audit has seen nothing, as with an expired token.
func TestAuditFailOn(t *testing.T) {
	for _, c := range []struct {
		name     string
		verdicts []audit.Verdict
		fails    bool
	}{
		{"everything passed", []audit.Verdict{audit.Passed, audit.Passed}, false},
		{"one check could not be made", []audit.Verdict{audit.Passed, audit.NotChecked}, false},
		{"no check could be run", []audit.Verdict{audit.NotChecked, audit.Skipped}, true},
		{"all checks are skipped", []audit.Verdict{audit.Skipped}, false},
		{"one failed", []audit.Verdict{audit.Passed, audit.Failed}, true},
	} {
		report := new(audit.Report)
		for _, v := range c.verdicts {
			report.Results = append(report.Results, audit.Result{Verdict: v})
		}
		if err := (&auditOptions{failOn: "fail"}).checkFailOn(report); errors.Is(err, fail.ErrFindings) != c.fails {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}
