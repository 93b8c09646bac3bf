package apiserver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// left returns a node whose change from three to five servers was interrupted in a stage. The file has this
// list.
func left(t *testing.T, s stage, list []string) *node {
	t.Helper()
	n := newNode(t, three)
	kept, err := copies{dir: n.copies(), file: n.path()}.save([]byte(n.content(three)), n.Clock)
	if err != nil {
		t.Fatal(err)
	}
	note(t, n, record{File: n.path(), Copy: kept, Spare: spareName(n.path()), Stage: s, From: three, To: five,
		Old: sum([]byte(n.content(three))), New: sum([]byte(n.content(five))), Processes: identities([]Process{n.Running[0].Process})})
	place(t, n.path(), n.content(list))
	return n
}

// A record can be old. If the apiserver is ready with the new list, the list stays, even if the change was
// being reverted: members of the old list may be gone.
func TestResumeKeepsTheNewListThatServes(t *testing.T) {
	n := left(t, stageRestoring, five)
	n.pass(5 * time.Minute)
	restarts := n.Restarts
	before, interrupted, err := n.site().Interrupted(n.file())
	expect.ErrorIs(t, err, nil)
	expect.Equal(t, "interrupted", interrupted, true)
	expect.Equal(t, "servers before the change", before, three)
	if err := n.site().Resume(t.Context(), n.file()); err != nil {
		t.Error(err)
	}
	n.wantFile(five)
	n.wantServing(five)
	n.wantNothingLeft()
	_, interrupted, err = n.site().Interrupted(n.file())
	expect.ErrorIs(t, err, nil)
	expect.Equal(t, "interrupted after Resume", interrupted, false)
	expect.Equal(t, "restarts by Resume", n.Restarts-restarts, 0)
}

// If no server of the old list answers, the list is not restored and the apiserver is not restarted. The
// record is removed, so that another list can be tried.
func TestResumeKeepsListIfOldServersAreDead(t *testing.T) {
	for name, c := range map[string]struct {
		stage stage
		list  []string
	}{
		"the new list never served": {stagePrepared, five},
		"taken back, almost":        {stageRestoring, five},
		"taken back":                {stageRestoring, three},
	} {
		t.Run(name, func(t *testing.T) {
			n := left(t, c.stage, c.list)
			n.Broken = five[4:]
			n.LookedAt = n.Clock.Add(1000 * time.Hour) // no kubelet
			n.Running[0].Args[3] = "--etcd-servers=" + strings.Join(five, ",")
			n.Running[0].Ready = n.Clock.Add(1000 * time.Hour)
			for _, server := range three {
				delete(n.Clusters, server)
			}
			s := n.site()
			restarts := 0
			s.Restart = func(context.Context) error { restarts++; return nil }
			err := s.Resume(t.Context(), n.file())
			expect.Contains(t, err, "none of the old etcd servers is responding: https://10.0.0.1:2379: connection refused")
			if fail.Hint(err).IsZero() {
				t.Errorf("got no hint with the error %v, want one", err)
			}
			n.wantFile(c.list)
			n.wantNothingLeft()
			if restarts > 0 {
				t.Errorf("%d restarts", restarts)
			}
		})
	}
}

// crashing is an apiserver that keeps crashing with a certain list.
type crashing struct {
	*node
	list []string
}

func (c crashing) Ready(ctx context.Context, address string) error {
	if address == "127.0.0.1:6443" && slices.Equal(serversOf(c.Running[0].Process), c.list) {
		c.pass(time.Second)
		return fail.As(ErrNotReady, errors.New("connection reset by peer"))
	}
	return c.node.Ready(ctx, address)
}

// If all new servers are gone, the apiserver gets the old list again.
func TestResumeRestoresListIfNewServersAreDead(t *testing.T) {
	n := left(t, stagePrepared, five)
	n.pass(5 * time.Minute)
	s := n.site()
	s.Prober = crashing{n, five}
	if err := s.Resume(t.Context(), n.file()); err != nil {
		t.Error(err)
	}
	n.wantFile(three)
	n.wantServing(three)
	n.wantNothingLeft()
}

