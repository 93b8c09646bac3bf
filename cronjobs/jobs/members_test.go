package jobs

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// The job health passes if all members are healthy. Otherwise its error has the worst problem, and the hint
// says what to do.
func TestHealth(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	if summary := w.mustDo(jobname.Health, w.slot()); summary != "3 voters, 3 healthy, quorum 2: can lose 1" {
		t.Errorf("summary %q", summary)
	}
	w.cluster.KillMember(w.cluster.Members[2])
	const want = "etcd member m3 is down. One more failure will stop the cluster"
	var err error
	wait.Until(w, "the member is named", func(context.Context) error { // after an election, if the leader was killed
		_, err = w.do(jobname.Health, w.slot())
		return wait.That(err != nil && strings.HasSuffix(err.Error(), want), "the job returns %v", err)
	})
	if !strings.Contains(fail.Hint(err).Text, "etcdha recover") {
		t.Errorf("error %v, hint %q", err, fail.Hint(err))
	}
}

// A cluster with a single voter is a deliberate choice, and does not fail.
func TestHealthOfSingleVoter(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	if summary := w.mustDo(jobname.Health, w.slot()); summary != "1 voter, 1 healthy, quorum 1: can lose none" {
		t.Errorf("summary %q", summary)
	}
}

// A snapshot beside a daemon waits until no member is defragmented, and prevents a new defragmentation
// meanwhile.
func TestSnapshotWaitsForDefragmentation(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	worker := w.worker()
	client := membership.Connect(w.cluster.Config(), time.Now)
	defer client.Close()
	lockFor := func(who string) func(context.Context) (membership.Lock, error) {
		return func(ctx context.Context) (membership.Lock, error) { return client.Lock(ctx, w.config.Endpoints, who) }
	}

	lock := acquire(w, lockFor("somebody who defragments"))
	beside := cronjobs.Run{Job: jobname.Snapshot, Slot: w.slot(), Beside: true}
	if _, err := worker.Do(t.Context(), beside); err == nil || !strings.Contains(err.Error(), "somebody who defragments") {
		t.Errorf("during a defragmentation: %v", err)
	}
	if _, err := worker.Do(t.Context(), cronjobs.Run{Job: jobname.Snapshot, Slot: w.slot()}); err != nil {
		t.Errorf("by the active instance itself: %v", err)
	}

	w.must(lock.Release(t.Context()))
	beside.Slot = w.slot()
	_, err := worker.Do(t.Context(), beside)
	w.must(err)
	w.must(acquire(w, lockFor("next")).Release(t.Context())) // the snapshot has released it
}

// Defrag calls MayAct before each member, and reports the size before and after. After an interruption, the
// next run continues with the other members. Members that would free little are skipped.
func TestDefrag(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	for i := range 10 {
		w.put(fmt.Sprintf("/registry/large-%d", i), strings.Repeat("x", 1<<20))
	}
	wait.Etcd(w, func(ctx context.Context) (*clientv3.CompactResponse, error) {
		deleted, err := w.client.Delete(ctx, "/registry/large-", clientv3.WithPrefix())
		if err != nil {
			return nil, err
		}
		w.put("/registry/next", "") // so that the next attempt has a later revision
		return w.client.Compact(ctx, deleted.Header.Revision, clientv3.WithCompactPhysical())
	})
	wait.Until(w, "all have compacted", func(context.Context) error {
		w.put("/registry/next", "") // pages are free one commit later
		o, err := w.worker().observe(t.Context())
		if err != nil {
			return err
		}
		for _, m := range o.Members {
			if m.Status == nil {
				return fmt.Errorf("%s has no status: %w", m.Name, m.Err)
			}
			if m.Status.DBSizeInUse > 5<<20 {
				return fmt.Errorf("%s uses %d bytes", m.Name, m.Status.DBSizeInUse)
			}
		}
		return nil
	})

	w.config.Jobs = []config.Job{{Name: jobname.Defrag, MinFree: 0.9995}}
	if got, want := w.mustDo(jobname.Defrag, w.slot()), "at least 1 MiB and 99.95% of its db"; !strings.HasSuffix(got, want) {
		t.Errorf("below the threshold: got %q, want %q at the end", got, want)
	}
	w.config.Jobs = nil

	asked := 0
	run := cronjobs.Run{Job: jobname.Defrag, Slot: w.slot(), MayAct: func() error {
		if asked++; asked > 1 {
			return errPassive
		}
		return nil
	}}
	summary, err := w.worker().Do(t.Context(), run)
	expect.ErrorIs(t, err, errPassive)
	expect.Equal(t, "calls of MayAct", asked, 2)
	if got := strings.Count(summary, " from "); got != 1 {
		t.Errorf("the summary names %d defragmented members, want 1: %q", got, summary)
	}
	failed := status.Record{Job: jobname.Defrag}
	if w.worker().MayPass(t.Context(), failed) {
		t.Error("an extra run would disturb two members")
	}
	summary = w.mustDo(jobname.Defrag, w.slot())
	wait.Until(w, "an extra run would pass", func(ctx context.Context) error {
		return wait.That(w.worker().MayPass(ctx, failed), "a member may need a defragmentation")
	})
	if !regexp.MustCompile(`^m\d from \d+ MiB to \d+ KiB, m\d from \d+ MiB to \d+ KiB$`).MatchString(summary) {
		t.Errorf("summary %q", summary)
	}
	const nothingToFree = "nothing to defragment: no member would free at least 1 MiB and 10% of its db"
	if summary = w.mustDo(jobname.Defrag, w.slot()); summary != nothingToFree {
		t.Errorf("with nothing to free: %q", summary)
	}
}

