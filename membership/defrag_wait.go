package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

const (
	// slowDefrag is the speed of a defragmentation on a slow disk, in bytes per second.
	slowDefrag = 10 << 20

	// defragLimitFactor sets the timeout of a defragmentation, as a multiple of its expected duration.
	defragLimitFactor = 20

	hungDefragHint = "etcd defragments only when no snapshot is being read from the member: end any etcdctl snapshot save that hangs, " +
		"or restart the member"
)

// rewrite announces how long m is expected to be out of service, and then defragments m. It warns if the
// defragmentation takes longer.
func (d *defrag) rewrite(ctx context.Context, m *Member) error {
	expected := transientTimeout + time.Duration(m.Status.DBSizeInUse/slowDefrag)*time.Second
	d.announce(ctx, intent{Stops: m.ID, Until: d.Now().Add(expected)})

	limit := defragLimitFactor * expected
	errHung := fmt.Errorf("it has not finished after %s, and serves no requests until it does", limit)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, errHung)
	defer cancel()

	var watch fail.Group
	watch.Go(func() {
		select {
		case <-ctx.Done():
		case <-time.After(expected):
			d.warn(fmt.Sprintf("waiting: %s has not finished after %s; %s", m.Label(), expected, hungDefragHint))
		}
	})

	err := d.Client.Defragment(ctx, m.Endpoint)
	cancel()
	watch.Wait()

	if err != nil && errors.Is(context.Cause(ctx), errHung) {
		return fail.WithHint(errHung, hungDefragHint)
	}
	return err
}
