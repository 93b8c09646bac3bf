package provision

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdha/etcdha/membership/host"
)

const serviceUnit = "etcdha"

// Endpoints are the client URLs of the members that have left, and of the voters.
type Endpoints struct{ Removed, Current []string }

func (l *Local) setEndpoints(_ context.Context, e Endpoints) (hasChanged bool, _ error) {
	return l.Service.SetEndpoints(e.Removed, e.Current)
}

// firstKept returns the first of some files that the backups of this host include, or "".
func (s Service) firstKept(names []string) string {
	kept, _, _ := host.KeptFiles(s.Files) // the service reports an error
	for _, name := range names {
		if slices.Contains(kept, name) {
			return name
		}
	}
	return ""
}

// secrets returns the SHA-256 of each file of the service but its configuration, by path.
func (s Service) secrets() map[string]string {
	sums := make(map[string]string)
	_ = filepath.WalkDir(filepath.Dir(s.Config), func(name string, entry fs.DirEntry, err error) error { // it may not exist
		if err == nil && entry.Type().IsRegular() && name != s.Config {
			sums[name], _ = sumOf(name)
		}
		return nil
	})
	return sums
}

func (*Local) stopService(ctx context.Context, _ None) (None, error) {
	if !host.IsEnabled(ctx, serviceUnit) && host.IsStopped(ctx, serviceUnit) {
		return None{}, nil
	}
	return None{}, run(ctx, "systemctl", "disable", "--now", serviceUnit)
}

// deleteSecrets takes [Report.Secrets] of the hosts that stay. It keeps and returns the files that they lack: one may be the only key.
func (l *Local) deleteSecrets(_ context.Context, elsewhere []string) (kept []string, err error) {
	for name, sum := range l.Service.secrets() {
		if sum != "" && slices.Contains(elsewhere, sum) {
			removeErr := os.Remove(name) // also after a failure, so that the host keeps as few secrets as possible
			err = cmp.Or(err, removeErr)
		} else {
			kept = append(kept, name)
		}
	}
	if slices.Sort(kept); len(kept) > 0 || err != nil {
		return kept, err
	}
	return nil, os.RemoveAll(filepath.Dir(l.Service.Config))
}