// Each host has the same configuration with only its own member as the endpoint. When that member fails, the
// instance still sees the others and backs them up.
func TestOnlyEndpointFails(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3, "local")
	w.config.Endpoints = w.config.Endpoints[:1]
	worker := w.worker()
	wait.Until(w, "all are seen", func(context.Context) error {
		seen := worker.Observe(t.Context())
		return wait.That(seen.Margin == 1, "margin %d, error %q", seen.Margin, seen.Err)
	})
	w.cluster.KillMember(w.cluster.Members[0])
	wait.Until(w, "two are left", func(context.Context) error {
		seen := worker.Observe(t.Context())
		return wait.That(seen.Quorum && seen.Margin == 0, "quorum %t, margin %d, error %q", seen.Quorum, seen.Margin, seen.Err)
	})
	summary, err := worker.Do(t.Context(), cronjobs.Run{Job: jobname.Snapshot, Slot: w.slot()})
	if err != nil || !strings.Contains(summary, "in local, verified") {
		t.Errorf("%q, %v", summary, err)
	}
}

// cutOff is a member that has lost its peers, and still answers.
type cutOff struct {
	headless
	listed *pb.MemberListResponse
}

func (m *cutOff) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return m.listed, nil
}

func (m *cutOff) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return &pb.StatusResponse{Header: m.listed.Header}, nil
}

// The only configured endpoint is the member on this host, which is cut off from the others. The snapshot is taken from one of these,
// if this host can reach them.
func TestOnlyEndpointIsCutOff(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3, "local")
	etcd, err := w.client.MemberList(t.Context())
	w.must(err)
	own := &pb.Member{ID: 1, Name: "m0"}
	header := &pb.ResponseHeader{ClusterId: etcd.Header.ClusterId, MemberId: own.ID}
	w.config.InsecureTransport = true

	for _, others := range [][]*pb.Member{nil, etcd.Members} {
		m := &cutOff{listed: &pb.MemberListResponse{Header: header, Members: append([]*pb.Member{own}, others...)}}
		w.config.Endpoints = []string{serveMember(t, m)}
		summary, err := w.do(jobname.Snapshot, w.slot())
		switch {
		case others == nil && fail.Hint(err).IsZero():
			t.Errorf("without the others: %v, want an error with a hint", err)
		case others == nil && (!errors.Is(err, fail.ErrUnsafe) || !strings.Contains(err.Error(), "has no leader")):
			t.Errorf("without the others: %v", err)
		case others != nil && (err != nil || !strings.Contains(summary, "in local, verified")):
			t.Errorf("with the others: %q, %v", summary, err)
		}
	}
}
