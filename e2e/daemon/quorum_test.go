package daemon

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// outage is a cluster of five members with a daemon on each host. All daemons share a store.
type outage struct {
	*e2etest.Cluster
	store   string
	sockets string
	daemons []*e2etest.Process // in the order of the members
}

const outageYAML = `
server: {listen: "unix://%s"}
stores:
  disk: {url: %q}
clusters:
- name: production
  endpoints: %s
  local: %s
  tls: %s
  stores: [disk]
  keep: {last: 1}
  rehearsal: {members: 1}
  jobs:
    snapshot: {schedule: "@every 5s"}
    verify: {schedule: "@yearly"}
    prune: {schedule: "@yearly"}
`

func newOutage(t *testing.T) *outage {
	t.Helper()
	o := &outage{Cluster: e2etest.StartCluster(t, "37", 5), store: filepath.Join(t.TempDir(), "backups"), sockets: e2etest.ShortDir(t)}
	o.Fill(t)
	if err := os.Mkdir(o.store, 0o700); err != nil { // it is listed before the first backup
		t.Fatal(err)
	}
	for i := range o.Members {
		o.daemons = append(o.daemons, o.daemon(t, i))
	}
	return o
}

func (o *outage) config(i int) string {
	return fmt.Sprintf(outageYAML, o.socket(i), o.store, o.EndpointList(), o.Members[i].ClientURL, o.TLSKeys())
}

func (o *outage) socket(i int) string { return filepath.Join(o.sockets, o.Members[i].Name) }

// daemon starts the daemon on the host of a member.
func (o *outage) daemon(t *testing.T, i int) *e2etest.Process {
	t.Helper()
	return e2etest.StartDaemon(t, "beside-"+o.Members[i].Name, o.config(i), e2etest.BriefLease...)
}

// shows returns a response of the daemon on the host of a member.
func (o *outage) shows(t *testing.T, i int, path string) string {
	t.Helper()
	return e2etest.GetFromSocket(t, o.socket(i), path)
}

// stored is a backup in the output of snapshot list.
type stored struct {
	ID     string `json:"id"`
	Kind   string `json:"kind"`
	Member struct {
		Name string `json:"name"`
	} `json:"member"`
}

func (o *outage) backups(t *testing.T, kind string) (all []stored) {
	t.Helper()
	var listed []stored
	e2etest.Unmarshal(t, e2etest.MustEtcdha(t, "snapshot", "list", "--store="+o.store, "--cluster=production", "-w", "json"), &listed)
	for _, b := range listed {
		if b.Kind == kind {
			all = append(all, b)
		}
	}
	return all
}

// once runs a job while no daemon runs.
func (o *outage) once(t *testing.T, job string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "etcdha.yaml")
	if err := os.WriteFile(file, []byte(o.config(0)), 0o600); err != nil {
		t.Fatal(err)
	}
	e2etest.MustEtcdha(t, "daemon", "--config="+file, "--once="+job)
}

// longWait limits the wait for something that happens a minute after something else.
const longWait = 6 * time.Minute

