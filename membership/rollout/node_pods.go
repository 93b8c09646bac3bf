package rollout

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/provision"
)

// This file is about the static pods that kubeadm has not written. One of them, such as kube-vip, may hold the address of the API.

// reportOmittedPods names the static pods of the model's host that a new node will lack.
func (r *Rollout) reportOmittedPods(h *machine, w *Work) {
	for _, pod := range r.model.host.OtherPods {
		if !h.hasPod(pod) {
			w.warn(fmt.Sprintf("not copied from %s: the static pod %s. If %s needs it, copy %s afterwards", r.model.host, pod.Name, h, pod.Path))
		}
	}
}

func (h *machine) hasPod(pod provision.OtherPod) bool {
	return slices.ContainsFunc(h.OtherPods, func(own provision.OtherPod) bool { return own.Name == pod.Name })
}

// checkEndpointPods refuses to remove the last node with a static pod that names one of the API's addresses.
func (r *Rollout) checkEndpointPods(ctx context.Context, d *departure, addresses []string) error {
	if d.host == nil || len(d.host.OtherPods) == 0 {
		return nil
	}

	pods, err := provision.FindPodsNaming.On(ctx, d.host, addresses)
	if err != nil {
		return err
	}

	for _, pod := range pods {
		if slices.ContainsFunc(r.remainingNodes(), func(h *machine) bool { return h.hasPod(pod) }) {
			continue
		}
		return fail.WithHint(
			fail.Unsafef("the static pod %s on %s names the controlPlaneEndpoint, and no remaining node has that pod", pod.Name, d.host),
			"copy %s to a node that stays, adapt it to that host, and repeat the command. To get such a node: %s\n"+
				"if the API does not depend on that pod, delete its manifest", pod.Path, advice.Nodes.Add(advice.NewHost))
	}
	return nil
}
