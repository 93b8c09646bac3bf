package rehearsal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// probeKey is the key that the read and write stages use. It is written only to the temporary cluster, and sorts before
// all Kubernetes keys.
const probeKey = "\x00etcdha-rehearsal"

// requestTimeout is the timeout of a short request to a member on this machine.
const requestTimeout = 30 * time.Second

// stages runs the stages of one cluster of a rehearsal.
type stages struct {
	*rehearsal
	cluster *throwaway.Cluster
	token   string
	bumped  bool

	clients  []*clientv3.Client // one client for each member
	revision int64              // the revision of the restored members
	booted   time.Time          // when the members were started
	hint     advice.Hint        // the advice in the detail of the running stage
}

func (s *stages) run(ctx context.Context) error {
	name := func(stage string) string {
		if s.bumped {
			return "bumped " + stage
		}
		return stage
	}

	if err := s.stage(ctx, name("restore"), func() (string, error) { return s.restore(ctx) }); err != nil {
		return err
	}
	if err := s.stage(ctx, name("boot"), func() (string, error) { return s.boot(ctx) }); err != nil {
		return err
	}

	rest := []struct {
		name string
		fn   func(context.Context) (string, error)
	}{
		{"leases", s.compareLeases}, // must run first, because leases expire
		{"alarms", s.disarmAlarms},
		{"hash", s.compareHashes},
		{"read", s.read},
		{"keys", s.compareSample},
		{"write", s.write},
	}
	// The "hash" and "keys" stages read at the snapshot's revision. A revision bump marks that revision as compacted, so
	// they cannot run.
	if s.bumped {
		rest[2].name = "content"
		rest[2].fn = s.compareContent
		rest[4].name = "history"
		rest[4].fn = s.checkCompacted
	}

	for _, stage := range rest {
		if err := s.stage(ctx, name(stage.name), func() (string, error) { return stage.fn(ctx) }); err != nil {
			return err
		}
	}

	if s.bumped {
		return nil
	}

	if len(s.KubeAPIServer) > 0 {
		if err := s.runAPI(ctx); err != nil {
			return err
		}
	}

	for _, stage := range s.Then {
		err := s.stage(ctx, stage.Name, func() (string, error) {
			detail, err := stage.Run(ctx, s.cluster)
			if err != nil {
				return "", asHostError(err)
			}
			return detail, nil
		})
		if err != nil {
			return err
		}
	}

	return nil
}

// stage runs one stage and records its check. An error from fn fails the check, unless it
// was caused by the context, by this host or by the etcd command.
func (s *stages) stage(ctx context.Context, name string, fn func() (detail string, err error)) error {
	start := s.Now()
	s.hint = advice.Hint{}
	detail, err := fn()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		err = cmp.Or(s.cluster.Killed(), err)
	}

	check := snapshot.Check{Name: name, Verdict: snapshot.Match, Detail: detail, Hint: s.hint, Seconds: s.Now().Sub(start).Seconds()}
	switch {
	case errors.Is(err, throwaway.ErrHost), errors.Is(err, errWrongEtcd):
		return fmt.Errorf("%s: %w", name, err)
	case errors.Is(err, dbfile.ErrNotComparable):
		check.Verdict = snapshot.NotComparable
		check.Detail = err.Error()
		err = nil
	case err != nil:
		check.Verdict = snapshot.Mismatch
		check.Detail = err.Error()
	}

	s.checks = append(s.checks, check)
	if s.OnCheck != nil {
		s.OnCheck(check)
	}

	if err != nil {
		return fmt.Errorf("%s: %w", name, errStageFailed)
	}
	return nil
}

func (s *stages) close() {
	for _, c := range s.clients {
		_ = c.Close()
	}
}

// restore builds a data directory for each member. The first member's db is verified, and then copied to the other members.
func (s *stages) restore(ctx context.Context) (string, error) {
	members := s.cluster.Members
	result, err := restore.Restore(ctx, restore.FileInput(s.snap.ReaderAt, s.snap.Size), s.options(members[0]))
	if err != nil {
		return "", asHostError(err)
	}
	s.revision = result.Revision
	s.token = result.Token

	others := members[1:]
	err = inParallel(len(others), func(i int) error { return restore.CopyMember(ctx, members[0].DataDir, s.options(others[i])) })
	if err != nil {
		return "", asHostError(err)
	}

	return fmt.Sprintf("members: %d, restored from one verified db", len(members)), nil
}

func (s *stages) options(m *throwaway.Server) restore.Options {
	o := restore.Options{
		Name: m.Name, DataDir: m.DataDir, InitialCluster: s.cluster.InitialCluster(),
		Token: s.token, PeerURLs: []string{m.PeerURL}, NoSync: true, KeepRevision: !s.bumped,
	}
	if s.bumped {
		o.BumpRevision = restore.KubernetesBump
		o.MarkCompacted = true
	}
	return o
}

// asHostError marks err as a problem of this host, unless it reports a damaged snapshot.
func asHostError(err error) error {
	if errors.Is(err, fail.ErrVerification) {
		return err
	}
	return fail.As(throwaway.ErrHost, fmt.Errorf("%s: %w", throwaway.ErrHost.Error(), err))
}

func (s *stages) boot(ctx context.Context) (string, error) {
	// Check the disk space again, because other jobs may have used it up.
	if err := diskspace.Check(ctx, s.Dir, int64(s.Members)*diskspace.WALSegment, diskSpaceHint); err != nil {
		return "", asHostError(err)
	}

	bootCtx, cancel := context.WithTimeout(ctx, s.BootTimeout)
	defer cancel()
	s.booted = s.Now()
	if err := s.cluster.Start(bootCtx); err != nil {
		return "", s.explainBootFailure(ctx, err)
	}

	config := s.cluster.Config()
	for _, m := range s.cluster.Members {
		client, err := config.Dial(m.ClientURL)
		if err != nil {
			return "", err
		}
		s.clients = append(s.clients, client)
	}

	return fmt.Sprintf("all %d follow one leader", len(s.clients)), nil
}

