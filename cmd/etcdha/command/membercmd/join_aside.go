package membercmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
)

// handleFailedStart handles an etcd that does not start although its data is intact. The member is replaced only with
// --set-aside. It is never replaced if the host caused the failure, because a new member would not start either.
func (j *joiner) handleFailedStart(ctx context.Context, owner datadir.Owner, err error) error {
	if j.setAside && !errors.Is(err, host.ErrObstacle) {
		console.Printf(j.Stderr, "%s\n", text.Error(err))
		return j.putAside(ctx, owner, "prevent etcd from starting")
	}

	return fail.WithHint(fail.As(fail.ErrUnsafe, err),
		`the member was not replaced, because no damage was found in its data
fix what keeps etcd from starting, and repeat the command; to see more of etcd's log, run on the member's host: %s
if the log reports damaged data, replace the data on that host: %s`, advice.Command("etcdha host log etcd"), j.withSetAside())
}

// withSetAside returns the user's command line with --set-aside added.
func (j *joiner) withSetAside() advice.Command {
	command := strings.Join(append([]string{j.Name}, j.Args...), " ")
	return advice.Command(command + j.Repeat("peer-urls", "data-dir", "wal-dir") + " --set-aside" + option.RepeatConnection(j.Call))
}

// handleUnusableData handles data that the cluster cannot use. If the host has left the cluster, the hint suggests
// cleaning up the host, which users need more often than rejoining.
func (j *joiner) handleUnusableData(ctx context.Context, seen host.Seen, why string) error {
	err := j.putAside(ctx, seen.Owner, why)
	if left := host.FindDeparture(j.service.Setup, seen.Cluster); len(left) > 0 && !j.setAside {
		return fail.ReplaceHint(err, "this host has left the cluster; %s\nonly if it has to be a member again: %s", left[0].Remedy,
			j.withSetAside())
	}
	return err
}

// putAside stops etcd and renames its unusable data. Without --set-aside, it returns an error that suggests the flag.
func (j *joiner) putAside(ctx context.Context, owner datadir.Owner, why string) error {
	dir := j.service.DataDir
	if j.unmanageable != nil {
		return fmt.Errorf("the data in %s %s, and %w", dir, why, j.unmanageable)
	}
	if !j.setAside {
		return fail.WithHint(fail.Unsafef("the data in %s %s", dir, why),
			"to move the data aside and fetch a new copy from the cluster: %s", j.withSetAside())
	}
	if j.step.dryRun {
		console.Printf(j.Stderr, "this command would set aside the data in %s, which %s\n", dir, why)
		return nil
	}

	if err := j.service.Stop(ctx); err != nil {
		return err
	}

	suffix := fmt.Sprintf("%x.%d", owner.Member, cmdline.Now().Unix())
	if err := membership.MoveAside(dir, suffix); err != nil {
		return err
	}
	if j.service.WALDir != "" {
		if err := membership.MoveWALAside(j.service.WALDir, suffix); err != nil {
			return err
		}
	}

	console.Printf(j.Stderr, "renamed %s/member to %[1]s/member.%s, because its data %s\n", dir, suffix, why)
	console.Printf(j.Stderr, "If a kube-apiserver has used the old data, restart it once the member is a voter.\n")
	return nil
}
