package membership_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// restarted is a host whose kubelet restarts the etcd of a member after a change of its manifest.
type restarted struct {
	*membershiptest.Cluster
	name    string
	breaks  bool // the etcd does not start with the change
	process int
	told    []string
}

// follow ends the old etcd after 20 seconds, and starts the next one.
func (r *restarted) follow(starts bool) error {
	r.After(20*time.Second, func() {
		r.Stop(r.name)
		r.process = 0
		if starts {
			r.After(2*time.Second, func() {
				r.Start(r.name)
				r.process = 200
			})
		}
	})
	return nil
}

func (r *restarted) restart(ctx context.Context) error {
	r.process = 100
	return membership.Restart(ctx, membership.RestartOptions{
		Client: r, Observe: lookAt(r.Cluster), Who: "an operator", Member: r.ID(r.name), Wait: time.Minute,
		Change:  func() error { r.told = append(r.told, "changed"); return r.follow(!r.breaks) },
		Undo:    func() error { r.told = append(r.told, "undone"); return r.follow(true) },
		Process: func() int { return r.process },
		Waiting: func(why string) {
			if len(r.told) == 0 || r.told[len(r.told)-1] != why {
				r.told = append(r.told, why)
			}
		},
	})
}

// A member is back when its next process is healthy. The one from before does not count, although it serves for a while.
func TestRestart(t *testing.T) {
	for _, cluster := range []string{"m1 leader\nm2\nm3", "m1"} {
		r := &restarted{Cluster: membershiptest.New(t, cluster), name: "m1"}
		began := r.Now()
		if err := r.restart(t.Context()); err != nil || r.process != 200 {
			t.Errorf("%q: %v, process %d", cluster, err, r.process)
		}
		if took := r.Now().Sub(began); took < 20*time.Second || took > 40*time.Second {
			t.Errorf("%q: it took %s", cluster, took)
		}
		if told := strings.Join(r.told, ", "); !strings.Contains(told,
			"changed, m1 is not healthy again yet") || strings.Contains(told, "undone") {
			t.Errorf("%q: told %s", cluster, told)
		}
	}
}

// If the etcd does not start with the change, the old state comes back, and other operators wait for that.
func TestARestartThatFailsIsTakenBack(t *testing.T) {
	r := &restarted{Cluster: membershiptest.New(t, "m1 leader\nm2\nm3"), name: "m2", breaks: true}
	err := r.restart(t.Context())
	const want = "m2 is not healthy after 1m0s: its etcd has not restarted yet\nthe change was rolled back, and the member is " +
		"healthy again"
	expect.ErrorIs(t, err, membership.ErrTakenBack)
	expect.Equal(t, "error", fmt.Sprint(err), want)
	expect.Equal(t, "process", r.process, 200)
	lock, err := r.NewOperator().Lock(t.Context(), r.Endpoints(), "another operator")
	if err != nil {
		t.Errorf("the lock is left: %v", err)
	} else if err := lock.Release(t.Context()); err != nil {
		t.Error(err)
	}
}

// An interrupt does not make the member restart a second time.
func TestAnInterruptedRestart(t *testing.T) {
	r := &restarted{Cluster: membershiptest.New(t, "m1 leader\nm2\nm3"), name: "m2"}
	ctx, cancel := context.WithCancel(t.Context())
	r.After(10*time.Second, cancel)
	if err := r.restart(ctx); !errors.Is(err, context.Canceled) || strings.Contains(strings.Join(r.told, ", "), "undone") {
		t.Errorf("%v, told %s", err, r.told)
	}
}

// Nothing is changed while the cluster needs the member.
func TestRefusedRestarts(t *testing.T) {
	for _, c := range []struct{ cluster, refused string }{
		{"m1 leader\nm2\nm3 stopped", "m3 is not healthy, so it is not safe to take m2 out of service"},
		{"m1 leader\nm2", "the cluster would lose quorum without m2. The cluster's state would be: " +
			"2 voters, 1 healthy, quorum 2: quorum is lost, 1 more needed"},
		{"m1 leader\nm2 stopped\nm3", "m2 is not healthy: https://192.0.2.2:2379: connection refused"},
		{"m1 stopped\nm2\nm3 stopped", "no leader is responding, so it is not safe to take a member out of service"},
		{"m1 leader nospace\nm2\nm3", "cannot take the cluster lock while an etcd alarm is active"},
	} {
		t.Run(c.cluster, func(t *testing.T) {
			r := &restarted{Cluster: membershiptest.New(t, c.cluster), name: "m2", told: []string{""}}
			err := r.restart(t.Context())
			expect.ErrorIs(t, err, fail.ErrUnsafe)
			expect.Equal(t, "error", fmt.Sprint(err), c.refused)
			if fail.Hint(err).IsZero() {
				t.Errorf("got no hint with the error %v, want one", err)
			}
			if len(r.told) > 1 && r.told[1] == "changed" {
				t.Errorf("got the events %q, want no change", r.told)
			}
		})
	}
}

// Restarts in turn accept NOSPACE and two voters, but never a second member that is down.
func TestRestartsInTurn(t *testing.T) {
	for _, c := range []struct {
		cluster string
		fails   string // the member that stops before the change is found to be wrong
		want    string
	}{
		{"m1 leader\nm2", "", "changed"},
		{"m1 leader nospace\nm2\nm3", "", "changed"},
		{"m1 leader nospace\nm2\nm3 stopped", "", "refused"},
		{"m1 leader\nm2\nm3", "m1", "changed undone"},
		{"m1 leader\nm2\nm3", "m3", "changed refused"},
	} {
		cluster := membershiptest.New(t, c.cluster)
		var did []string
		err := membership.Restart(t.Context(), membership.RestartOptions{
			Client: cluster, Observe: lookAt(cluster), Member: cluster.ID("m1"), Wait: time.Minute, InTurn: true, Waiting: func(string) {},
			Change: func() error {
				o, err := membership.Observe(t.Context(), cluster, lookAt(cluster))
				if err == nil && o.Leader != cluster.ID("m1") {
					did = append(did, "changed")
				}
				return err
			},
			Verify: func() error {
				if c.fails == "" {
					return nil
				}
				cluster.Stop(c.fails)
				return errors.New("wrong")
			},
			Undo: func() error { did = append(did, "undone"); cluster.Start("m1"); return nil },
		})
		if errors.Is(err, fail.ErrUnsafe) {
			did = append(did, "refused")
		}
		if got := strings.Join(did, " "); got != c.want {
			t.Errorf("%q, %s fails: %s (%v), want %s", c.cluster, c.fails, got, err, c.want)
		}
	}
}
