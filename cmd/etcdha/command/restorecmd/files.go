package restorecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/clusterkeys"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/restore/hostfiles"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// restoreFilesOptions are the flags of restore files.
type restoreFilesOptions struct {
	apply  bool
	print  string
	source option.Source
}

func restoreFilesCommand() *cli.Command {
	o := &restoreFilesOptions{source: option.Source{Restores: true}}
	return &cli.Command{
		Name:  "files",
		Usage: "restore the host files, such as CAs and keys, from a backup",
		UsageText: `etcdha restore files latest --store /var/backups/etcd --identity key.txt
etcdha restore files latest --store /var/backups/etcd --identity key.txt --apply`,
		ArgsUsage: "ID",
		Description: `An encrypted backup from a control-plane node includes these files. Without --apply, the
command only shows what it would do. It never replaces a file.`,
		Flags: append([]cli.Flag{
			&cli.BoolFlag{Name: "apply", Destination: &o.apply, Usage: "write the missing files"},
			&cli.StringFlag{
				Name: "print", Destination: &o.print, Action: cmdline.NotEmpty("print"),
				Usage: "print this `FILE` from the backup, such as a key that was rotated out",
			},
			cmdline.DryRunFlag(),
		}, o.source.Flags()...),
		Action: cmdline.UrgentAction(restoreFiles, o),
	}
}

func restoreFiles(ctx context.Context, c *cmdline.Call, o *restoreFilesOptions) error {
	if o.apply && o.print != "" {
		return fail.Usagef("--print writes no files: omit --apply")
	}
	o.apply = o.apply && !c.DryRun

	id, err := c.OneArg("ID")
	if err != nil {
		return err
	}
	src, err := o.source.OpenBackup(ctx, c, id)
	if err != nil {
		return err
	}

	b := src.Backup
	elsewhere := func() advice.Hint {
		if earlier := source.WithKeys(ctx, src.Catalog, b); earlier != nil {
			return advice.Hintf("unless the CAs were replaced since: %s", o.applyCommand(c, earlier.ID))
		}
		return advice.Prose("to include them, take an encrypted backup as root on a control-plane node")
	}
	if b.Files == nil {
		return fail.WithHint(fail.Usagef("backup %s includes no host files", b.ID), "%s", elsewhere())
	}

	var kept *snapshot.Files
	err = o.source.TryCopies(c, src, func(src *source.Source) (err error) {
		kept, err = src.Catalog.Files(ctx, src.Backup)
		return err
	})
	if err != nil {
		return err
	}
	files, err := kept.All()
	if err != nil {
		return err
	}
	if o.print != "" {
		return o.printFile(c, files, b.ID)
	}

	if !b.Files.AreComplete() {
		c.Log.Warn("some files could not be read when this backup was taken: check that all CAs and keys are listed, or try an older backup")
	}
	if lacks := clusterkeys.Set(kept.Keys()).Lacks(); lacks != "" && b.Values.HasKubernetes() {
		c.Log.Warn("the files of this backup lack "+lacks, "hint", elsewhere())
	}
	warnOfLackedCAKey(c, files)
	return o.placeAll(ctx, c, files, b.ID)
}

// warnOfLackedCAKey warns if the backup lacks the private key of etcd's CA. Without that key, an installer would create a new CA.
func warnOfLackedCAKey(c *cmdline.Call, files []snapshot.HostFile) {
	key := installer.LackedCAKey(func(name string) bool {
		return slices.ContainsFunc(files, func(f snapshot.HostFile) bool { return f.Name == name })
	})
	if key != "" {
		c.Log.Warn("the files of this backup lack "+key, "hint", "use your own copy, or a backup from a host that had this key")
	}
}

func (o *restoreFilesOptions) printFile(c *cmdline.Call, files []snapshot.HostFile, id string) error {
	for _, f := range files {
		if f.Name == o.print {
			_, err := c.Private(console.Verbatim(c.Stdout)).Write(f.Data)
			return err
		}
	}
	return fail.WithHint(fail.Usagef("backup %s does not contain the file %s", id, o.print),
		"omit --print to list the files in the backup")
}

// placeAll prints the state of each host file in a backup. With --apply, it also writes the missing files.
func (o *restoreFilesOptions) placeAll(ctx context.Context, c *cmdline.Call, files []snapshot.HostFile, id string) error {
	var differ []string
	missing := 0
	tab := console.NewColumns(c.Stdout)
	report := func(name string, state hostfiles.State) {
		switch state {
		case hostfiles.Differs:
			differ = append(differ, name)
		case hostfiles.Missing:
			missing++
		}
		console.PrintRow(tab, string(state), name)
	}

	err := hostfiles.Restore(ctx, files, hostfiles.Options{BackupID: id, Apply: o.apply, Log: c.Log, Report: report})
	if err != nil {
		return errors.Join(tab.Flush(), err)
	}
	_ = tab.Flush()

	if missing > 0 {
		console.PrintNext(c.Stdout, o.applyCommand(c, id))
	}
	if len(differ) > 0 && o.apply {
		return fail.WithHint(fmt.Errorf("this host has other certificates or keys than the backup: %s", strings.Join(differ, ", ")),
			"if they are not those of this cluster, move these files elsewhere, then run the command again")
	}
	return nil
}

// applyCommand returns the command that writes the missing files of a backup.
func (o *restoreFilesOptions) applyCommand(c *cmdline.Call, id string) advice.Command {
	return advice.Commandf("etcdha restore files %s --apply%s", id, o.source.Store.Repeat(c))
}
