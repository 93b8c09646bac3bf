package membershiptest

import (
	"context"
	"slices"

	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Updates implements [membership.UpdateRecorder].
func (o *Operator) Updates(ctx context.Context, endpoint string) ([]membership.UpdateRecord, error) {
	_, unlock, err := o.enter(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	defer unlock()
	return slices.Clone(o.cluster.updates), nil
}

// RecordUpdate implements [membership.UpdateRecorder].
func (o *Operator) RecordUpdate(ctx context.Context, endpoint string, record membership.UpdateRecord) error {
	return o.replaceUpdate(ctx, endpoint, record.Member, record)
}

// ForgetUpdate implements [membership.UpdateRecorder].
func (o *Operator) ForgetUpdate(ctx context.Context, endpoint string, member quorum.ID) error {
	return o.replaceUpdate(ctx, endpoint, member)
}

func (o *Operator) replaceUpdate(ctx context.Context, endpoint string, member quorum.ID, with ...membership.UpdateRecord) error {
	c := o.cluster
	n, unlock, err := o.enter(ctx, endpoint)
	if err != nil {
		return err
	}
	defer unlock()
	if !c.reachesLeader(n) {
		return noAnswer(endpoint)
	}

	c.updates = append(slices.DeleteFunc(c.updates, func(u membership.UpdateRecord) bool { return u.Member == member }), with...)
	return nil
}