// after is like [wait.Until], with the limit longWait. It tries less often, because it may take minutes, and a try
// starts a process or reads the metrics of many clusters.
func after(t *testing.T, what string, try func(context.Context) error) {
	t.Helper()
	err := wait.For(t.Context(), longWait, func(ctx context.Context) error {
		err := try(ctx)
		if err != nil {
			time.Sleep(400 * time.Millisecond)
		}
		return err
	})
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// hasMoreThan returns the condition that the store has more than n ordinary backups.
func (o *outage) hasMoreThan(t *testing.T, n int) func(context.Context) error {
	return func(context.Context) error {
		backups := o.backups(t, "ordinary")
		return wait.That(len(backups) > n, "want more than %d ordinary backups, got %v", n, backups)
	}
}

// Three of five members are killed. After a minute, the data of each survivor is backed up once, with events
// and metrics. The backups can be restored, are never latest, and are removed after an ordinary backup was
// verified.
func TestQuorumLossWithDaemons_long(t *testing.T) {
	t.Parallel()
	o := newOutage(t)
	wait.Until(t, "there is a backup", o.hasMoreThan(t, 0))
	for _, m := range o.Members[2:] {
		o.KillMember(m)
	}
	survivors := []int{0, 1}
	for _, i := range survivors {
		after(t, "the survivor "+o.Members[i].Name+" is backed up",
			o.daemons[i].Saying("level=ERROR", "an emergency backup was taken", "member="+o.Members[i].Name))
		o.saysSo(t, i)
	}
	emergency := o.areOfSurvivors(t, survivors)
	ordinary := o.backups(t, "ordinary")
	newest := e2etest.MustEtcdha(t, "snapshot", "verify", "latest", "--store="+o.store, "--cluster=production")
	if !strings.Contains(newest, ordinary[len(ordinary)-1].ID) {
		t.Errorf("the latest backup is not %v:\n%s", ordinary[len(ordinary)-1], newest)
	}
	for _, b := range emergency {
		out := e2etest.MustEtcdha(t, "restore", "rehearse", b.ID, "--store="+o.store, "--cluster=production", "--members=1")
		if !strings.Contains(out, "Restored and compared") {
			t.Errorf("the backup of %s does not restore:\n%s", b.Member.Name, out)
		}
	}

	// A daemon that starts during the outage finds the existing emergency backup.
	o.daemons[0].Kill()
	o.daemons[0] = o.daemon(t, 0)
	after(t, "the new daemon sees the outage", o.daemons[0].Saying("level=ERROR", "the member on this host has no leader"))
	o.saysSo(t, 0)
	if diff := cmp.Diff(emergency, o.areOfSurvivors(t, survivors)); diff != "" {
		t.Errorf("the emergency backups have changed (-want +got):\n%s", diff)
	}
	o.recovers(t, emergency)
}

// saysSo checks that the page and the metrics of an instance show the outage and the backup of its member.
func (o *outage) saysSo(t *testing.T, i int) {
	t.Helper()
	wait.Until(t, "the metrics show the outage", func(context.Context) error {
		metrics := o.shows(t, i, "/metrics")
		return errors.Join(e2etest.HasMetric(metrics, `etcdha_emergency{cluster="production"} 1`),
			e2etest.HasMetric(metrics, `etcdha_emergency_saved{cluster="production"} 1`))
	})
	if page := o.shows(t, i, "/"); !strings.Contains(page, "quorum is lost") || !strings.Contains(page, o.Members[i].Name) {
		t.Errorf("the page does not show the outage:\n%s", page)
	}
}

// areOfSurvivors checks that there is one emergency backup of each survivor, and returns them.
func (o *outage) areOfSurvivors(t *testing.T, survivors []int) []stored {
	t.Helper()
	emergency := o.backups(t, "emergency")
	of := make(map[string]bool)
	for _, b := range emergency {
		of[b.Member.Name] = true
	}
	want := make(map[string]bool)
	for _, i := range survivors {
		want[o.Members[i].Name] = true
	}
	if len(emergency) != len(survivors) || !maps.Equal(of, want) {
		t.Errorf("the emergency backups are %v", emergency)
	}
	return emergency
}

// recovers restarts the members, and checks that backups continue, and that the emergency backups stay until
// an ordinary backup is verified.
func (o *outage) recovers(t *testing.T, emergency []stored) {
	t.Helper()
	before := o.backups(t, "ordinary")
	for _, m := range o.Members[2:] {
		if err := o.StartMember(m); err != nil {
			t.Fatal(err)
		}
	}

	after(t, "there is an ordinary backup again", o.hasMoreThan(t, len(before)))
	for i := range 2 {
		after(t, "the outage is over", o.daemons[i].Saying("the local etcd member's outage is over"))
		if metrics := o.shows(t, i, "/metrics"); !strings.Contains(metrics, `etcdha_emergency{cluster="production"} 0`) {
			t.Errorf("the metrics still show the outage:\n%s", metrics)
		}
	}

	for _, d := range o.daemons {
		d.AskToEnd()
	}
	for _, d := range o.daemons {
		d.UntilEnded()
	}

	o.once(t, "prune")
	if diff := cmp.Diff(emergency, o.backups(t, "emergency")); diff != "" {
		t.Errorf("no ordinary backup is verified, but the emergency backups have changed (-want +got):\n%s", diff)
	}

	o.once(t, "verify")
	o.once(t, "prune")
	if left := o.backups(t, "emergency"); len(left) > 0 {
		t.Errorf("an ordinary backup is verified, but the emergency backups %v are left", left)
	}
	if left := o.backups(t, "ordinary"); len(left) != 1 {
		t.Errorf("backups: %v", left)
	}
}
