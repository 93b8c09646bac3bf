package status

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
)

// Disk is a file system on the host of this instance. Its sizes are in bytes.
type Disk struct {
	Dir        string
	Free       int64
	Size       int64 // free plus used space; 0 if unknown
	Reserve    int64 // the part of Free that backups must leave for etcd
	HasKubelet bool
	IsShared   bool // known to be a network or cluster file system; set only for a store
}

// DiskState is a disk that a cluster depends on.
type DiskState struct {
	Disk
	Store string // name of the store in Dir; empty if Dir holds etcd's data
	IsLow bool
}

const (
	// These constants set how much of a disk must be free. lowShare and lowestShare are divisors of the disk's size.
	//
	// On a disk that kubelet uses, 20 % (size/lowShare) must be free, because kubelet starts to evict pods at 15 %.
	//
	// On other disks, ampleSpace bytes are enough even if that is less than 20 %. However, at least 5 %
	// (size/lowestShare) must always be free.
	lowShare, lowestShare = 5, 20
	ampleSpace            = 5 << 30

	// spareCopies is the number of etcd snapshots that must fit in a disk's free space. A running backup needs room for
	// two: its temporary file and the copy that it stores. The third is for the next backup.
	spareCopies = 3
)

// isLow reports whether the disk is low on space. The argument is the size of one snapshot in bytes.
func (d Disk) isLow(size int64) bool {
	share := d.Size / lowShare
	if !d.HasKubelet {
		share = max(min(share, ampleSpace), d.Size/lowestShare)
	}
	return d.Free < max(share, 2*d.Reserve+spareCopies*size)
}

// Disks returns the state of etcd's disks and of the disks that hold directory stores.
func (c *Cluster) Disks() (all []DiskState) {
	add := func(d Disk, store string, size int64) {
		if d.Size > 0 {
			all = append(all, DiskState{Disk: d, Store: store, IsLow: d.isLow(size)})
		}
	}

	var dbSize int64
	for _, m := range c.Members {
		dbSize = max(dbSize, m.DBSize)
	}
	for _, d := range c.EtcdDisks {
		add(d, "", dbSize)
	}

	for _, s := range c.Stores {
		var size int64
		if b := s.Latest(Listed); b != nil {
			size = b.StoredSize
		}
		add(s.Disk, s.Name, size)
	}
	return all
}

// checkDisks adds a warning for each disk that is low on space.
//
// A low disk never raises the level to Danger. The alert for Danger fires only if all daemons report that level, and each
// daemon sees only the disks of its own host.
func (j *judgement) checkDisks() {
	for _, d := range j.Disks() {
		if !d.IsLow {
			continue
		}

		what := "etcd's disk"
		hint := advice.Hintf("free up space on the disk of %s: etcd exits when it is full", d.Dir)
		if d.Store != "" {
			what = "the disk of the store " + d.Store
			hint = advice.Hintf("free up space on the disk of %s, or give that store its own keep in the configuration, and run: %s",
				d.Dir, advice.Commandf("etcdha snapshot prune --apply --store %s", text.Quote(d.Dir)))
		}

		figures := fmt.Sprintf("%s of %s are free", humanize.IBytes(uint64(d.Free)), humanize.IBytes(uint64(d.Size)))
		if d.Store != "" && d.Reserve > 0 {
			figures += ", and backups leave " + humanize.IBytes(uint64(d.Reserve)) + " to etcd"
		}
		j.addWithError(Warning, hint, figures, "%s is low on space", what)
	}
}

var addStoreHint = advice.Hintf("add a bucket, or a directory on another disk: %s\n"+
	"if etcdha runs in pods, add that store to their configuration instead", advice.Command("etcdha init --add-store URL"))

// checkOneDisk adds a warning if the loss of one disk would take the only member and all backups. It ignores the backups of
// another tool, whose disk is unknown.
func (j *judgement) checkOneDisk() {
	if len(j.Members) != 1 || len(j.Stores) == 0 || j.Foreign() != nil {
		return
	}

	for _, d := range j.EtcdDisks {
		if !slices.ContainsFunc(j.Stores, func(s Store) bool { return !slices.Contains(s.SharesDiskWith, d.Dir) }) {
			j.add(Warning, addStoreHint, "one disk holds the only member and all backups: that of %s on %s", d.Dir, j.host())
			j.setBrief("one disk holds the only member and all backups")
			j.setKind(ReasonOneDisk)
			return
		}
	}
}