// An interrupted change waits, with its record, until another apiserver is ready.
func TestResumeDoesNotRestartTheLastOne(t *testing.T) {
	for name, c := range map[string]struct {
		stage stage
		list  []string
	}{"not restarted yet": {stagePrepared, five}, "taken back, almost": {stageRestoring, five}, "taken back": {stageRestoring, three}} {
		t.Run(name, func(t *testing.T) {
			n := left(t, c.stage, c.list)
			n.LookedAt = n.Clock.Add(1000 * time.Hour) // no kubelet
			n.DownOther = true
			s := n.site()
			s.Restart = func(context.Context) error {
				n.Running, n.Seen = nil, n.manifest()
				n.start(n.Seen)
				return nil
			}
			downtime := n.Downtime
			err := s.Resume(t.Context(), n.file())
			if !errors.Is(err, fail.ErrUnsafe) || !strings.Contains(err.Error(), "no other apiserver is ready") {
				t.Errorf("%v", err)
			}
			_, interrupted, err := s.Interrupted(n.file())
			expect.ErrorIs(t, err, nil)
			expect.Equal(t, "interrupted", interrupted, true)
			expect.Equal(t, "seconds of downtime", n.Downtime-downtime, 0)
			n.DownOther = false
			if err := s.Resume(t.Context(), n.file()); err != nil {
				t.Error(err)
			}
			n.wantNothingLeft()
			n.wantServing(n.file().Servers)
		})
	}
}

// The wait for a restart by systemd is interrupted while the restart is still queued. After the old list was
// restored, the apiserver is restarted again, because the queued restart could use the new list.
func TestQueuedRestart(t *testing.T) {
	n := newNode(t, three)
	n.LookedAt = n.Clock.Add(1000 * time.Hour) // no kubelet
	ctx, cancel := context.WithCancel(t.Context())
	s := n.site()
	calls := 0
	s.Restart = func(ctx context.Context) error {
		calls++
		n.Seen = n.manifest()
		for i := range n.Running {
			n.Running[i].Ends = n.Clock.Add(15 * time.Second)
		}
		if calls == 1 {
			cancel()
		}
		return ctx.Err()
	}

	if err := s.Rewire(ctx, n.file(), five); !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "the old file was restored") {
		t.Error(err)
	}

	n.wantFile(three)
	n.pass(time.Minute)
	n.wantServing(three)
	if calls != 2 {
		t.Errorf("%d restarts were requested; waits %q", calls, slices.Compact(n.waits))
	}
}

// The disk was too full to record that the change is reverted. The running process shows which list is in
// use.
func TestRevertWithoutRecord(t *testing.T) {
	n := left(t, stagePrepared, three)
	n.LookedAt = n.Clock.Add(1000 * time.Hour) // no kubelet
	n.Running[0].Args[3] = "--etcd-servers=" + strings.Join(five, ",")
	s := n.site()
	s.Restart = func(context.Context) error {
		n.Running, n.Seen = nil, n.manifest()
		n.start(n.Seen)
		return nil
	}
	if err := s.Resume(t.Context(), n.file()); err != nil {
		t.Error(err)
	}
	n.wantServing(three)
	n.wantNothingLeft()
}

func (n *node) content(servers []string) string {
	return fmt.Sprintf(manifestText, strings.Join(servers, ","))
}

func note(t testing.TB, n *node, r record) {
	t.Helper()
	if err := (copies{dir: n.copies(), file: n.path()}).writeRecord(r); err != nil {
		t.Fatal(err)
	}
}

func place(t *testing.T, path, content string) {
	t.Helper()
	if err := atomicfile.ReplaceName(path, []byte(content)); err != nil {
		t.Fatal(err)
	}
}
