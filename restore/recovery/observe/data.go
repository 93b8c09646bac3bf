package observe

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// readData describes etcd's data directory, or returns nil if it has no data. known is the previous result, or nil.
func readData(ctx context.Context, dir, walDir string, known *recovery.Data) *recovery.Data {
	files := datadir.In(dir)
	files.WAL = cmp.Or(walDir, files.WAL)
	paths, stamp := listFiles(files)
	if len(paths) == 0 {
		return nil
	}
	if known != nil && known.Stamp == stamp {
		return known
	}

	var d *recovery.Data
	switch plan, err := salvage.Open(ctx, salvage.Options{Dirs: []string{dir}, WALDir: walDir}); {
	case errors.Is(err, fail.ErrUnsafe):
		d = readLiveData(ctx, files)
		stamp = ""
	case err != nil:
		d = &recovery.Data{Damage: err.Error()}
	default:
		defer plan.Close()
		d = dataFromPlan(ctx, plan, files)
	}

	if d != nil {
		d.Files = paths
		d.Stamp = stamp
	}
	return d
}

// readRestoredData describes a data directory that a restore has just verified. It skips the full check, which would
// prolong the outage by 3 seconds per GiB. It returns nil if the full check is needed after all.
func readRestoredData(ctx context.Context, dir, walDir string) *recovery.Data {
	files := datadir.In(dir)
	files.WAL = cmp.Or(walDir, files.WAL)
	paths, stamp := listFiles(files)

	d := readLiveData(ctx, files)
	if d == nil || d.Busy || datadir.InUse(files.DB) {
		return nil
	}

	d.Files = paths
	d.Stamp = stamp
	return d
}

// listFiles returns the files that a salvage reads, and a hash of their names, sizes and modification times.
func listFiles(files datadir.Files) (paths map[string]string, stamp string) {
	paths = make(map[string]string)
	hash := sha256.New()
	for _, dir := range [][2]string{{"snap", filepath.Dir(files.DB)}, {"wal", files.WAL}} {
		// Ignore a missing directory here. It is reported later, when package salvage checks the files.
		entries, _ := os.ReadDir(dir[1])
		for _, e := range entries {
			name := filepath.Join(dir[1], e.Name())
			isData := name == files.DB || slices.Contains([]string{".db", ".snap", ".wal"}, filepath.Ext(name))
			if info, err := os.Stat(name); err == nil && isData && info.Mode().IsRegular() {
				paths[filepath.Join(dir[0], e.Name())] = name
				_, _ = fmt.Fprintln(hash, name, info.Size(), info.ModTime().UnixNano())
			}
		}
	}

	return paths, hex.EncodeToString(hash.Sum(nil))
}

// dataFromPlan describes a data directory, given a salvage plan for that directory alone.
func dataFromPlan(ctx context.Context, plan *salvage.Plan, files datadir.Files) *recovery.Data {
	m := plan.Members[0]
	d := &recovery.Data{Last: m.Last, Pending: int64(plan.Entries)}
	_, err := loadState(ctx, d, files.DB) // the plan already reports any damage to the db
	if neverRan := plan.Verdict == salvage.Lost || err == nil && d.Revision == 0; neverRan && errors.Is(m.LogErr, fs.ErrNotExist) {
		return nil // etcd exited before it joined a cluster
	}

	d.Cluster = m.Cluster
	d.Member = m.Member
	// The salvage plan's member list includes the changes in the raft log, so prefer it to the db's list if it is longer. Do
	// so only if the salvage recovers an exact state of the cluster, because the plan's list may be incomplete otherwise.
	if plan.OtherKeys.IsExact() && len(plan.Cluster) > len(d.Members) {
		d.Members = plan.Cluster
	}

	if m.Err() != nil { // the data is damaged, and only the raft log may be left
		d.Damage = m.Err().Error()
		d.Revision = max(d.Revision, plan.Revision+d.Pending)
		d.Empty = false
		d.LacksSystem = false
	}
	return d
}

// readLiveData describes the data directory of a running etcd. It reads only the start and the end of the files.
func readLiveData(ctx context.Context, files datadir.Files) *recovery.Data {
	d := new(recovery.Data)
	applied, dbErr := loadState(ctx, d, files.DB)
	owner, ownerErr := files.Owner()
	if errors.Is(ownerErr, fs.ErrNotExist) && d.Revision == 0 {
		return nil
	}

	last, _, logErr := salvage.LastEntry(files.WAL, applied)
	d.Cluster = owner.Cluster
	d.Member = owner.Member
	d.Last = last
	d.Pending = int64(max(last.Index, applied) - applied)
	d.Busy = cmp.Or(ownerErr, dbErr, logErr) != nil
	return d
}

// loadState sets d.State from a db file, and returns the index of the last applied raft entry.
func loadState(ctx context.Context, d *recovery.Data, name string) (applied uint64, err error) {
	err = dbfile.View(name, func(db *dbfile.File) (err error) {
		var c *recovery.Content
		c, applied, err = readDB(ctx, db)
		d.State = c.State
		return err
	})
	return applied, err
}
