package diskspace

import (
	"slices"

	"golang.org/x/sys/unix"
)

// Disk describes the file system that contains a directory.
type Disk struct {
	Dir  string
	Free int64 // bytes that users other than root can write

	// Size is the sum of the free and used bytes, which df also uses for its percentage. Size is 0 if the file system has no limit.
	Size int64

	// Reserve is [EtcdReserve] if the disk holds or may hold etcd's data, and 0 otherwise.
	Reserve int64

	HasEtcd    bool // etcd's data was found on this disk
	HasKubelet bool // kubelet evicts pods if this disk fills up

	device, blocks uint64
	kind           uint32
}

// Of returns the disk that contains a directory. It blocks if the file system hangs.
func Of(dir string) (Disk, error) {
	d, err := measure(dir)
	if err != nil {
		return Disk{}, err
	}
	return thisHost().describe(d), nil
}

// Free returns [Disk.Free] for the disk that contains a directory.
func Free(dir string) (int64, error) {
	d, err := measure(dir)
	return d.Free, err
}

// measure returns the size and identity of the disk that contains a directory. It does not set Reserve, HasEtcd or HasKubelet.
//
//nolint:unconvert // the types differ between systems
func measure(dir string) (Disk, error) {
	var system unix.Statfs_t
	var file unix.Stat_t
	if err := unix.Statfs(dir, &system); err != nil {
		return Disk{}, err
	}
	if err := unix.Stat(dir, &file); err != nil {
		return Disk{}, err
	}

	free := int64(system.Bavail) * int64(system.Bsize)
	used := int64(system.Blocks-system.Bfree) * int64(system.Bsize)
	return Disk{Dir: dir, Free: free, Size: free + used, device: uint64(file.Dev), blocks: system.Blocks, kind: uint32(system.Type)}, nil
}

// Kinds of file system, from statfs(2) of Linux and from OpenZFS.
const (
	btrfs   = 0x9123683e
	ext4    = 0xef53
	overlay = 0x794c7630
	xfs     = 0x58465342
	zfs     = 0x2fc12fc1
)

// Shares reports whether two disks use the same free space.
func (d Disk) Shares(other Disk) bool {
	switch {
	case d.device == other.device:
		return true
	case d.kind == zfs: // the ZFS pool is unknown, so assume that all datasets share one pool
		return other.kind == zfs
	case d.kind == btrfs, d.kind == overlay, other.kind == overlay: // each subvolume and each overlay has its own device number
		return d.blocks == other.blocks
	}
	return false
}

// mayBeSystemDisk reports whether the disk could hold etcd's data. It excludes in-memory file systems, network shares, and
// disks that are too small.
func (d Disk) mayBeSystemDisk() bool {
	const smallest = 4 << 30 // two copies of a db at the default quota
	return d.Size > smallest && slices.Contains([]uint32{btrfs, ext4, overlay, xfs, zfs}, d.kind)
}
