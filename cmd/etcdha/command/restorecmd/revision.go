package restorecmd

import (
	"errors"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore"
)

// completeRevision sets the options that decide the revision and the ids of the restored cluster.
func (o *restoreOptions) completeRevision(c *cmdline.Call) {
	m := &o.member
	m.Now = cmdline.Now
	m.KeepRevision = c.IsSet("bump-revision") && m.BumpRevision == 0

	// etcdutl needs --mark-compacted, so the flag is accepted. The restore refuses it if it contradicts --bump-revision.
	if !c.IsSet("mark-compacted") || !c.IsSet("bump-revision") {
		m.MarkCompacted = m.BumpRevision > 0
	}

	if !o.isForAnotherEtcd() {
		m.HostDataDir = o.hostDataDir()
	}
}

// withRepeatLine gives a [restore.RepeatError] the line that repeats neither revisions nor ids.
func withRepeatLine(c *cmdline.Call, err error) error {
	repeat, ok := errors.AsType[*restore.RepeatError](err)
	if !ok {
		return err
	}

	line := advice.Commandf("%s --bump-revision %d", option.RetypeWithout(c, "bump-revision"), repeat.Bump)
	if repeat.Bump == 0 {
		line = advice.Commandf("%s --restore-id %s", option.RetypeWithout(c, "restore-id"), option.AsideSuffix())
	}
	return fail.WithHint(err, "run this line instead, and then the lines that it prints on all other hosts:\n  %s\n"+
		"on a host that you have restored already, add --set-aside", line)
}