// compareLeases checks that the cluster has the snapshot's leases. A missing lease is accepted if it could have expired
// since the members were started.
func (s *stages) compareLeases(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	resp, err := s.clients[0].Leases(ctx)
	if err != nil {
		return "", s.explain(0, err)
	}
	have := make(map[int64]bool, len(resp.Leases))
	for _, l := range resp.Leases {
		have[int64(l.ID)] = true
	}

	// A lease's countdown starts at the election, because a new leader resets every lease to its full TTL. On a busy host,
	// this process may notice the election long after it has happened. To be safe, measure the leases' age from the time at
	// which the members were started.
	age := s.Now().Sub(s.booted)
	var present, expired int
	err = s.snap.DB.ForEachLease(ctx, func(l dbfile.Lease) error {
		switch {
		case have[l.ID]:
			present++
		case time.Duration(cmp.Or(l.RemainingTTL, l.TTL))*time.Second <= age:
			expired++
		default:
			return fmt.Errorf("lease %x (TTL %d s) is missing", l.ID, l.TTL)
		}
		return nil
	})

	if expired > 0 {
		return fmt.Sprintf("%d present, %d expired as expected", present, expired), err
	}
	return fmt.Sprintf("present: %d of %[1]d", present), err
}

// disarmAlarms reports the alarms in the snapshot, and disarms them in the temporary cluster.
func (s *stages) disarmAlarms(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	resp, err := s.clients[0].AlarmList(ctx)
	if err != nil {
		return "", s.explain(0, err)
	}
	if len(resp.Alarms) == 0 {
		return "none", nil
	}

	if _, err := s.clients[0].AlarmDisarm(ctx, &clientv3.AlarmMember{}); err != nil {
		return "", s.explain(0, err)
	}

	s.hint = advice.Hintf("after a real restore, run: %s", advice.Command("etcdctl alarm disarm"))
	return fmt.Sprintf("%d inherited from the snapshot (%s), disarmed in the temporary cluster; %s",
		len(resp.Alarms), resp.Alarms[0].Alarm, s.hint.Text), nil
}

// compareHashes compares the HashKV of every member with the snapshot.
func (s *stages) compareHashes(ctx context.Context) (string, error) {
	err := inParallel(len(s.clients), func(i int) error { return s.compareHash(ctx, i, s.clients[i]) })
	if err != nil {
		return "", err
	}

	report := s.snap.Report
	return fmt.Sprintf("HashKV %08x at revision %d on all %d", report.HashKV, report.CurrentRevision(), len(s.clients)), nil
}

func (s *stages) compareHash(ctx context.Context, i int, client *clientv3.Client) error {
	report := s.snap.Report
	name := s.cluster.Members[i].Name
	revision := report.CurrentRevision()

	resp, err := pb.NewMaintenanceClient(client.ActiveConnection()).HashKV(ctx, &pb.HashKVRequest{Revision: revision})
	if err != nil {
		return s.explain(i, err)
	}
	if resp.Header.Revision < revision {
		return fmt.Errorf("%s is at revision %d, but the snapshot is at %d", name, resp.Header.Revision, revision)
	}

	want := report.HashKV
	// A member reports the compact revision -1 before its first compaction.
	if max(resp.CompactRevision, 0) != report.CompactRevision || revision != report.Revision {
		if want, err = s.snap.DB.HashKV(ctx, revision, resp.CompactRevision); err != nil {
			return err
		}
	}
	if resp.Hash != want {
		return fmt.Errorf("HashKV of %s at revision %d is %08x, but the snapshot has %08x", name, revision, resp.Hash, want)
	}

	return nil
}

// inParallel calls f concurrently for the indexes 0 to n-1. It returns the error with the lowest index.
func inParallel(n int, f func(i int) error) error {
	errs := make([]error, n)
	var group fail.Group
	for i := range n {
		group.Go(func() { errs[i] = f(i) })
	}
	group.Wait()
	return cmp.Or(errs...)
}

// read makes a linearizable read through every member.
func (s *stages) read(ctx context.Context) (string, error) {
	for i, client := range s.clients {
		readCtx, cancel := context.WithTimeout(ctx, requestTimeout)
		resp, err := client.Get(readCtx, probeKey) // read a single key, because etcd would count all keys of a range
		cancel()
		if err != nil {
			return "", s.explain(i, err)
		}
		if resp.Header.Revision < s.revision {
			return "", fmt.Errorf("%s reports revision %d, which is lower than the restored revision %d", s.cluster.Members[i].Name,
				resp.Header.Revision, s.revision)
		}
	}
	return "linearizable through every member", nil
}

// write puts a key through the first member and reads it through the last member.
func (s *stages) write(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	put, err := s.clients[0].Put(ctx, probeKey, s.token)
	if err != nil {
		return "", s.explain(0, err)
	}

	last := len(s.clients) - 1
	get, err := s.clients[last].Get(ctx, probeKey)
	if err != nil {
		return "", s.explain(last, err)
	}
	if len(get.Kvs) != 1 || string(get.Kvs[0].Value) != s.token {
		return "", errors.New("the written value could not be read back")
	}

	return fmt.Sprintf("committed at revision %d", put.Header.Revision), nil
}

func (s *stages) explain(i int, err error) error {
	return etcdclient.Explain(s.cluster.Members[i].Name, err)
}
