package provision

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/membership/host"
)

const serviceUnit = "etcdha"

// Endpoints lists the client URLs of the removed members and of the current voters.
type Endpoints struct{ Removed, Current []string }

func (l *Local) setEndpoints(_ context.Context, e Endpoints) (hasChanged bool, _ error) {
	return l.Service.SetEndpoints(e.Removed, e.Current)
}

// AuditedNodes is the size of the smallest control plane that can pass the audit.
const AuditedNodes = 3

func (l *Local) scheduleAudit(context.Context, None) (None, error) {
	if l.Service.ScheduleAudit == nil {
		return None{}, nil
	}
	return None{}, l.Service.ScheduleAudit()
}

// firstBackedUp returns the first of the named files that this host's backups include, or "".
func (s Service) firstBackedUp(names []string) string {
	kept, _, _ := host.KeptFiles(s.Files) // ignore the error: the etcdha service reports it when it runs
	for _, name := range names {
		if slices.Contains(kept, name) {
			return name
		}
	}
	return ""
}

// keptPaths implements [Report.KeptPaths]. It omits presets, whose files differ between hosts.
func (s Service) keptPaths() []string {
	return slices.DeleteFunc(slices.Clone(s.Files), func(name string) bool {
		return !filepath.IsAbs(name) || strings.HasPrefix(name, filepath.Dir(s.Config)+"/")
	})
}

func (*Local) findMissing(_ context.Context, paths []string) ([]string, error) {
	return host.MissingFiles(paths), nil
}

// findEtcdha returns the output of "etcdha version" for the binary that a copied service would run, or "" if the host gets a copy.
// It returns an error if the host has no place for a copy. like is the [Report.Program] of the host whose service is copied.
func (l *Local) findEtcdha(ctx context.Context, like string) (version string, _ error) {
	program, err := l.Service.LocateProgram(like)
	if err == nil {
		version, _ = output(ctx, program, "version") // the file may be missing
	}
	return version, err
}

// secrets returns the SHA-256 of each file in the service's directory, by path. It omits the configuration file.
func (s Service) secrets() map[string]string {
	sums := make(map[string]string)
	_ = filepath.WalkDir(filepath.Dir(s.Config), func(name string, entry fs.DirEntry, err error) error { // the directory may be missing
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

// deleteSecrets deletes the service's secrets that another host also has. The argument holds the checksums of the remaining
// hosts' secrets; see [Report.Secrets]. All other files are kept and returned, because they may include the only copy of a key.
func (l *Local) deleteSecrets(_ context.Context, elsewhere []string) (kept []string, err error) {
	for name, sum := range l.Service.secrets() {
		if sum != "" && slices.Contains(elsewhere, sum) {
			removeErr := os.Remove(name) // continue after a failure, to leave as few secrets as possible
			err = cmp.Or(err, removeErr)
		} else {
			kept = append(kept, name)
		}
	}

	slices.Sort(kept)
	if len(kept) > 0 || err != nil {
		return kept, err
	}
	return nil, os.RemoveAll(filepath.Dir(l.Service.Config))
}
