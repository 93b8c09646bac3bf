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

// Running returns the files that running members have open, whatever their flags,
// environment or configuration say. The paths lead through the root directory of the
// process, so that they are valid for a member in a container, too.
//
// Only the user of a process, and root, can see its files. On systems without /proc,
// Running finds nothing.
func Running() []Files {
	before := scans.begun.Load()
	scans.Lock()
	defer scans.Unlock()
	if scans.begun.Load() == before { // a scan that has begun after the call is current enough
		scans.begun.Add(1)
		scans.found = scanProcesses()
	}
	return slices.Clone(scans.found)
}

// scans lets concurrent callers share one scan. It reads every file descriptor of the host, and a daemon asks for each member of
// each cluster.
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

// filesAmong returns the files of a member, or none if the process runs several members.
func filesAmong(open []string, root string) Files {
	var f Files
	for _, name := range open {
		own, found := &f.DB, filepath.Join(root, name)
		switch {
		case strings.HasSuffix(name, "/member/snap/db"):
		case strings.HasSuffix(name, ".wal"):
			own, found = &f.WAL, filepath.Dir(found)
		default:
			continue
		}
		if *own != "" && *own != found {
			return Files{}
		}
		*own = found
	}
	return f
}

// HasOpen reports whether the process of these files has a file open for writing. It compares descriptors, because a process can make
// its paths lead anywhere.
func (f Files) HasOpen(name string) bool {
	wanted, err := os.Stat(name)
	descriptors, _ := filepath.Glob(filepath.Join(procfs.DefaultMountPoint, strconv.Itoa(f.PID), "fd", "*")) // the pattern is valid
	return err == nil && slices.ContainsFunc(descriptors, func(descriptor string) bool {
		open, _ := os.Stat(descriptor) // SameFile takes nil
		link, err := os.Lstat(descriptor)
		return err == nil && link.Mode()&0o200 != 0 && os.SameFile(open, wanted)
	})
}
