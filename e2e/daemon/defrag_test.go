package daemon

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/status"
)

// holeMiB is the free space in a fragmented db. It exceeds what gRPC buffers of a snapshot that nobody reads.
const holeMiB = 24

// newFragmented starts a cluster in whose dbs most pages are free.
func newFragmented(t *testing.T, members int) pods {
	t.Helper()
	p := pods{t, e2etest.StartCluster(t, "37", members), t.TempDir()}
	for range holeMiB {
		p.cluster.Put(t, "hole", strings.Repeat("x", 1<<20))
	}
	e2etest.Compact(t, p.cluster.Client, p.cluster.Put(t, "hole", ""))

	for _, m := range p.cluster.Members {
		wait.Until(t, "the pages of "+m.Name+" are free", func(context.Context) error {
			p.cluster.Put(t, "next", "") // pages are free one commit later
			inUse := p.statusOf(m.ClientURL).DbSizeInUse
			return wait.That(inUse < 1<<20, "it uses %d bytes", inUse)
		})
	}
	return p
}

func (p pods) statusOf(endpoint string) *clientv3.StatusResponse {
	return wait.Etcd(p.t, func(ctx context.Context) (*clientv3.StatusResponse, error) {
		return p.cluster.Client.Status(ctx, endpoint)
	})
}

// startOnFirstNode starts a pod that knows only the member on its node. Its args are those of the CronJob.
func (p pods) startOnFirstNode(name string, args ...string) *e2etest.Process {
	config := fmt.Sprintf(`{stores: {s: {url: %q}}, clusters: [{name: default, endpoints: [%[2]q], local: %[2]q, tls: %s, stores: [s],
  snapshotFrom: stream, jobs: {snapshot: {schedule: "@yearly"}, defrag: {schedule: "@yearly", minFree: 50%%}}}]}`,
		p.store, p.cluster.Members[0].ClientURL, p.cluster.TLSKeys())
	return e2etest.StartDaemon(p.t, name, config, slices.Concat(e2etest.BriefLease, args, []string{"--log-level=info"})...)
}

func (p pods) expectSmallDBs() {
	p.t.Helper()
	for _, m := range p.cluster.Members {
		if got, limit := p.statusOf(m.ClientURL).DbSize, int64(holeMiB<<20/4); got > limit {
			p.t.Errorf("the db of %s has %d bytes, want at most %d", m.Name, got, limit)
		}
	}
}

func (p pods) expectPassedRecord() {
	p.t.Helper()
	files, err := filepath.Glob(p.store + "/default/jobs/defrag/*.json")
	expect.NoError(p.t, err)
	if len(files) != 1 {
		p.t.Fatalf("got the records %q, want one", files)
	}

	var record status.Record
	e2etest.ReadJSON(p.t, files[0], &record)
	if !record.Passed {
		p.t.Errorf("got the record %+v, want a passed run", record)
	}
}

// A backup becomes due during the defragmentation. Both pods know only one member.
func TestCronJobDefragmentsBesideABackup(t *testing.T) {
	t.Parallel()
	p := newFragmented(t, 3)

	defrag := p.startOnFirstNode("defrag", "--once=defrag")
	wait.Until(t, "the pod of defrag has the lock", defrag.Saying("defragmenting"))
	backup := p.startOnFirstNode("backup", "--once=snapshot", "--no-overlap")

	p.expectSuccess(defrag, backup)
	p.expectSmallDBs()
	p.expectPassedRecord()
	p.expectBackups(1)
}

// The only voter is out of service for longer than the lock lasts. The pod takes the lock again, and succeeds.
func TestCronJobDefragmentsTheOnlyVoter(t *testing.T) {
	t.Parallel()
	p := newFragmented(t, 1)

	// etcd cannot finish a defragmentation while a snapshot is being read.
	stream, err := p.cluster.Client.Snapshot(t.Context())
	expect.NoError(t, err)
	defer stream.Close()

	defrag := p.startOnFirstNode("defrag", "--once=defrag")
	wait.Until(t, "the defragmentation has begun", defrag.Saying("defragmenting"))
	wait.Until(t, "the pod has lost the lock", func(ctx context.Context) error {
		// Clients go on writing, and their writes wait for the defragmentation.
		go func() { _, _ = p.cluster.Client.Put(t.Context(), "next", "") }()
		return defrag.Saying("a run was interrupted")(ctx)
	})

	_, err = io.Copy(io.Discard, stream)
	expect.NoError(t, err)

	p.expectSuccess(defrag)
	p.expectSmallDBs()
	p.expectPassedRecord()
	if got := strings.Count(defrag.Log(), "defragmenting"); got != 1 {
		t.Errorf("got %d defragmentations, want 1:\n%s", got, defrag.Log())
	}
}
