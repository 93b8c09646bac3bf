package apiserver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sort"
	"syscall"

	"github.com/prometheus/procfs"

	"github.com/etcdha/etcdha/internal/node/kubeprocess"
)

// NewHost returns the host that this process runs on. A container must share the host's
// process and network namespaces.
func NewHost() Host { return procHost{procfs.DefaultMountPoint} }

// procHost implements [Host] by reading /proc; see proc(5).
type procHost struct{ root string }

// Addresses implements [Host].
func (procHost) Addresses() ([]string, error) { return addresses() }

// APIServers implements [Host].
func (h procHost) APIServers(ctx context.Context) ([]Process, error) {
	var found procfs.Procs
	proc, err := procfs.NewFS(h.root)
	if err == nil {
		found, err = proc.AllProcs()
	}
	if err != nil {
		return nil, fmt.Errorf("list processes: %w", err)
	}
	sort.Sort(found)

	var all []Process
	for _, p := range found {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if args, err := p.CmdLine(); err == nil && !kubeprocess.IsAPIServer(args) {
			continue
		}

		process, err := readProcess(p)
		switch {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ESRCH): // the process has exited
		case err != nil:
			return nil, fmt.Errorf("read process %d: %w", p.PID, err)
		default:
			all = append(all, process)
		}
	}

	return all, nil
}

// readProcess reads an apiserver process's command line and start time. It reads the start time twice, because the
// process may exit in between and its PID may be reused. A zombie has no command line and is treated as exited.
func readProcess(p procfs.Proc) (Process, error) {
	before, err := p.Stat()
	if err != nil {
		return Process{}, err
	}

	args, err := p.CmdLine()
	if err != nil {
		return Process{}, err
	}

	after, err := p.Stat()
	if err != nil || after.Starttime != before.Starttime || !kubeprocess.IsAPIServer(args) {
		return Process{}, errors.Join(err, fs.ErrNotExist)
	}
	return Process{PID: p.PID, Start: before.Starttime, Args: args}, nil
}
