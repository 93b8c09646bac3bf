package recovery

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/etcdha/etcdha/internal/datadir"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/kubeobject"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// readData returns what the data directory of a member has, or nil if there is nothing. walDir is etcd's --wal-dir, or "".
func readData(ctx context.Context, dir, walDir string) *Data {
	files := datadir.In(dir)
	files.WAL = cmp.Or(walDir, files.WAL)
	plan, err := salvage.OpenWith(ctx, salvage.Options{Dirs: []string{dir}, WALDir: walDir})
	switch {
	case errors.Is(err, fail.ErrUnsafe):
		return readUsedData(ctx, files)
	case errors.Is(err, fail.ErrUsage):
		return nil
	case err != nil:
		return &Data{Damage: err.Error()}
	}
	defer plan.Close()
	m := plan.Members[0]
	if plan.Verdict == salvage.Lost && errors.Is(m.LogErr, fs.ErrNotExist) { // etcd has ended before it found a cluster
		return nil
	}
	d := &Data{State: State{Cluster: m.Cluster, Member: m.Member}, Last: m.Last, Pending: int64(plan.Entries), Verdict: plan.Verdict}
	if m.LogErr == nil {
		d.Written = m.Written
	}
	_, _ = d.readDB(ctx, files.DB) // the plan has its damage
	if m.Err() != nil {
		d.Damage, d.Members, d.Last = m.Err().Error(), plan.Cluster, plan.Last
		d.Revision, d.Pending = plan.Revision+d.Pending, 0 // the log can be all that is left
		if plan.LaterData {
			d.Written = time.Time{}
		}
	}
	return d
}

// readUsedData reads only the ends of the files of an etcd that runs.
func readUsedData(ctx context.Context, files datadir.Files) *Data {
	owner, ownerErr := files.Owner()
	if errors.Is(ownerErr, fs.ErrNotExist) {
		return nil
	}
	d := &Data{State: State{Cluster: owner.Cluster, Member: owner.Member}}
	applied, dbErr := d.readDB(ctx, files.DB)
	last, written, logErr := salvage.LastEntry(files.WAL, applied)
	d.Last, d.Written, d.Pending = last, cmp.Or(d.Written, written), int64(max(last.Index, applied)-applied)
	d.Busy = cmp.Or(ownerErr, dbErr, logErr) != nil
	return d
}

// readDB adds what a db has, and returns the index of its last entry.
func (d *Data) readDB(ctx context.Context, name string) (applied uint64, err error) {
	err = dbfile.View(name, func(db *dbfile.File) error {
		content, err := db.Content(ctx)
		if err != nil {
			return err
		}
		last, err := db.LastRevision(ctx)
		applied, d.Members, d.Revision, d.Born = content.RaftIndex, content.Members, max(last, content.CompactRevision), installTime(ctx, db)
		// Without a quorum, a member still writes to its log that it wants to lead.
		d.Written = cmp.Or(lastLeaseRenewal(ctx, db, last), d.Written)
		return err
	})
	return applied, err
}

// systemNamespace is as old as Kubernetes in its cluster.
const systemNamespace = apiserver.DefaultEtcdPrefix + "/namespaces/kube-system"

func createdAt(value []byte) time.Time {
	var namespace corev1.Namespace
	if kubeobject.Decode(value, &namespace) != nil {
		return time.Time{}
	}
	return namespace.CreationTimestamp.Time
}

// errEnough ends an iteration.
var errEnough = errors.New("enough was read")

// installTime returns when Kubernetes was installed in the cluster of a db. It was among the first things that the cluster has written.
func installTime(ctx context.Context, db *dbfile.File) (born time.Time) {
	first, isKubernetes := 100_000, false
	_ = db.ForEachRecord(ctx, 0, func(r dbfile.Record) error { // an unreadable db has no time
		if string(r.Key) == systemNamespace && !r.Tombstone {
			born = createdAt(r.Value)
			return errEnough
		}
		isKubernetes = isKubernetes || strings.HasPrefix(string(r.Key), apiserver.DefaultEtcdPrefix+"/")
		if first--; first <= 0 && !isKubernetes {
			return errEnough
		}
		return nil
	})
	return born
}

// lastLeaseRenewal returns the newest time that a db has: that of a lease of Kubernetes, which are renewed all the time.
func lastLeaseRenewal(ctx context.Context, db *dbfile.File, revision int64) (newest time.Time) {
	const last = 5000
	_ = db.ForEachRecord(ctx, max(0, revision-last), func(r dbfile.Record) error { // an unreadable db has no time
		var lease coordinationv1.Lease
		if strings.Contains(string(r.Key), "/leases/") && kubeobject.Decode(r.Value, &lease) == nil && lease.Spec.RenewTime != nil && lease.Spec.RenewTime.After(newest) {
			newest = lease.Spec.RenewTime.Time
		}
		return nil
	})
	return newest
}

// NeighboursIn returns the hosts of the control plane by a db: those of members, and those of kube-apiservers, which renew a key every 10 seconds.
func NeighboursIn(ctx context.Context, db *dbfile.File) (all []Neighbour) {
	content, err := db.Content(ctx)
	if err != nil {
		return nil
	}
	for _, m := range content.Members {
		for _, host := range etcdclient.Hosts(m.PeerURLs...) {
			all = append(all, Neighbour{Address: host, Member: m.Name})
		}
	}
	last, err := db.LastRevision(ctx)
	if err != nil {
		return all
	}
	const newest = 50_000
	_ = db.ForEachRecord(ctx, max(0, last-newest), func(r dbfile.Record) error { // the rest of an unreadable db has none
		address, found := strings.CutPrefix(string(r.Key), apiserver.DefaultEtcdPrefix+"/masterleases/")
		if !found {
			return nil
		}
		i := slices.IndexFunc(all, func(n Neighbour) bool { return n.Address == address })
		if i < 0 {
			i, all = len(all), append(all, Neighbour{Address: address})
		}
		all[i].APIServer = true
		return nil
	})
	return all
}
