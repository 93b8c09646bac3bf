package capture

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

var (
	captureSeed   = flag.Uint64("capture-seed", 1, "seed of TestCaptureOfRandomChanges_long")
	captureRounds = flag.Int("capture-rounds", 6, "rounds of TestCaptureOfRandomChanges_long; each has another failure")
)

// TestCaptureOfRandomChanges_long changes a cluster of each etcd version at random, while members and captures fail. Snapshots are
// taken in between, and not stored. One backup and the log then give each of them again, byte for byte.
func TestCaptureOfRandomChanges_long(t *testing.T) {
	t.Parallel()
	for i, version := range e2etest.EtcdVersions {
		t.Run("etcd"+version, func(t *testing.T) {
			t.Parallel()
			t.Logf("seed %d", *captureSeed)
			c := &changer{Capture: e2etest.NewCapture(t, e2etest.StartCluster(t, version, 3)), rng: rand.New(rand.NewPCG(*captureSeed, uint64(i)))}
			c.mark("/first", "before the capture")
			c.Start()
			var moving, settled []*e2etest.DBState
			failures := []func(){c.deleteMany, c.killCapture, c.restartMember, c.moveLeader, c.defragment, c.restartCluster}
			order := c.rng.Perm(len(failures))
			for round := range *captureRounds {
				c.mark("/round", fmt.Sprint(round))
				c.changeSome()
				moving = append(moving, c.Live())
				failures[order[round%len(order)]]()
				c.changeSome()
				settled = append(settled, c.UntilCaughtUp())
				c.stored = settled[round].CurrentRevision()
			}
			c.mark("/round", "the last")
			c.Stop()

			for _, want := range settled {
				if difference := c.At(want.CurrentRevision()).Differs(want, 0); difference != "" {
					t.Errorf("revision %d: %s", want.CurrentRevision(), difference)
				}
			}
			for _, want := range moving {
				c.checkMoving(want)
			}
			if ids := e2etest.BackupIDs(t, c.Store); len(ids) != 1 {
				t.Errorf("backups %v: the log had a hole", ids)
			}
			if out := e2etest.MustEtcdha(t, c.ReadArgs("snapshot", "verify", "now")...); !strings.Contains(out,
				"the cluster's HashKV matched") {
				t.Errorf("no HashKV was compared:\n%s", out)
			}
		})
	}
}

// checkMoving compares a snapshot that was taken between two changes. The log knows a compaction up to a second later than
// the cluster, so that it can still have records that the snapshot has lost.
func (c *changer) checkMoving(want *e2etest.DBState) {
	revision := want.CurrentRevision()
	got := c.At(revision)
	compacted := max(got.CompactRevision, want.CompactRevision)
	if difference := got.Differs(want, compacted); difference != "" {
		c.T.Errorf("revision %d: %s", revision, difference)
	}

	is, err := got.DB.HashKV(c.T.Context(), revision, compacted)
	should, wantErr := want.DB.HashKV(c.T.Context(), revision, compacted)
	if err := errors.Join(err, wantErr); err != nil {
		c.T.Errorf("HashKV at revision %d: %v", revision, err)
	}
	if is != should {
		c.T.Errorf("HashKV at revision %d is %08x, want %08x", revision, is, should)
	}

	has := make(map[int64]bool)
	for _, l := range got.Leases {
		has[l.ID] = true
	}
	err = got.DB.ForEachLive(c.T.Context(), func(r dbfile.Record) error {
		if r.Lease != 0 && !has[r.Lease] {
			c.T.Errorf("revision %d: %s would never expire", revision, r.Key)
		}
		return nil
	})
	if err != nil {
		c.T.Fatal(err)
	}
}

// changer changes a captured cluster.
type changer struct {
	*e2etest.Capture
	rng       *rand.Rand
	leases    []clientv3.LeaseID
	stored    int64 // a revision that is known to be in the log
	compacted int64
}

func (c *changer) key() string { return fmt.Sprintf("/registry/pods/%02d", c.rng.IntN(40)) }

// mark puts a key, also while a leader is elected.
func (c *changer) mark(key, value string) {
	c.retry(key+" is put", func(ctx context.Context) error {
		_, err := c.Client.Put(ctx, key, value)
		return err
	})
}

// changeSome needs most of its changes to succeed. The others meet a lease that has expired, or an election.
func (c *changer) changeSome() {
	const n = 60
	for done, failed := 0, 0; done < n; {
		ctx, cancel := context.WithTimeout(c.T.Context(), wait.Patience)
		err := c.change(ctx)
		cancel()
		if err == nil {
			done++
		} else if failed++; failed > n {
			c.T.Fatal(err)
		}
	}
}

