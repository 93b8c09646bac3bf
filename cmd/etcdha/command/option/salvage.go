package option

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

// Salvage is a plan for some data directories, with the snapshots that it has opened. Close it after use.
type Salvage struct {
	*salvage.Plan
	// Newest is the newest trusted backup in the stores, or nil.
	Newest *snapshot.Backup

	call     *cmdline.Call
	spoolDir string
	files    []salvage.Snapshot
	stores   *source.Stores // nil without a backup
	opened   []io.Closer
}

// IsDir reports whether an argument names a directory.
func IsDir(arg string) bool {
	info, err := os.Stat(arg)
	return err == nil && info.IsDir()
}

// OpenSalvage plans the salvage of the directories among args. The files among them and the backups in the stores are more sources.
func (o *Store) OpenSalvage(ctx context.Context, c *cmdline.Call, args []string, spoolDir string, options salvage.Options) (_ *Salvage, err error) {
	s := &Salvage{call: c, spoolDir: spoolDir}
	defer func() {
		if err != nil {
			_ = s.Close() // err says more
		}
	}()
	options.Snapshots = func(cluster uint64) iter.Seq[salvage.Snapshot] { return s.snapshots(ctx, cluster) }
	for _, arg := range args {
		if info, err := os.Stat(arg); err != nil || !info.Mode().IsRegular() || !slices.ContainsFunc(args, IsDir) {
			options.Dirs = append(options.Dirs, arg) // the plan says what is wrong with it
		} else if err := s.addFile(ctx, o, arg); err != nil {
			return nil, err
		}
	}
	if err := s.openStores(ctx, o); err != nil {
		c.Log.Warn("cannot read the backups, so the data directories will not be compared with them", "error", err)
	}
	c.Log.Info("checking the raft logs and the dbs")
	if s.Plan, err = salvage.OpenWith(ctx, options); err != nil {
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
	dir, err := NewSpoolDir(s.spoolDir)
	if err != nil {
		return "", nil, err
	}
	s.opened = append(s.opened, dir)
	file = filepath.Join(dir.Path, "snapshot.db")
	result, err = s.Write(ctx, file)
	return file, result, err
}

func (s *Salvage) addFile(ctx context.Context, o *Store, name string) error {
	src, err := source.FromFile(name, func() (*seal.Identities, error) { return o.identitiesForFile(ctx, s.call) }, cmdline.Now)
	if err != nil {
		return err
	}
	file, err := s.open(ctx, src)
	s.files = append(s.files, file)
	return err
}

func (s *Salvage) open(ctx context.Context, src *source.Source) (salvage.Snapshot, error) {
	in, err := src.Verify(ctx, s.spoolDir)
	if err != nil {
		return salvage.Snapshot{}, err
	}
	s.opened = append(s.opened, in)
	if in.DB == nil || src.Backup != nil { // the pages of a damaged file can help, but a store may have been tampered with
		err = in.Readable()
		if err == nil {
			err = in.Checks.ContentErr()
		}
	}
	if err != nil {
		return salvage.Snapshot{}, fmt.Errorf("%s: %w", src.Name, err)
	}
	return salvage.Snapshot{Name: src.Name, Data: in.Plain, Size: in.Size}, nil
}

// maxBackups limits the downloads from a store. An older backup helps only if the newer ones are damaged, or of another history.
const maxBackups = 3

func (s *Salvage) snapshots(ctx context.Context, cluster uint64) iter.Seq[salvage.Snapshot] {
	return func(yield func(salvage.Snapshot) bool) {
		for _, file := range s.files {
			if !yield(file) {
				return
			}
		}
		for b := range s.backups(ctx, cluster) {
			b.Catalog.Progress = s.call.Progress("fetch")
			opened, err := s.open(ctx, b)
			opened.Name = "backup " + b.Name
			if err != nil {
				s.call.Log.Warn("skipping a backup that cannot be used", "error", err,
					"hint", cmp.Or(fail.Hint(err), "if the backup is encrypted, pass its private key with --identity FILE"))
			} else if !yield(opened) {
				return
			}
		}
	}
}

// listTimeout limits the search for backups in one store. A store that is lost must not prevent a salvage.
const listTimeout = 10 * time.Second

// openStores finds the newest backup. A store without any is not an error: it may be there only to get one.
func (s *Salvage) openStores(ctx context.Context, o *Store) error {
	if len(o.URLs.Value()) == 0 {
		return nil
	}
	stores, err := o.OpenAll(ctx, s.call, listTimeout)
	if err != nil {
		return err
	}
	choice, err := stores.Choose(ctx, source.Query{Ref: snapshot.Latest, Unattended: true, AnyLineage: true})
	if err == nil {
		s.stores, s.Newest = stores, choice.Backup
		WarnOfPassed(s.call, choice.Passed)
	} else if errors.Is(err, fail.ErrUsage) && len(stores.Failed) == 0 {
		return nil
	}
	return err
}

// backups returns the newest trusted backups with a cluster id, or with any if that is 0. Each copy counts, since one can be damaged.
func (s *Salvage) backups(ctx context.Context, cluster uint64) iter.Seq[*source.Source] {
	return func(yield func(*source.Source) bool) {
		tried := make(map[string][]string) // ids by store
		skip := func(store source.Store, l snapshot.Listing) bool {
			isOther := cluster != 0 && !strings.HasPrefix(l.Lineage, fmt.Sprintf("%x-", cluster))
			return isOther || len(tried[store.URL]) == maxBackups || slices.Contains(tried[store.URL], l.ID)
		}
		for s.stores != nil {
			failed := len(s.stores.Failed)
			choice, err := s.stores.Choose(ctx, source.Query{Ref: snapshot.Latest, Unattended: true, Skip: skip})
			WarnOfPassed(s.call, s.stores.Failed[failed:])
			if _, isShared := errors.AsType[*snapshot.LineagesError](err); isShared { // a clone has other values at the same revisions
				s.call.Log.Warn("no backup is used", "error", err, "hint", "add --cluster NAME/LINEAGE")
			}
			if err != nil || !yield(choice.Source(cmdline.Now)) {
				return
			}
			tried[choice.URL] = append(tried[choice.URL], choice.Backup.ID)
		}
	}
}

// openDir opens all that is left in a data directory, and warns unless that is everything.
func (o *DB) openDir(ctx context.Context, c *cmdline.Call, dir string) (*OpenDB, error) {
	s, err := o.Source.Store.OpenSalvage(ctx, c, []string{dir}, o.spoolDir, salvage.Options{AcceptPartial: true})
	if err != nil {
		return nil, err
	}
	hint := "etcdha restore salvage --accept-missing " + text.Quote(dir)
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
