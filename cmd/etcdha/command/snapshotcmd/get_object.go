package snapshotcmd

import (
	"context"
	"path/filepath"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/text"
)

// getObject downloads an object that another backup tool has stored, and writes it to a file. It does not unpack the
// object, so it also works for formats that only another program can read.
func getObject(ctx context.Context, c *cmdline.Call, o *getOptions, arg, file string) error {
	if err := checkOutput(file); err != nil {
		return err
	}

	object, err := o.source.Store.OpenObject(ctx, c, arg)
	if err != nil {
		return err
	}
	defer object.Close()

	dir := filepath.Dir(file)
	if err := diskspace.Check(ctx, dir, object.Size, outputHint); err != nil {
		return err
	}
	if c.Would("copy %s to %s", object.Name, file) {
		return nil
	}

	f, err := atomicfile.Create(file)
	if err != nil {
		return err
	}
	defer f.Abort()

	if err := object.Download(ctx, c, diskspace.NewMeter(ctx, dir, outputHint).Writer(f)); err != nil {
		return err
	}
	if err := f.Commit(); err != nil {
		return err
	}

	console.Printf(c.Stdout, "%s copied to %s as it is, neither unpacked nor verified\n", object.Name, file)
	console.PrintNext(c.Stdout, advice.Commandf("etcdha snapshot verify %s%s", text.Quote(file), c.Repeat("identity")))
	return nil
}
