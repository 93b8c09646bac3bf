package unfinished

import (
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
)

var noon = time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)

func withFiles(t *testing.T, files map[string]string) {
	root := make(fstest.MapFS)
	for name, content := range files {
		root[name[1:]] = &fstest.MapFile{Data: []byte(content), ModTime: noon}
	}
	defer func(old fs.FS) { t.Cleanup(func() { host.Root = old }) }(host.Root)
	host.Root = root
}

func TestUnfinishedWorkShowsHowToContinueAndGiveUp(t *testing.T) {
	for _, c := range [][3]string{ // a file, its text, and parts of the finding
		{RosterFile, "{}", "a recovery has not finished (since 2026-03-01 12:00:00 UTC)|etcdha recover\n|rm " + RosterFile},
		{RosterFile, `{"rollback": {"at": "1h"}}`, "the rollback to 1h has|etcdha recover --at 1h\n"},
		{RestartFile, `{"Continue": "run: new", "GiveUp": "run: old"}`, "a restart of members has|continue, run: new\nto give it up, run: old"},
		{RestartFile, `{"IsOpen": true}`, "to continue, repeat its line|rm " + RestartFile},
	} {
		files, want := map[string]string{c[0]: c[1]}, c[2]
		withFiles(t, files)
		work := OnHost(noon, false)
		found := Findings(append(work, work...)...)
		if len(found) != 1 || found[0].Severity != membership.Warning {
			t.Fatalf("%v: %+v", files, found)
		}
		expect.Contains(t, found[0].Text+found[0].Remedy.Text, strings.Split(want, "|")...)
		if running := Findings(OnHost(noon, true)...)[0]; running.Severity != membership.Notice || running.Remedy.Text != "" {
			t.Errorf("while its command runs: %+v", running)
		}
	}
}

func TestRestartExplainsItsMemberOnOtherHosts(t *testing.T) {
	const notice = `"Notice": {"Since": "2026-03-01T12:00:00Z", "Stops": "cp3", "Continue": "run: new", "GiveUp": "run: old"}`

	for host, record := range map[string]string{
		"not reached": `{` + notice + `}`,
		"done":        `{"At": "2026-03-01T12:00:30Z", "Continue": "run: new", "GiveUp": "run: old", ` + notice + `}`,
	} {
		withFiles(t, map[string]string{RestartFile: record})
		f := Findings(OnHost(noon, false)...)[0]
		expect.Contains(t, f.Text, "since 2026-03-01 12:00:00 UTC")

		causes := finding.Group([]finding.Fact{
			{Code: finding.MemberDown, Subjects: []string{"cp3"}, Weight: finding.Warning, Remedy: advice.Prose("wait")},
			{Code: finding.QuorumAtLimit, Subjects: []string{"cp3"}, Weight: finding.Warning, Remedy: advice.Prose("wait")},
			{Code: finding.SettingsDiffer, Subjects: []string{"cp1"}, Weight: finding.Warning, Remedy: advice.Prose("wait")},
			{Code: f.Code, Subjects: finding.Subjects(f.Involves), Weight: finding.Warning, Remedy: f.Remedy},
		})
		if len(causes) != 1 || causes[0].Remedy.Text != "to continue, run: new\nto give it up, run: old" {
			t.Errorf("%s: %+v", host, causes)
		}
	}
}

func TestOldAndDamagedRecordsAreIgnored(t *testing.T) {
	withFiles(t, map[string]string{RosterFile: "{}", RestartFile: `{"IsOpen": false}`})
	if work := OnHost(noon.Add(RosterLife+time.Second), false); len(work) > 0 {
		t.Errorf("old: %+v", work)
	}
	withFiles(t, map[string]string{RosterFile: "", RestartFile: `{"IsOpen": tr`})
	if work := OnHost(noon, false); len(work) > 0 {
		t.Errorf("damaged: %+v", work)
	}
}

// Package rollout types these lines after each kill. Here are the records that it does not write.
func TestCommandsThatContinueOrGiveUpAChange(t *testing.T) {
	const at = `"peerURLs": ["https://192.0.2.4:2380"]`
	for _, c := range [][2]string{
		{
			`"arrivals": [{"name": "m4", "ssh": "admin@[fd00::4]:22", ` + at + `}]`,
			"add 'admin@[fd00::4]:22' --ssh; run: etcdha member remove 'admin",
		},
		{`"target": true, "arrivals": [{"name": "m4", ` + at + `}]`, "apply --target FILE --ssh; run: etcdha member remove m4 --ssh"},
		{`"departures": [{"name": "m4", "id": 4, "gone": true, ` + at + `}]`, "remove 4 --ssh --gone=192.0.2.4; ."},
		{`"arrivals": [{"name": "--on-step=reboot", ` + at + `}]`, "repeat its line; run: etcdctl del etcdha/rollout"},
		{
			`"skipsApiservers": true, "arrivals": [{"name": "m4", "ssh": "admin@", ` + at + `}]`,
			"add admin@m4 --ssh --peer-urls=https://192.0.2.4:2380 --apiservers=none",
		},
		{`"arrivals": [{"name": "m3", "kept": true}, {"name": "m4", ` + at + `}]`, "; run: etcdha member remove m4 --ssh."},
		{
			`"arrivals": [{"name": "m4"}, {"name": "m5"}], "departures": [{"name": "m1", "id": 1, ` + at + `}]`,
			"repeat its line; run: etcdha member remove m4 m5",
		},
		{
			`"arrivals": [{"name": "m4", "ssh": "box"}], "departures": [{"name": "m1", "id": 1, "ssh": "ops@m1:2222", ` + at + `}]`,
			"replace ops@m1:2222 box --ssh; run: etcdha member remove ops@box:2222 --ssh",
		},
		{`"arrivals": [null]`, "repeat its line"},
	} {
		fields, want := c[0], c[1]
		data := []byte(`{"clusterID": "7", ` + fields + "}")
		w := OfChange(data, 7, []membership.Listed{{ID: 1, PeerURLs: []string{"https://192.0.2.1:2380"}}})[0]
		expect.Contains(t, fmt.Sprintf("%s; %s.", w.Continue, w.GiveUp), want)
		if restored := OfChange(data, 8, nil); restored != nil {
			t.Errorf("in another cluster: %+v", restored)
		}
	}
}
