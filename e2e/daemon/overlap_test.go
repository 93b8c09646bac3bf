package daemon

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// pods starts the runs of a CronJob.
type pods struct {
	t       *testing.T
	cluster *e2etest.Cluster
	store   string
}

func (p pods) start(node, store, schedule string) *e2etest.Process {
	config := fmt.Sprintf(`{stores: {s: {url: %q}},
  clusters: [{name: default, endpoints: %s, tls: %s, stores: [s], jobs: {snapshot: {schedule: %q}}}]}`,
		store, p.cluster.EndpointList(), p.cluster.TLSKeys(), schedule)
	return e2etest.StartDaemon(p.t, node, config, e2etest.With(e2etest.BriefLease, "--once=snapshot", "--no-overlap")...)
}

// startLongRun starts a run that cannot end before the returned function was called.
func (p pods) startLongRun() (run *e2etest.Process, finish func()) {
	store := filepath.Join(p.t.TempDir(), "mount")
	run = p.start("slow", store, "@yearly")
	wait.Until(p.t, "the long run has begun", run.Saying("will be retried"))

	return run, func() { expect.NoError(p.t, os.Symlink(p.store, store)) }
}

func (p pods) expectSuccess(runs ...*e2etest.Process) {
	p.t.Helper()
	for _, run := range runs {
		run.UntilEnded()
		if code := run.Cmd.ProcessState.ExitCode(); code != 0 {
			p.t.Fatalf("%s has the exit code %d:\n%s", run.Name, code, run.Log())
		}
	}
}

func (p pods) expectBackups(want int) {
	p.t.Helper()
	if ids := e2etest.BackupIDs(p.t, p.store); len(ids) != want {
		p.t.Fatalf("the store has %q, want %d backups", ids, want)
	}
}

// A run outlasts the next slot, whose run is skipped. The run after that waits, and takes its own backup.
func TestRunsOfACronJobTakeTurns(t *testing.T) {
	t.Parallel()
	p := pods{t, e2etest.StartCluster(t, "37", 1), t.TempDir()}
	long, finish := p.startLongRun()

	skipped := p.start("skipped", p.store, "@every 1s")
	p.expectSuccess(skipped)
	e2etest.ExpectAll(t, skipped.Log(), "skip  default", "slow/once")

	waiting := p.start("waiting", p.store, "@yearly")
	wait.Until(t, "the last run waits", waiting.Saying("waiting for an earlier run"))
	p.expectBackups(0)

	finish()
	p.expectSuccess(long, waiting)
	p.expectBackups(2)
}

func TestARunOnADeadNodeDelaysTheNextOnlyByItsLease(t *testing.T) {
	t.Parallel()
	p := pods{t, e2etest.StartCluster(t, "37", 1), t.TempDir()}
	dead, _ := p.startLongRun()
	dead.Kill()

	p.expectSuccess(p.start("next", p.store, "@yearly"))
	p.expectBackups(1)
}

// etcd grants no lock during an alarm.
func TestCronJobSavesWithoutALockDuringAnAlarm(t *testing.T) {
	t.Parallel()
	p := pods{t, e2etest.StartCluster(t, "37", 1), t.TempDir()}
	p.cluster.RaiseNoSpace(t)

	p.expectSuccess(p.start("next", p.store, "@yearly"))
	p.expectBackups(1)
}
