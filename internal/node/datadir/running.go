package datadir

import (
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
		open, err := process.FileDescriptorTargets()
		if err != nil { // the process has ended, or belongs to another user
			continue
		}

		root := filepath.Join(procfs.DefaultMountPoint, strconv.Itoa(process.PID), "root")
		if f := filesAmong(open, root); f.DB != "" && f.WAL != "" {
			f.PID = process.PID
			all = append(all, f)
		}
	}

	return all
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

// HasOpen reports whether the process f.PID has the named file open for writing. It compares the open files themselves
// and not their paths, because a process can make its paths point anywhere.
func (f Files) HasOpen(name string) bool {
	wanted, err := os.Stat(name)
	descriptors, _ := filepath.Glob(filepath.Join(procfs.DefaultMountPoint, strconv.Itoa(f.PID), "fd", "*")) // the pattern is valid

	return err == nil && slices.ContainsFunc(descriptors, func(descriptor string) bool {
		open, _ := os.Stat(descriptor) // os.SameFile accepts nil
		link, err := os.Lstat(descriptor)
		return err == nil && link.Mode()&0o200 != 0 && os.SameFile(open, wanted)
	})
}
