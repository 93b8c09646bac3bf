package option

import (
	"context"
	"errors"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

// Salvage is a plan for salvaging data directories, together with the snapshots that it has opened. Close it after use.
type Salvage struct {
	*salvage.Plan

	// Newest is the newest trusted backup in the stores, or nil.
	Newest *snapshot.Backup

	// HasReadStores means that no store has failed, so a nil Newest shows that they have no trusted backup.
	HasReadStores bool

	call    *cmdline.Call
	sources *source.SalvageSources
	opened  []io.Closer
}

// IsDir reports whether an argument names a directory.
func IsDir(arg string) bool {
	info, err := os.Stat(arg)
	return err == nil && info.IsDir()
}

// OpenSalvage plans the salvage of the directories in args. Snapshot files in args and the backups in the stores serve
// as additional sources.
func (o *Store) OpenSalvage(
	ctx context.Context, c *cmdline.Call, args []string, spoolDir string, options salvage.Options,
) (_ *Salvage, err error) {
	sources := &source.SalvageSources{SpoolDir: spoolDir, Log: c.Log, Now: cmdline.Now, NewProgress: c.Progress}
	s := &Salvage{call: c, sources: sources, opened: []io.Closer{sources}}
	defer func() {
		if err != nil {
			_ = s.Close() // err is the more useful error
		}
	}()

	options.Snapshots = func(cluster uint64) iter.Seq[salvage.Snapshot] { return sources.Snapshots(ctx, cluster) }
	identities := func() (*seal.Identities, error) { return o.identitiesForFile(ctx, c) }
	for _, arg := range args {
		if info, err := os.Stat(arg); err != nil || !info.Mode().IsRegular() || !slices.ContainsFunc(args, IsDir) {
			options.Dirs = append(options.Dirs, arg) // the plan reports an invalid directory
		} else if err := sources.AddFile(ctx, arg, identities); err != nil {
			return nil, err
		}
	}

	if err := s.openStores(ctx, o); err != nil {
		c.Log.Warn("cannot read the backups, so the data directories will not be compared with them", "error", err)
	}

	c.Log.Info("checking the raft logs and the dbs")
	s.Plan, err = salvage.Open(ctx, options)
	if err != nil {
		return nil, err
	}

	s.opened = append(s.opened, s.Plan)
	s.keepApart(o)
	return s, nil
}

// Close releases the directories, and removes temporary files.
func (s *Salvage) Close() (err error) {
	for _, f := range s.opened {
		err = errors.Join(err, f.Close())
	}
	return err
}

// WriteTemporary writes the snapshot to a file that lasts until Close.
func (s *Salvage) WriteTemporary(ctx context.Context) (file string, result *salvage.Result, err error) {
	dir, err := NewSpoolDir(s.sources.SpoolDir)
	if err != nil {
		return "", nil, err
	}

	s.opened = append(s.opened, dir)
	file = filepath.Join(dir.Path, "snapshot.db")
	result, err = s.Write(ctx, file)
	return file, result, err
}

// listTimeout limits the search for backups in one store. A store that is lost must not prevent a salvage.
const listTimeout = 10 * time.Second

// openStores adds the stores to the sources, and finds the newest backup.
func (s *Salvage) openStores(ctx context.Context, o *Store) error {
	if len(o.URLs.Value()) == 0 {
		return nil
	}

	stores, err := o.OpenAll(ctx, s.call, listTimeout)
	if err != nil {
		return err
	}
	s.Newest, err = s.sources.UseStores(ctx, stores)
	s.HasReadStores = err == nil
	return err
}

// openDir salvages a data directory into a temporary snapshot, and opens it. It warns if data may be missing.
func (o *DB) openDir(ctx context.Context, c *cmdline.Call, dir string) (*OpenDB, error) {
	s, err := o.Source.Store.OpenSalvage(ctx, c, []string{dir}, o.spoolDir, salvage.Options{AcceptPartial: true})
	if err != nil {
		return nil, err
	}

	hint := advice.Command("etcdha restore salvage --accept-missing " + text.Quote(dir)).Hint()
	if len(s.Doubtful) > 0 {
		c.Log.Warn("omitting values that look damaged", "keys", len(s.Doubtful), "first", s.Doubtful[0], "hint", hint)
	}
	if s.OtherKeys == salvage.Partial {
		c.Log.Warn("some revisions are missing from the data directory, so only the newest version found of each object is used. "+
			"Objects may be outdated or absent, and deleted objects may reappear", "hint", hint)
	}
	if s.OtherKeys == salvage.Prefix {
		c.Log.Warn("the data directory may be missing the newest writes", "hint", hint)
	}

	var in *OpenDB
	file, _, err := s.WriteTemporary(ctx)
	if err == nil {
		in, err = o.Open(ctx, c, file, new(State))
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return &OpenDB{Verification: in.Verification, Name: dir, Close: func() error { return errors.Join(in.Close(), s.Close()) }}, nil
}