func (c *changer) change(ctx context.Context) (err error) {
	switch n := c.rng.IntN(30); {
	case n < 3:
		var lease *clientv3.LeaseGrantResponse
		if lease, err = c.Client.Grant(ctx, []int64{2, 3, 3600}[n]); err == nil {
			c.leases = append(c.leases, lease.ID)
		}
	case n < 12 && len(c.leases) > 0:
		i := c.rng.IntN(len(c.leases))
		switch n {
		case 3:
			_, err = c.Client.Revoke(ctx, c.leases[i])
		case 4, 5:
			_, err = c.Client.KeepAliveOnce(ctx, c.leases[i])
		default:
			_, err = c.Client.Put(ctx, c.key(), "leased", clientv3.WithLease(c.leases[i]))
		}
		if err != nil || n == 3 {
			c.leases = slices.Delete(c.leases, i, i+1)
		}
	case n < 14:
		_, err = c.Client.Delete(ctx, "/registry/pods/0", clientv3.WithRange(c.key()))
	case n < 17: // etcd refuses this in one branch, and takes it in nested ones
		key := c.key()
		_, err = c.Client.Txn(ctx).Then(
			clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut(key, "deleted at once"), clientv3.OpPut("/registry/other", "stays")}, nil),
			clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpDelete(key)}, nil),
		).Commit()
	case n < 18 && c.stored > c.compacted:
		c.compacted = max(c.compacted+1, c.stored-int64(c.rng.IntN(3)*c.rng.IntN(20)))
		_, err = c.Client.Compact(ctx, c.compacted, clientv3.WithCompactPhysical())
	case n < 19:
		_, err = c.Client.Put(ctx, c.key(), "")
	default:
		_, err = c.Client.Put(ctx, c.key(), e2etest.Noise(c.rng, 1<<c.rng.IntN(15)))
	}
	return err
}

// deleteMany deletes 20,000 keys in one revision, which is larger than one response of a watch.
func (c *changer) deleteMany() {
	const keys, atOnce = 20_000, 125
	for first := 0; first < keys; first += atOnce {
		var puts []clientv3.Op
		for i := first; i < first+atOnce; i++ {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("/many/%0150d", i), "x"))
		}
		c.retry("keys are put", func(ctx context.Context) error {
			_, err := c.Client.Txn(ctx).Then(puts...).Commit()
			return err
		})
	}
	c.retry("the keys are deleted", func(ctx context.Context) error {
		_, err := c.Client.Delete(ctx, "/many/", clientv3.WithPrefix())
		return err
	})
}

func (c *changer) retry(what string, do func(context.Context) error) {
	c.T.Helper()
	wait.Until(c.T, what, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		return do(ctx)
	})
}

// killCapture starts another capture, which knows nothing but the store.
func (c *changer) killCapture() {
	c.Process.Kill()
	c.changeSome()
	c.Start()
}

// restartMember restarts each member in turn, so that the capture loses the one that it watches.
func (c *changer) restartMember() {
	for _, m := range c.Members {
		c.restart(m)
		c.changeSome()
	}
}

func (c *changer) restartCluster() { c.restart(c.Members...) }

func (c *changer) restart(members ...*throwaway.Server) {
	for _, m := range members {
		c.KillMember(m)
	}
	for _, m := range members {
		if err := c.StartMember(m); err != nil {
			c.T.Fatal(err)
		}
	}
	c.retry("the cluster serves", func(ctx context.Context) error {
		if err := c.WaitReady(ctx); err != nil {
			return err
		}
		_, err := c.Client.Get(ctx, "x")
		return err
	})
}

func (c *changer) moveLeader() {
	c.retry("the leader has moved", func(ctx context.Context) error {
		status, err := c.Client.Status(ctx, c.Members[0].ClientURL)
		if err != nil {
			return err
		}
		list, err := c.Client.MemberList(ctx)
		if err != nil {
			return err
		}
		to := list.Members[slices.IndexFunc(list.Members, func(m *pb.Member) bool { return m.ID != status.Leader })]
		_, stderr, code := e2etest.Run(c.T, e2etest.Tool("etcd37/etcdctl"), e2etest.With(c.Flags(), "move-leader", fmt.Sprintf("%x", to.ID))...)
		if code != 0 {
			return errors.New(stderr)
		}
		return nil
	})
}

func (c *changer) defragment() {
	e2etest.MustRun(c.T, e2etest.Tool("etcd37/etcdctl"), e2etest.With(c.Flags(), "--command-timeout=3m", "defrag")...)
}
