package snapshotcmd

import (
	"context"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/daemon"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/probe"
)

// StorageCommand returns etcdha storage.
func StorageCommand() *cli.Command {
	return &cli.Command{
		Name:        "storage",
		Usage:       "check a backup store",
		Action:      cmdline.Group,
		Subcommands: []*cli.Command{storageCheckCommand()},
	}
}

// storageCheckOptions are the flags of storage check.
type storageCheckOptions struct {
	format option.Format
	store  option.Store
}

func storageCheckCommand() *cli.Command {
	o := &storageCheckOptions{store: option.Store{IsArgument: true}}
	return &cli.Command{
		Name:  "check",
		Usage: "test that a store supports every operation that backups need",
		UsageText: `etcdha storage check /var/backups/etcd
etcdha storage check s3://bucket/prefix --s3-region eu-central-1`,
		ArgsUsage: "[URL]",
		Description: `Writes objects below storage-check/ and deletes them again. Fails if the store lacks
something that you asked for, such as encryption or a lock.`,
		Flags:  append([]cli.Flag{o.format.Flag()}, o.store.Flags()...),
		Action: cmdline.Action(checkStorage, o),
	}
}

func checkStorage(ctx context.Context, c *cmdline.Call, o *storageCheckOptions) error {
	url, err := o.url(c)
	if err != nil {
		return err
	}
	store, err := o.store.Open(ctx, c, url, true)
	if err != nil {
		return err
	}

	if o.format.ForPeople() {
		console.Printf(c.Stdout, "%s\n", store)
	}
	var checks snapshot.Checks
	err = probe.Run(ctx, store, probe.Options{Now: cmdline.Now, Random: cmdline.Random, Found: func(f storage.Finding) {
		check := daemon.StoreCheck(f)
		checks = append(checks, check)
		if o.format.ForPeople() {
			console.PrintCheck(c.Stdout, check)
		}
	}})

	_, jsonErr := o.format.Print(c.Stdout, console.ChecksOutput{
		Snapshot: store.String(),
		Passed:   err == nil && checks.Err() == nil,
		Checks:   checks,
	})
	if jsonErr != nil {
		return jsonErr
	}
	if checks.Err() != nil {
		return fail.WithHint(fail.Verificationf("the store lacks a required feature"),
			"docs/storage.md lists the required store features, and docs/permissions.md lists the permissions")
	}
	if err != nil {
		return fmt.Errorf("check store: %w", err)
	}
	if o.format.ForPeople() {
		console.PrintNext(c.Stdout, advice.Commandf("etcdha snapshot save%s", o.store.RepeatForSave(c, url)))
	}
	return nil
}

// url returns the URL of the store to check: the command's argument, or else the store that the flags select.
func (o *storageCheckOptions) url(c *cmdline.Call) (string, error) {
	if len(c.Args) == 1 && !cmdline.IsBlank(c.Args[0]) && !o.store.IsTyped(c) {
		return c.Args[0], nil
	}
	if len(c.Args) == 0 && len(o.store.URLs.Value()) > 0 {
		return o.store.KeepOne(c)
	}
	err := fail.Usagef("storage check takes one store")
	return "", fail.WithHint(err, "%s", advice.Command("etcdha storage check s3://bucket/prefix"))
}
