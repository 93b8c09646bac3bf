package backup

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// What commit 8010504 stored, made by running its binary: backups in the clear, compressed, encrypted and signed, an
// emergency backup, reports, a hold, a release, and what its daemon recorded. The private key in it opens nothing else.
const storedBefore = "../testdata/released"

// Everything that a released version stored is listed, verified, restored and pruned by this one, wherever it lies.
func TestWhatWasStoredBefore(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	server := e2etest.StartS3(t)
	server.MakeBucket(t, "before")
	upload(t, server, "before", "etcd", storedBefore+"/store")
	dir := filepath.Join(t.TempDir(), "store")
	e2etest.MustRun(t, "cp", "-r", storedBefore+"/store", dir)
	for name, p := range map[string]e2etest.Place{"directory": e2etest.DirPlace(dir), "bucket": e2etest.S3Place(server, "before", "etcd")} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			openStoredBefore(t, "--store="+p.URL)
		})
	}
}

// storedBackup is a line of snapshot list.
type storedBackup struct {
	ID, Kind                string
	Revision                int
	Held, ForChange         bool
	Verification, Rehearsal *struct{ Passed bool }
}

func openStoredBefore(t *testing.T, store string) {
	t.Helper()
	run := func(command string, args ...string) string {
		t.Helper()
		return e2etest.MustEtcdha(t, e2etest.With(e2etest.With(strings.Fields(command), args...), store)...)
	}
	list := func(cluster string) (backups []storedBackup) {
		t.Helper()
		e2etest.Unmarshal(t, run("snapshot list -w json", "--cluster="+cluster), &backups)
		return backups
	}
	backups := list("default")
	switch {
	case len(backups) != 6:
		t.Fatalf("got the backups %+v, want 6", backups)
	case !backups[0].Held || backups[1].Held:
		t.Fatalf("got the backups %+v, want a hold on the first and none on the second", backups)
	case backups[0].Verification == nil || backups[0].Rehearsal == nil:
		t.Fatalf("got the first backup %+v, want it verified and rehearsed", backups[0])
	case backups[5].Kind != "emergency":
		t.Fatalf("got the last backup %+v, want an emergency backup", backups[5])
	}
	for i, b := range backups {
		keys := []string{"--identity=" + storedBefore + "/identity.txt"}
		if i == 3 || i == 4 {
			keys = append(keys, "--verify-key="+storedBefore+"/verify.pem")
		}
		if out := run("snapshot verify --endpoints=127.0.0.1:1 "+b.ID, keys...); !strings.Contains(out, "ok    records") {
			t.Errorf("verify %s:\n%s", b.ID, out)
		}
		data := filepath.Join(t.TempDir(), "data")
		run("restore "+b.ID, e2etest.With(keys, "--data-dir="+data)...)
		if db := string(e2etest.ReadFile(t, filepath.Join(data, "member/snap/db"))); !strings.Contains(db, "saved by the released version") {
			t.Errorf("%s is restored without its content", b.ID)
		}
	}

	run("snapshot prune --keep-last=1 --apply")
	var left []string
	for _, b := range list("default") {
		left = append(left, b.ID)
	}
	if want := []string{backups[0].ID, backups[4].ID, backups[5].ID}; !slices.Equal(left, want) {
		t.Errorf("a prune leaves %v, expected %v: the held one, the newest one, and the emergency backup", left, want)
	}
	daemon := list("production")
	if len(daemon) != 3 {
		t.Fatalf("the daemon has the backups %+v, want 3", daemon)
	}
	if daemon[0].Verification == nil {
		t.Error("the first backup of the daemon has no verification")
	}
	expect.Equal(t, "rehearsal of the daemon's first backup", daemon[0].Rehearsal, &struct{ Passed bool }{true})
}

// A daemon goes on where the one of the released version has ended.
func TestDaemonReadsEarlierRecords(t *testing.T) {
	t.Parallel()
	store, socket := filepath.Join(t.TempDir(), "store"), filepath.Join(e2etest.ShortDir(t), "etcdha")
	e2etest.MustRun(t, "cp", "-r", storedBefore+"/store", store)
	e2etest.StartDaemon(t, "cp-1", fmt.Sprintf(`
server: {listen: "unix://%s"}
stores: {local: {url: %q}}
clusters:
- name: production
  endpoints: ["http://127.0.0.1:1"]
  tls: {insecureTransport: true}
  stores: [local]
  keep: {last: 5}
  jobs: {snapshot: {schedule: "@yearly"}, verify: {schedule: "@yearly"}, rehearse: {schedule: "@yearly"}, `+
		`prune: {schedule: "@yearly"}, defrag: {schedule: "@yearly"}}
`, socket, store))

	wait.Until(t, "the daemon answers", func(context.Context) error {
		_, err := os.Stat(socket)
		return err
	})

	for _, job := range []string{"snapshot", "verify", "rehearse", "prune", "defrag"} {
		wait.Until(t, "the last run of "+job+" is known", func(context.Context) error {
			return e2etest.HasMetric(e2etest.GetFromSocket(t, socket, "/metrics"),
				`etcdha_job_last_run_successful{cluster="production",job_name="`+job+`"} 1`)
		})
	}
}
