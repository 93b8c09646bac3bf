package option

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// CheckBareDB checks a db file that comes from a data directory. It refuses the db of a running etcd, and warns if the
// WAL next to the db may have newer writes.
func CheckBareDB(ctx context.Context, c *cmdline.Call, src *source.Source) error {
	if err := refuseInUse(src); err != nil {
		return err
	}
	if hint := salvageHint(ctx, src); hint != "" {
		c.Log.Warn("the db may be missing the newest writes", "hint", hint)
	}
	return nil
}

// refuseInUse refuses the db of a running etcd, which changes while it is read.
func refuseInUse(src *source.Source) error {
	if src.Backup != nil || !datadir.InUse(src.Name) {
		return nil
	}
	return fail.WithHint(fail.Unsafef("%s is in use by a running etcd, so it may change while it is being read", src.Name),
		"take a snapshot instead: etcdha snapshot save FILE")
}

// salvageHint explains how to combine a db with the WAL next to it. It returns "" if there is no WAL.
func salvageHint(ctx context.Context, src *source.Source) string {
	dir, packed := src.MemberDir(ctx)
	salvage := "make a snapshot that includes the newest writes from the WAL: etcdha restore salvage " + text.Quote(dir) + " --out FILE"

	switch {
	case dir == "":
		return ""
	case src.IsObject():
		return fmt.Sprintf("%s\nunpack the whole archive (tar -xf FILE), and %s", source.CopyHint(src.Name), salvage)
	case packed:
		return fmt.Sprintf("unpack the whole archive (tar -xf %s), and %s", text.Quote(src.Name), salvage)
	}
	return salvage
}

// WithWAL improves the error from a restore that has refused a db file for lacking the checksum that etcd appends to
// snapshots. If a WAL is next to the db file, the new hint suggests salvaging the data directory.
func WithWAL(ctx context.Context, src *source.Source, err error) error {
	if !errors.Is(err, dbfile.ErrNoDigest) {
		return err
	}
	if used := refuseInUse(src); used != nil {
		return used
	}
	if hint := salvageHint(ctx, src); hint != "" {
		return fail.ReplaceHint(err, "%s", hint)
	}
	return err
}
