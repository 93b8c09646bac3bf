package status

import (
	"fmt"

	"github.com/dustin/go-humanize"

	"github.com/etcdha/etcdha/internal/text"
)

// Disk is a file system on the host of this instance. Its sizes are in bytes.
type Disk struct {
	Dir        string
	Free       int64
	Size       int64 // free and used; 0: not known
	Reserve    int64 // of Free, what backups leave to etcd
	HasKubelet bool
}

// DiskState is a disk that a cluster depends on.
type DiskState struct {
	Disk
	Store string // the name of the store in Dir; "" for etcd's data
	IsLow bool
}

const (
	// A disk is low with less than a fifth free: kubelet begins to evict pods at 15 %. Without kubelet, ampleSpace is
	// enough, down to a twentieth.
	lowShare, lowestShare = 5, 20
	ampleSpace            = 5 << 30
	// spareCopies is for a spool, its backup, and the next backup.
	spareCopies = 3
)

// isLow reports whether a disk will soon lack the room for copies of so many bytes.
func (d Disk) isLow(size int64) bool {
	share := d.Size / lowShare
	if !d.HasKubelet {
		share = max(min(share, ampleSpace), d.Size/lowestShare)
	}
	return d.Free < max(share, 2*d.Reserve+spareCopies*size)
}

// Disks judges the disks of etcd and of the directory stores.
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

// disks adds only warnings. Each instance sees other disks, and the alert for a danger needs the same verdict on all.
func (j *judgement) disks() {
	for _, d := range j.Disks() {
		if !d.IsLow {
			continue
		}
		what, hint := "etcd's disk", "free up space on the disk of "+d.Dir+": etcd exits when it is full"
		if d.Store != "" {
			what = "the disk of the store " + d.Store
			hint = "free up space on the disk of " + d.Dir + ", or give that store its own keep in the configuration, and run: " +
				"etcdha snapshot prune --apply --store " + text.Quote(d.Dir)
		}
		figures := fmt.Sprintf("%s of %s are free", humanize.IBytes(uint64(d.Free)), humanize.IBytes(uint64(d.Size)))
		if d.Store != "" && d.Reserve > 0 {
			figures += ", and backups leave " + humanize.IBytes(uint64(d.Reserve)) + " to etcd"
		}
		j.addCaused(Warning, hint, figures, "%s is low on space", what)
	}
}
