package recovercmd

import (
	"context"
	"io"
	"math"
	"os"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/recovery/fleet"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// checkFile refuses flags that need a store, and lets the file take the place of the stores.
func (o *recoverOptions) checkFile(c *cmdline.Call) error {
	for _, flag := range []string{"store", "at", "rev"} {
		if c.IsTyped(flag) {
			return fail.Usagef("--%s cannot be used with a snapshot file", flag)
		}
	}
	if _, err := os.Stat(c.Args[0]); err != nil {
		return fail.WithHint(fail.As(fail.ErrUsage, err), "name a snapshot file on this host; for a backup in a store, use --at ID")
	}
	if o.hasStore() {
		c.Log.Warn("the configured stores are not read, and may have newer data", "hint", "to see their plan: etcdha recover --dry-run")
	}
	o.store.URLs = cli.StringSlice{}
	c.Name += " " + text.Quote(c.Args[0]) // for the lines that repeat this command
	return nil
}

// openFile verifies the snapshot file on this host. The caller closes it.
func (o *recoverOptions) openFile(ctx context.Context, c *cmdline.Call) (*fleet.File, io.Closer, error) {
	src, err := (&option.Source{Store: o.store}).Open(ctx, c, c.Args[0])
	if err == nil {
		err = option.CheckBareDB(ctx, c, src)
	}
	if err != nil {
		return nil, nil, err
	}
	defer c.Waiting(func() string { return "verify " + src.Name })()
	in, err := src.Verify(ctx, o.spoolDir)
	if err != nil {
		return nil, nil, err
	}
	isBare := in.Readable() == nil && !in.DB.HasDigest()
	in.Checks = slices.DeleteFunc(in.Checks, func(c snapshot.Check) bool { return isBare && c.Name == snapshot.RungDigest })
	content, err := contentOf(ctx, src, in)
	if err == nil && isBare && !o.skipHashCheck {
		err = option.WithWAL(ctx, src, fail.WithHint(fail.Verificationf("%s has %w", src.Name, dbfile.ErrNoDigest),
			"if it was copied from a data directory, add --skip-hash-check"))
	}
	if err != nil {
		_ = in.Close() // the first error is the cause
		return nil, nil, err
	}
	var until time.Time
	if timeline, err := objects.ReadTimeline(ctx, in.DB, nil); err == nil { // only Kubernetes has leases
		until, _ = timeline.Time(math.MaxInt64)
	}
	b := recovery.FileBackup(src.Name, content, until)
	b.LacksDigest = isBare
	return &fleet.File{Backup: b, Plain: io.NewSectionReader(in.Plain, 0, in.Size)}, in, nil
}
