package datadir

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/prometheus/procfs"
)

// Running returns the db and the WAL of each member that runs on this host. It inspects open files, and does not rely
// on flags, variables or configuration files. The paths start with /proc/PID/root, so they also work for a member in a
// container.
//
// Only root and the owner of a process can see the open files of the process. On systems without /proc, Running finds nothing.
func Running() []Files {
	before := scans.begun.Load()
	scans.Lock()
	defer scans.Unlock()

	// If another caller started a scan while this call waited for the lock, reuse the result of that scan.
	if scans.begun.Load() == before {
		scans.begun.Add(1)
		scans.found = scanProcesses()
	}
	return slices.Clone(scans.found)
}

// scans lets concurrent callers of [Running] share one scan. A scan reads every file descriptor on the host, and a
// daemon calls Running for each member of each cluster.
var scans struct {
	sync.Mutex
	begun atomic.Uint64
	found []Files
}

func scanProcesses() []Files {
	processes, err := procfs.AllProcs()
	if err != nil {
		return nil
	}

	var all []Files
	for _, process := range processes {
		if f, ok := OpenIn(process); ok {
			all = append(all, f)
		}
	}
	return all
}

// OpenIn returns the db and the WAL that a process has open. ok is false if the process does not run exactly one member.
func OpenIn(process procfs.Proc) (f Files, ok bool) {
	open, err := process.FileDescriptorTargets()
	if err != nil { // the process has ended, or belongs to another user
		return Files{}, false
	}

	f = filesAmong(open, filepath.Join(procfs.DefaultMountPoint, strconv.Itoa(process.PID), "root"))
	f.PID = process.PID
	return f, f.DB != "" && f.WAL != ""
}

// filesAmong picks the db and the WAL directory from the open files of a process. It returns the zero value if the
// process runs several members.
func filesAmong(open []string, root string) Files {
	var f Files
	for _, name := range open {
		target := &f.DB
		found := filepath.Join(root, name)
		switch {
		case strings.HasSuffix(name, "/member/snap/db"):
		case strings.HasSuffix(name, ".wal"):
			target = &f.WAL
			found = filepath.Dir(found)
		default:
			continue
		}

		if *target != "" && *target != found {
			return Files{}
		}
		*target = found
	}

	return f
}

// ProcessOwner is like [Files.Owner], but reads the ids from a WAL file that the process f.PID has open.
//
// The paths in f can be out of date as soon as [Running] returns: etcd renames its WAL directory at its first start, and later deletes
// its oldest WAL files. Neither affects an open file.
func (f Files) ProcessOwner() (Owner, error) {
	for _, descriptor := range f.descriptors() {
		if !isWAL(descriptor) {
			continue
		}

		// etcd may have closed this file in the meantime. Every WAL file starts with the ids, so the next one will do.
		if owner, err := readOwner(descriptor); err == nil {
			return owner, nil
		}
	}
	return Owner{}, fmt.Errorf("process %d has no readable WAL file open", f.PID)
}

// isWAL reports whether a link in /proc/PID/fd refers to a WAL file.
func isWAL(descriptor string) bool {
	name, err := os.Readlink(descriptor)
	if err != nil || !strings.HasSuffix(name, ".wal") {
		return false
	}

	info, err := os.Stat(descriptor)
	return err == nil && info.Mode().IsRegular() // opening a pipe would block
}

// descriptors returns the paths of the links in /proc/PID/fd. It returns nil if the process has ended.
func (f Files) descriptors() []string {
	links, _ := filepath.Glob(filepath.Join(procfs.DefaultMountPoint, strconv.Itoa(f.PID), "fd", "*")) // the pattern is valid
	return links
}

// HasOpen reports whether the process f.PID has the named file open for writing. It compares the open files themselves
// and not their paths, because a process can make its paths point anywhere.
func (f Files) HasOpen(name string) bool {
	wanted, err := os.Stat(name)
	return err == nil && slices.ContainsFunc(f.descriptors(), func(descriptor string) bool {
		open, _ := os.Stat(descriptor) // os.SameFile accepts nil
		link, err := os.Lstat(descriptor)
		return err == nil && link.Mode()&0o200 != 0 && os.SameFile(open, wanted)
	})
}
