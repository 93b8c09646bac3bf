package option

import (
	"context"
	"errors"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/advice"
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
	if hint := salvageHint(ctx, src); !hint.IsZero() {
		c.Log.Warn("the db may be missing the newest writes", "hint", hint)
	}
	return nil
}

const saveToFile advice.Command = "etcdha snapshot save FILE"

// refuseInUse refuses the db of a running etcd, which changes while it is read.
func refuseInUse(src *source.Source) error {
	if src.Backup != nil || !datadir.InUse(src.Name) {
		return nil
	}
	return fail.WithHint(fail.Unsafef("%s is in use by a running etcd, so it may change while it is being read", src.Name),
		"take a snapshot instead: %s", saveToFile)
}

// salvageHint explains how to combine a db with the WAL next to it. It returns an empty hint if there is no WAL.
func salvageHint(ctx context.Context, src *source.Source) advice.Hint {
	dir, packed := src.MemberDir(ctx)
	salvage := advice.Hintf("make a snapshot that includes the newest writes from the WAL: %s", salvageToFile(dir))

	switch {
	case dir == "":
		return advice.Hint{}
	case src.IsObject():
		return advice.Hintf("%s\nunpack the whole archive (%s), and %s", source.CopyHint(src.Name), advice.Command("tar -xf FILE"), salvage)
	case packed:
		return advice.Hintf("unpack the whole archive (%s), and %s", advice.Command("tar -xf "+text.Quote(src.Name)), salvage)
	}
	return salvage
}

// salvageToFile returns the command that makes a snapshot from a data directory.
func salvageToFile(dir string) advice.Command {
	return advice.Commandf("etcdha restore salvage %s --out FILE", text.Quote(dir))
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
	if hint := salvageHint(ctx, src); !hint.IsZero() {
		return fail.ReplaceHint(err, "%s", hint)
	}
	return err
}
