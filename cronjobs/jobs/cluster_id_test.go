package jobs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/status/jobname"
)

// another starts another cluster with the certificates of the first one, so that only their ids tell them apart.
func (w *world) another(members int) *throwaway.Cluster {
	w.Helper()
	c := etcdtest.New(w, throwaway.Options{Members: members, Token: "another", Quota: 64 << 20})
	for _, pattern := range []string{"*.crt", "*.key"} {
		files, err := filepath.Glob(filepath.Join(w.cluster.Dir, pattern))
		w.must(err)
		for _, file := range files {
			data, err := os.ReadFile(file)
			w.must(err)
			w.must(os.WriteFile(filepath.Join(c.Dir, filepath.Base(file)), data, 0o600))
		}
	}
	w.must(c.Start(w.Context()))
	return c
}

// The member on this host is of another cluster, which loses its quorum. Its data get into no store of this cluster: neither while that
// runs, nor if the daemon starts while all of its members are down.
func TestMemberOfAnotherCluster(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "local")
	other := w.another(2)
	w.config.Local = other.Members[0].ClientURL
	running := w.worker()
	for range 2 {
		if seen := running.Observe(t.Context()); seen.Err != "" || seen.Members[0].Local {
			t.Errorf("observed %+v", seen)
		}
	}
	if n := strings.Count(w.log.String(), "this host will not take emergency backups"); n != 1 {
		t.Errorf("logged %d times:\n%s", n, &w.log)
	}
	other.KillMember(other.Members[1])
	if m, err := running.Local(t.Context()); m != nil || err != nil {
		t.Errorf("on this host: %+v, %v", m, err)
	}

	refused := func(when, want string) {
		t.Helper()
		id, err := w.worker().SaveEmergency(t.Context())
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the backup %q and the error %v, want an error with %q", when, id, err, want)
		}
		command := "snapshot save FILE --emergency --endpoints=" + w.config.Local
		if hint := fail.Hint(err); !strings.HasSuffix(hint.Text, command) {
			t.Errorf("%s: got the hint %q, want the suffix %q", when, hint, command)
		}
	}
	refused("while the endpoint answers", w.config.Local+" belongs to another cluster, ")
	ordinary := w.save(1)
	w.cluster.KillMember(w.cluster.Members[0])
	refused("after a backup", w.config.Local+" belongs to another cluster, ")
	name := w.config.Name
	w.config.Name = "new"
	refused("without a backup", "cannot determine whether "+w.config.Local+" belongs to this cluster")
	w.config.Name = name

	// A member that is gone may have left its address to one of another cluster.
	former := membership.Member{Listed: membership.Listed{ClientURLs: []string{w.config.Local}}}
	running.finder.Learn(&membership.Observation{ClusterID: running.id.Load(), Members: []membership.Member{former}})
	if seen := running.ObserveMembers(t.Context()); seen.Err == "" || strings.Contains(seen.Err, "observe cluster") {
		t.Errorf("observed another cluster: %+v", seen)
	}
	if c, err := running.connect(t.Context()); err == nil {
		t.Errorf("connected to cluster %x", c.ID)
	}
	if _, err := w.do(jobname.Snapshot, w.slot()); err == nil {
		t.Error("a snapshot was taken")
	}
	if ids := w.ids("local"); len(ids) != 1 || ids[0] != ordinary[0] {
		t.Errorf("backups %q, want %q", ids, ordinary)
	}
}
