package observe

import (
	"context"
	"errors"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/source"
)

// chooseMoment selects the state to restore for [recovery.Rollback.At]. It searches all lineages.
func chooseMoment(ctx context.Context, stores *source.Stores, at string) (*source.Choice, error) {
	when, isTime := timeOf(at)
	if !isTime {
		return stores.Choose(ctx, source.Query{Ref: at})
	}

	choice, err := stores.Choose(ctx, source.Query{Ref: source.Now, Time: when})
	isInHole := err == nil && choice.Moment == nil && when.Before(choice.Backup.Period().Since)
	if !isInHole && !errors.Is(err, source.ErrNoMoment) {
		return choice, err
	}

	hint := advice.Hintf("to list all restorable moments: %s", advice.Command("etcdha snapshot list --history"))
	if before, err := stores.Choose(ctx, source.Query{Ref: "@" + at, Unattended: true, AnyLineage: true}); err == nil {
		hint = advice.Hintf("to restore the last backup before that time, use: --at %s\nthe change log may have a later moment; %s",
			before.Backup.ID, hint)
	}
	return nil, fail.WithHint(fail.Usagef("neither the change log nor a backup covers that moment"), "%s", hint)
}

func timeOf(at string) (_ time.Time, ok bool) {
	when, err := time.Parse(time.RFC3339, at)
	return when, err == nil
}

// endAt adjusts b to end at the moment of a rollback, ignoring later backups and changes.
func endAt(b *recovery.Backup, choice *source.Choice, at string) {
	b.Log = recovery.Log{Revision: choice.Revision}
	b.Suspicious = nil

	switch when, isTime := timeOf(at); {
	case !isTime:
	case choice.Moment == nil:
		b.Cut = when

		// This host has found the requested time only in a backup. Report revision 0, so that the recovery prefers a host
		// that has found it in the change log, which is more exact.
		b.Log.Revision = 0
	case choice.Moment.Uncaptured.IsZero():
		b.Log.Until = when
	default:
		b.Passed = append(b.Passed, "the last writes before "+at+", because change capture was not running and their times are unknown")
	}
}
