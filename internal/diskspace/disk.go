package diskspace

import (
	"slices"

	"golang.org/x/sys/unix"
)

// Disk is the file system of a directory.
type Disk struct {
	Dir  string
	Free int64 // bytes that users other than root can write
	Size int64 // Free and the used bytes, as df counts them for its percentage; 0 if the file system has no limit

	Reserve    int64 // [EtcdReserve] if the disk has etcd's data or may have them, and otherwise 0
	HasEtcd    bool  // etcd's data were found on it
	HasKubelet bool  // kubelet watches it

	device, blocks uint64
	kind           uint32
}

// Of returns the disk of a directory. It blocks if that file system hangs.
func Of(dir string) (Disk, error) {
	d, err := measure(dir)
	if err != nil {
		return Disk{}, err
	}
	return thisHost().describe(d), nil
}

// Free returns [Disk.Free].
func Free(dir string) (int64, error) {
	d, err := measure(dir)
	return d.Free, err
}

// measure returns a disk without the facts about its users.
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
	free, used := int64(system.Bavail)*int64(system.Bsize), int64(system.Blocks-system.Bfree)*int64(system.Bsize)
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

// Shares reports whether a write to d takes space from other.
func (d Disk) Shares(other Disk) bool {
	switch {
	case d.device == other.device:
		return true
	case d.kind == zfs: // the pool of a dataset is not known
		return other.kind == zfs
	case d.kind == btrfs, d.kind == overlay, other.kind == overlay: // each subvolume and each overlay has its own device number
		return d.blocks == other.blocks
	}
	return false
}

// mayBeSystemDisk is false for memory, for a network share, and for a disk that is too small for etcd.
func (d Disk) mayBeSystemDisk() bool {
	const smallest = 4 << 30 // two copies of a db at the default quota
	return d.Size > smallest && slices.Contains([]uint32{btrfs, ext4, overlay, xfs, zfs}, d.kind)
}
