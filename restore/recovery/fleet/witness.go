package fleet

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdha/etcdha/restore/recovery"
)

// witnessLimit is the timeout for askWitnesses. It allows for the longest gap between change log segments, and for slow stores.
const witnessLimit = 3 * time.Minute

// askWitnesses has each host check whether the cluster is still serving elsewhere, and stores the result in f.witnesses.
func (f *Fleet) askWitnesses(ctx context.Context, v *recovery.View) {
	found := make([]recovery.Witnesses, len(f.hosts))
	errs := parallel(f.hosts, func(c *hostConn) error {
		defer f.announce(c.report.Name, "check that the cluster does not serve elsewhere, for at most "+witnessLimit.String())()

		r := etcdha(witnessLimit, "recover", "look", "--witnesses")
		if c.report.Backup != nil {
			r = f.withStores(r, c, f.storesOf(&c.report)...)
		}
		return c.decode(ctx, r, &found[slices.Index(f.hosts, c)])
	})
	if err := errors.Join(errs...); err != nil && ctx.Err() == nil {
		f.Log.Warn("cannot check whether the cluster serves elsewhere", "error", err)
	}

	all := new(recovery.Witnesses)
	for _, w := range found {
		all.Stored = max(all.Stored, w.Stored)
		all.Served = max(all.Served, w.Served)
		all.Grows = all.Grows || w.Grows
	}
	f.witnesses = all

	// The stores may now have a higher revision than when the backup was chosen, although the cluster is no longer writing.
	// One last segment of the change log has then arrived late. Have the hosts read the stores again, to include that
	// segment.
	if v.Backup != nil && all.Stored > v.Backup.Log.Revision && !all.Grows {
		f.forgetBackup()
	}
}
