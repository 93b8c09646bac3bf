package snapshotcmd

import (
	"cmp"
	"context"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot"
)

// saveResult is the JSON output of snapshot save.
type saveResult struct {
	option.Outcome
	ID         string          `json:"id,omitempty"`
	Stores     []string        `json:"stores"` // the stores that received the backup
	File       string          `json:"file,omitempty"`
	OldFile    string          `json:"oldFile,omitempty"` // where the earlier content of File was kept
	Revision   int64           `json:"revision,omitempty"`
	TotalKeys  *int64          `json:"totalKeys,omitempty"`
	Size       int64           `json:"size,omitempty"` // bytes before compression
	Suspicious string          `json:"suspicious,omitempty"`
	Checks     snapshot.Checks `json:"checks,omitempty"`
}

// formatFlag returns the --write-out flag of "snapshot save", which is also spelled -w and -o.
//
// An unknown format given with -w causes only a warning, because released versions of etcdha accept it. Those versions have no
// -o, so an unknown format given with -o is an error.
func (o *saveOptions) formatFlag() cli.Flag {
	flag := o.format.ResultFlag()
	check := flag.Action
	flag.Action = func(c *cli.Context, form string) error {
		err := check(c, form)
		if err == nil {
			return nil
		}

		hint := advice.Hintf("use -w json or -w yaml; to write a file: %s", advice.Command("etcdha snapshot save "+text.Quote(form)))
		if len(cmdline.Given(c, "o"))+len(cmdline.Given(c, "output")) > 0 {
			return fail.WithHint(fail.Usagef("unknown output format %q", form), "%s", hint)
		}
		cmdline.NewLog(c).Warn("ignoring an unknown output format", "form", form, "hint", hint)
		return nil
	}
	return flag
}

func saveWithResult(ctx context.Context, c *cmdline.Call, o *saveOptions) error {
	if slices.Contains(c.Args, "-") && !o.format.ForPeople() { // only a warning, because released versions accept this combination
		c.Log.Warn("--write-out has no effect, because the snapshot goes to stdout")
		o.format = option.Simple
	}

	o.result.Stores = []string{}
	return o.format.PrintResult(c, &o.result, func() error { return save(ctx, c, o) })
}

func (r *saveResult) add(saved *snapshot.Saved, file string) {
	r.Revision = saved.Report.CurrentRevision()
	r.TotalKeys = &saved.Report.TotalKeys
	r.Size = saved.Size
	r.Checks = saved.Checks
	if saved.File {
		r.File = file
	}
	if saved.OldFile != nil {
		r.OldFile = saved.OldFile.Path
	}

	for _, stored := range saved.Stores {
		if stored.Err != nil {
			continue
		}
		r.ID = stored.Backup.ID
		r.Suspicious = cmp.Or(r.Suspicious, stored.Backup.Suspicious)
		r.Stores = append(r.Stores, stored.Catalog.Store.String())
		r.Checks = append(snapshot.Checks{stored.Check}, r.Checks...)
	}
}

// copyResult is the JSON output of snapshot copy.
type copyResult struct {
	option.Outcome
	To      string         `json:"to,omitempty"`
	Backups []copiedBackup `json:"backups"`
}

type copiedBackup struct {
	option.Outcome
	ID     string `json:"id"`
	Copied bool   `json:"copied"` // false if the store had it already
}

func copyWithResult(ctx context.Context, c *cmdline.Call, o *copyOptions) error {
	o.result.Backups = []copiedBackup{}
	return o.format.PrintResult(c, &o.result, func() error { return copyToStore(ctx, c, o) })
}

func (r *copyResult) add(c *cmdline.Call, id string, copied snapshot.Copied, err error) {
	outcome := option.NewOutcome(c, cmp.Or(err, copied.Damaged))
	r.Backups = append(r.Backups, copiedBackup{Outcome: outcome, ID: id, Copied: copied.Data && err == nil})
}
