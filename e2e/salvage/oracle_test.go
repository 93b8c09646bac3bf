package salvage

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

var (
	cases   = flag.Int("cases", 240, "number of damaged clusters in TestVerdicts_long")
	seed    = flag.Uint64("seed", 1, "of the load and the damage")
	compare = flag.Bool("compare", false, "also try the stock tools, and report how often their result is exact")
)

// No verdict claims more than its result has, and etcd starts from every result.
func TestVerdicts_long(t *testing.T) {
	t.Parallel()
	shares := newShares()
	t.Cleanup(func() { shares.report(t) })

	clusters := []struct {
		version string
		members int
		purged  bool
	}{{"35", 1, true}, {"36", 1, true}, {"37", 1, true}, {"35", 3, false}, {"36", 1, false}, {"37", 3, true}}

	for i, cluster := range clusters {
		t.Run(fmt.Sprint(cluster), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(*seed, uint64(i)))
			c := newCrash(t, cluster.version, cluster.members, cluster.purged, random)
			started := make(map[uint32]bool)
			for n := i; n < *cases; n += len(clusters) {
				trial := &trial{crash: c, t: t, name: fmt.Sprint("case-", n), started: started}
				trial.damage(random)
				shares.add(trial, trial.run())
			}
		})
	}
}

// A trial is the salvage of some damaged disks of a crash.
type trial struct {
	*crash
	t       *testing.T
	name    string
	started map[uint32]bool // the hashes of all buckets of the results from which etcd has started

	damages    []damage
	damaged    []disk
	backup     []byte
	rolledBack bool // see isRolledBack
}

// The outcomes of a trial, beside the verdicts. No file shows these two kinds of damage, and the manual says so.
const (
	changedBytes = "changed bytes in the only copy of a record"
	lostEnd      = "a WAL that has lost its end without a trace"
)

// damage damages each given member in the same way, as a power cut in one rack does, and in every fourth trial in a second way.
func (c *trial) damage(random *rand.Rand) {
	for range 1 + random.IntN(4)/3 {
		c.damages = append(c.damages, randomDamage(random))
	}
	for _, member := range random.Perm(len(c.disks))[:1+random.IntN(len(c.disks))] {
		d := c.disks[member]
		for _, damage := range c.damages {
			d = damage.apply(random, d, c.earlier[min(random.IntN(2*len(c.earlier)), len(c.earlier)-1)][member])
		}
		if _, hasDB := d[dbFile]; !hasDB && d.newest("wal") == "" { // that would be refused as a wrong path
			d[dbFile] = nil
		}
		c.damaged, c.rolledBack = append(c.damaged, d), c.rolledBack || isRolledBack(c.disks[member], d)
	}
	if random.IntN(2) == 0 {
		c.backup = pick(random, c.backups)
	}
}

func (c *trial) run() (outcome string) {
	dir := filepath.Join(c.t.ArtifactDir(), c.name)
	var o salvage.Options
	for i, d := range c.damaged {
		o.Dirs = append(o.Dirs, d.writeTo(c.t, filepath.Join(dir, fmt.Sprint(i))))
	}

	if c.backup != nil {
		expect.NoError(c.t, os.WriteFile(filepath.Join(dir, "backup.db"), c.backup, 0o600))
		o.Snapshots = func(uint64) iter.Seq[salvage.Snapshot] {
			return slices.Values([]salvage.Snapshot{{Name: "backup", Data: bytes.NewReader(c.backup), Size: int64(len(c.backup))}})
		}
	}

	outcome, hasMore, err := c.salvage(o, dir)
	if o.AcceptPartial = true; err == nil && hasMore {
		var second string
		if second, _, err = c.salvage(o, dir); outcome == string(salvage.Partial) {
			outcome = second
		}
	}

	if err != nil {
		c.t.Errorf("%s %v: %s: %v", dir, c.damages, outcome, err)
		return "wrong"
	}
	expect.NoError(c.t, os.RemoveAll(dir))
	return outcome
}

// salvage reports in hasMore that there is a partial result, which was not accepted.
func (c *trial) salvage(o salvage.Options, dir string) (outcome string, hasMore bool, err error) {
	plan, err := salvage.Open(c.t.Context(), o)
	if err != nil {
		return "", false, err
	}
	defer plan.Close()

	outcome = string(plan.Verdict)
	file := filepath.Join(dir, "salvaged.db")
	result, err := plan.Write(c.t.Context(), file)
	if plan.Verdict == salvage.Lost || plan.Verdict == salvage.Partial && !o.AcceptPartial {
		return outcome, plan.Verdict == salvage.Partial, wait.That(errors.Is(err, fail.ErrVerification), "it was not refused: %v", err)
	}

	if err == nil {
		err = dbfile.View(file, func(db *dbfile.File) error {
			exception, err := c.judge(plan, result, db)
			outcome = cmp.Or(exception, outcome)
			return err
		})
	}
	if err == nil && !c.started[result.Report.Hash] {
		c.started[result.Report.Hash] = true
		err = c.serve(file, result.Report)
	}
	return outcome, plan.LaterData, err
}

