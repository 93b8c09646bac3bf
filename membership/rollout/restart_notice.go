package rollout

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership/provision"
)

// beginning returns when the restart began. That is now, unless this command continues an interrupted restart.
func (r *Restarts) beginning() time.Time {
	for _, h := range r.hosts {
		for _, w := range h.Unfinished {
			if w.Code == finding.RestartUnfinished && w.Continue == r.Resumption.Advice().Text {
				return w.Since
			}
		}
	}
	return r.Now()
}

// bystander returns the local host if it has no task, and otherwise nil.
func (r *Restarts) bystander() *machine {
	if slices.ContainsFunc(r.tasks, func(t *hostTask) bool { return t.host == r.local }) {
		return nil
	}
	return r.local
}

// withCommand returns c with the fields from which a host derives the commands that continue and revert the restart.
func (r *Restarts) withCommand(c provision.Change) provision.Change {
	c.Resumption = r.Resumption
	for name := range r.Settings {
		differs := func(t *hostTask) bool { return t.host.setting(name) != r.tasks[0].host.setting(name) }
		c.IsUneven = c.IsUneven || slices.ContainsFunc(r.tasks, differs)
	}
	return c
}

// postNotices records the restart on all of its hosts, and on the local host. If the command is then killed, each of them
// reports the same unfinished restart, and knows which member it has stopped. A failure on one host does not affect the others.
func (r *Restarts) postNotices(ctx context.Context) (err error) {
	notice := provision.Notice{Since: r.since}
	if t := r.stopping; t != nil && t.member.ID != 0 {
		notice.Stops = t.member.Label()
	}

	for _, t := range r.tasks {
		own := notice
		own.Change = r.withCommand(t.change)
		own.IsDue = t.isDue()

		var postErr error
		t.posted, postErr = provision.PostNotice.On(ctx, t.host, own)
		err = errors.Join(err, postErr)
	}

	h := r.bystander()
	if h == nil {
		return err
	}

	// The local host does not know the old values. It takes over the reverting command of another host, unless each host
	// has a command of its own.
	notice.Change = r.withCommand(provision.Change{Member: h.Etcd.Owner})
	if !notice.Change.IsUneven && r.Binary == nil {
		notice.Ways = r.tasks[0].posted.Ways
	}

	// The restart does not depend on this notice, and the local host may be a container with a read-only file system.
	_, _ = provision.PostNotice.On(ctx, h, notice)
	return err
}

// noteStopping tells the hosts which task comes next, or with nil, that no member is out of service. Errors are ignored: at
// worst, a host mistakes the stopped member for a failure.
func (r *Restarts) noteStopping(ctx context.Context, t *hostTask) {
	if r.stopping != t {
		r.stopping = t
		_ = r.postNotices(ctx)
	}
}

// settleNotices corrects the notices after a failure. If the restart has left no change on any host, nothing is unfinished,
// and the notices are removed. Errors are ignored, because the caller reports the failure itself.
func (r *Restarts) settleNotices(ctx context.Context) {
	if r.since.IsZero() || ctx.Err() != nil {
		return
	}

	// Post the notices again to learn the state of the hosts. A host that does not answer may have been changed if it had its turn.
	isUnknown := r.postNotices(ctx) != nil && r.stopping != nil
	isChanged := slices.ContainsFunc(r.tasks, func(t *hostTask) bool { return t.posted.IsChanged })

	switch {
	case isUnknown:
	case !isChanged:
		r.removeNotices(ctx)
	case r.stopping != nil && !r.stopping.posted.IsOpen:
		r.noteStopping(ctx, nil)
	}
}

// removeNotices deletes the notices that [Restarts.postNotices] has stored. A host that fails keeps its warning.
func (r *Restarts) removeNotices(ctx context.Context) {
	for _, t := range r.tasks {
		_, _ = provision.RemoveNotice.On(ctx, t.host, provision.None{})
	}
	if h := r.bystander(); h != nil {
		_, _ = provision.RemoveNotice.On(ctx, h, provision.None{})
	}
}
