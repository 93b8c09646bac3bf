package rollout

import (
	"cmp"
	"context"
	"fmt"
)

// This file words the plan that the user approves before a rolling restart.

// describe adds a line for each remaining task to the plan, and the warnings that go with it.
func (r *Restarts) describe(_ context.Context, w *Work) error {
	due := r.due()
	for i, t := range due {
		what := r.describeTask(t, w)
		if i == len(due)-1 && r.raisesCluster() {
			what += ": POINT OF NO RETURN"
			w.NeedsBackup = !r.mustRepair()
			w.warn("after the last restart, the cluster raises its version, and the old etcd no longer starts")
		}

		w.add(t.host, "%s", what)
		if t.host.IsStacked && t.member.ID != 0 {
			w.warn("each kube-apiserver uses only the etcd of its node, and restarts with it")
		}
	}
	return nil
}

// describeTask returns what a task does on its host. For a change of settings, it adds the host's warning about them to w.
func (r *Restarts) describeTask(t *hostTask, w *Work) string {
	switch {
	case t.resumes() && len(t.Files) == 0:
		return "finish the interrupted restart, or undo it"
	case r.Renews:
		return t.describeRenewal()
	case r.upgrades():
		return fmt.Sprintf("put etcd %s into %s, and restart it", r.version, cmp.Or(t.host.Etcd.Program, t.host.Etcd.File))
	case len(t.Files) > 0:
		w.advise(t.host.Etcd.ConfigureAdvice())
		return t.describeSettings() + ", and restart etcd"
	}
	return "restart etcd"
}