// judge compares a result with its verdict.
func (c *trial) judge(plan *salvage.Plan, result *salvage.Result, db *dbfile.File) (exception string, err error) {
	revision := result.Report.CurrentRevision()
	if plan.Verdict == salvage.Partial {
		revision = c.revision()
	}

	wrong, changed, err := c.differences(db, revision, plan.Verdict.IsExact())
	if plan.Verdict == salvage.Partial {
		wrong = slices.DeleteFunc(wrong, c.isAnnounced(plan))
	}

	switch {
	case err != nil:
		return "", err
	case len(changed) > 0 && plan.Verdict.IsExact():
		return changedBytes, c.checkUnnoticeable(plan, changed)
	case len(wrong) > 0 && len(changed) > 0:
		return changedBytes, nil
	case len(wrong) > 0 || result.Certain > revision || revision > c.revision():
		return "", fmt.Errorf("at revision %d, these keys are wrong: %q", revision, wrong)
	case !plan.Complete:
		return "", nil
	case result.Report.CompactRevision > max(c.hash.CompactRevision, 0) && slices.Contains(c.damages, damage{"db", "flipped"}):
		return changedBytes, nil // it has less history
	case revision < c.revision():
		return lostEnd, wait.That(c.rolledBack, "it ends at revision %d, and %d was acknowledged", revision, c.revision())
	}

	hash, err := db.HashKV(c.t.Context(), revision, c.hash.CompactRevision)
	return "", wait.That(err == nil && hash == c.hash.Hash, "HashKV is %x, and that of the member %x: %v", hash, c.hash.Hash, err)
}

// differences returns the keys that are not as at a revision, and the revisions of the records that etcd has never written.
func (c *trial) differences(db *dbfile.File, revision int64, isExact bool) (wrong []string, changed []int64, err error) {
	got := make(map[string]string)
	err = db.ForEachRecord(c.t.Context(), 0, func(r dbfile.Record) error {
		got[string(r.Key)] = string(r.Value)
		i := sort.Search(len(c.changes), func(i int) bool { return c.changes[i].ModRevision >= r.Main }) + int(min(r.Sub, 1000))
		kv := &mvccpb.KeyValue{
			Key:            r.Key,
			Value:          r.Value,
			CreateRevision: r.CreateRevision,
			ModRevision:    r.Main,
			Version:        r.Version,
			Lease:          r.Lease,
		}
		isFromLog := !isExact && r.Version == 1 && c.isLogged(r) // with a new revision
		if (i >= len(c.changes) || !proto.Equal(kv, c.changes[i])) && !isFromLog {
			changed = append(changed, r.Main)
		}
		return nil
	})
	for key, kv := range c.stateAt(revision) {
		if got[key] != string(kv.Value) {
			wrong = append(wrong, key)
		}
		delete(got, key)
	}
	return slices.AppendSeq(wrong, maps.Keys(got)), changed, err
}

// isLogged reports whether the undamaged WAL has the put of a record.
func (c *trial) isLogged(r dbfile.Record) bool {
	put, err := proto.Marshal(&pb.PutRequest{Key: r.Key, Value: r.Value, Lease: r.Lease})
	expect.NoError(c.t, err)
	return slices.ContainsFunc(c.disks, func(d disk) bool { return bytes.Contains(d[d.newest("wal")], put) })
}

// isAnnounced returns a function that reports whether a plan names a key, or the revision of its last change.
func (c *trial) isAnnounced(plan *salvage.Plan) func(string) bool {
	final := c.stateAt(c.revision())
	return func(key string) bool {
		last := final[key].GetModRevision()
		isMissing := slices.ContainsFunc(plan.Missing, func(r salvage.Revisions) bool { return r.First <= last && last <= r.Last })
		isNamed := slices.Contains(plan.Guessed, key) || slices.Contains(plan.Doubtful, key)
		return isMissing || last > plan.Revision || isNamed
	}
}

// checkUnnoticeable accepts changed records only if the plan admits that it could not compare all, and the backup does not have the first
// of them. A flipped bit can also change a number that no other file confirms.
func (c *trial) checkUnnoticeable(plan *salvage.Plan, changed []int64) error {
	if slices.Contains(c.damages, damage{"db", "flipped"}) {
		return nil
	}
	i := sort.Search(len(c.changes), func(i int) bool { return c.changes[i].ModRevision >= changed[0] })
	right, err := proto.Marshal(c.changes[min(i, len(c.changes)-1)])
	expect.NoError(c.t, err)
	inBackup := false
	if db, err := dbfile.Open(bytes.NewReader(c.backup), int64(len(c.backup))); err == nil {
		expect.NoError(c.t, db.ForEach(c.t.Context(), dbfile.BucketKey, nil, func(_, value []byte) error {
			inBackup = inBackup || bytes.Equal(value, right)
			return nil
		}))
	}
	hitsDB := slices.ContainsFunc(c.damages, func(d damage) bool { return d.file == "db" })
	return wait.That(hitsDB && plan.Unverified > 0 && !inBackup, "the records of revisions %d were never written", changed)
}
