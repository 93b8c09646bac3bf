package daemon

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/cronjobs/backup"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/jobs"
	"github.com/etcdha/etcdha/cronjobs/server"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/footprint"
	"github.com/etcdha/etcdha/internal/listen"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/rehearsal"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// errorOrNil converts a list of errors to an error. It returns nil for an empty list, which a plain conversion would not do.
func errorOrNil(all config.Errors) error {
	if len(all) == 0 {
		return nil
	}
	return all
}

// checkServer validates the server section of the configuration. The daemon does not start if the section is invalid.
func checkServer(f *config.File) config.Errors {
	if f.Server.Listen == "" {
		return nil
	}

	if path, ok := strings.CutPrefix(f.Server.Listen, listen.UnixScheme); ok {
		if err := checkWritableDir(filepath.Dir(path)); err != nil {
			return config.Errors{{File: f.Path, Line: f.Server.Line, What: "server.listen: " + err.Error(),
				Fix: "create the socket's directory, and make it writable for the daemon's user"}}
		}
	}
	return server.Check(f.Path, f.Server)
}

// checkSpool checks the configured spool directory. The daemon starts even if this check fails, because the disk may be
// mounted later.
func checkSpool(f *config.File) error {
	if f.SpoolDir == "" {
		return nil
	}
	if err := checkWritableDir(f.SpoolDir); err != nil {
		return fail.WithHint(fail.Usagef("%s: spoolDir: %w", f.Path, err),
			"create the directory, with access only for the daemon's user: %s",
			advice.Commandf("mkdir -p -m 700 %s", text.Quote(f.SpoolDir)))
	}
	return nil
}

// checkWritableDir returns an error unless the directory exists and is writable.
func checkWritableDir(dir string) error {
	info, err := os.Stat(dir)
	switch {
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is not a directory", dir)
	}
	if err := unix.Access(dir, unix.W_OK|unix.X_OK); err != nil {
		return fmt.Errorf("write to %s: %w", dir, err)
	}
	return nil
}

// checkHost checks the server settings and the spool directory of this host. The clusters argument holds the check
// results of each cluster, which say how much spool space the jobs need.
func (s *Service) checkHost(ctx context.Context, clusters []Checked) Checked {
	f := s.first
	t := Checked{Kind: "host", Name: s.Jobs.Instance}
	if f.Server.Listen != "" {
		t.add("server", "the settings are valid; the daemon will listen on "+f.Server.Listen, errorOrNil(checkServer(f)))
	}

	var largest int64
	for _, c := range clusters {
		largest = max(largest, c.spoolBytes)
	}

	dir := f.SpoolDir
	err := checkSpool(f)
	if dir == "" {
		dir = os.TempDir()
		err = checkWritableDir(dir)
	}
	if err == nil {
		err = diskspace.Check(diskspace.Temporary(ctx), dir, largest, "set spoolDir to a directory with more free space")
	}

	detail := dir
	if largest > 0 {
		detail += " has room for the largest job, " + humanize.IBytes(uint64(largest))
	}
	t.add("spool", detail, err)
	return t
}

// checkRehearsal checks that the etcd binary for rehearsals can be run. The built-in etcd needs no check.
func (t *Checked) checkRehearsal(r config.Rehearsal) {
	if r.Etcd == "" {
		return
	}

	_, err := exec.LookPath(r.Etcd)
	if err != nil {
		err = fail.WithHint(fmt.Errorf("rehearsal.etcd: %w", err),
			"set rehearsal.etcd to an etcd binary on this host, or remove that setting to use the built-in etcd")
	}
	t.add("rehearsal", r.Etcd+" can be run", err)
}

// checkHostFiles checks that this instance can read the host files that are included in backups.
func (t *Checked) checkHostFiles(w *jobs.Worker) {
	kept, err := w.KeptFiles()
	kept, lacks := w.AddClusterFiles(kept)
	if err == nil && lacks != nil {
		t.warn("files", "%s: %s (%s)", backup.LacksKeys, strings.ReplaceAll(lacks.Error(), "\n", "; "), fail.Hint(lacks))
		return
	}
	if kept == nil && err == nil {
		return
	}

	detail := ""
	if err == nil {
		var all []snapshot.HostFile
		all, err = kept.All()
		detail = english.Plural(len(all), "file", "") + " from this host can be included in backups"
	}
	t.add("files", detail, err)
}

// checkResources calculates the spool space that the cluster's largest job needs. It also checks that a rehearsal has enough memory.
func (t *Checked) checkResources(cluster config.Cluster) {
	t.spoolBytes = t.dbSize
	if t.dbSize == 0 || !cluster.Has(jobname.Rehearse) {
		return
	}

	o := rehearsal.Options{Members: cluster.Rehearsal.Members}
	t.spoolBytes += o.Room(t.dbSize)
	t.add("memory", "enough for a rehearsal", footprint.CheckRehearsal(t.dbSize, 0, o.Members, 0))
}

// checkZones warns if the zones setting names an unknown member. The check does not fail, because the member may be added later.
func (t *Checked) checkZones(zones map[string]string, seen status.Observation) {
	if len(zones) == 0 || seen.Err != "" {
		return
	}

	var names []string
	for _, m := range seen.Members {
		names = append(names, m.Name)
	}
	slices.Sort(names)

	unknown := slices.DeleteFunc(slices.Sorted(maps.Keys(zones)), func(name string) bool { return slices.Contains(names, name) })
	if len(unknown) == 0 {
		t.add("zones", "every member named in the zones setting exists", nil)
		return
	}
	t.warn("zones", "no member is named %s; the members are %s", strings.Join(unknown, ", "), strings.Join(names, ", "))
}
