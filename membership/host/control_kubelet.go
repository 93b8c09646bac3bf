package host

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/timer"
)

// kubeletStartTimeout is how long etcdha waits for a running kubelet to start a pod after the pod's manifest was put
// back. After this time, etcdha restarts kubelet. The timeout is generous, because restarting kubelet while it is
// starting a pod delays the pod by a minute.
const kubeletStartTimeout = 40 * time.Second

// kubeletStarts waits for the running kubelet to start pods that [Control.Stop] has stopped. It returns false if
// kubelet needs a restart.
func (c *Control) kubeletStarts(ctx context.Context, before map[*Program]state) bool {
	for _, s := range before {
		if !s.aside || s.active {
			return false
		}
	}
	if properties(ctx, "kubelet")["ActiveState"] != "active" {
		return false
	}

	began := c.Now()
	for p, was := range before {
		for s, unknown := was, error(nil); s.run == ""; s, unknown = p.manager.state(ctx) {
			c.Waiting(p.Name + " is not running yet")
			hasFailed := unknown != nil || s.exit != "" && s.exit != was.exit
			if hasFailed || c.Now().Sub(began) >= min(kubeletStartTimeout, c.Wait) || timer.Sleep(ctx, pollInterval) != nil {
				return false
			}
		}
	}
	return true
}

// restartKubelet restarts kubelet so that kubelet starts the programs.
//
// restartKubelet also stops an apiserver whose only etcd is down, because that apiserver would delay kubelet. After a
// restart, kubelet asks the apiserver for the node's status, and mounts no volumes until that request ends (see
// updateReconstructedFromNodeStatus in kubelet's source). An apiserver without etcd blocks each request for a minute.
// kubelet later starts the stopped apiserver again, together with etcd.
func (c *Control) restartKubelet(ctx context.Context, programs []*Program) error {
	var hanging []*Program
	for _, p := range managed(programs) {
		if p.client == nil {
			continue
		}

		own, _ := p.manager.state(ctx)
		client := p.client()
		if own.run != "" || client == nil {
			continue
		}
		if s, _ := client.manager.state(ctx); s.run != "" {
			hanging = append(hanging, client)
		}
	}

	if err := c.kubelet(ctx, "restart"); err != nil {
		return err
	}

	for _, p := range hanging {
		if err := p.manager.end(ctx, c, 0); err != nil {
			return fmt.Errorf("restart %s: %w", p.Name, err)
		}
		c.Did(p.Name + " is also restarting, because it lost its only etcd server")
	}
	return nil
}

// endKubelet kills kubelet if kubelet runs one of these programs, and reports whether it did. A running kubelet would
// interfere by stopping or restarting the containers that etcdha is about to kill. endKubelet acts only if kubelet's unit
// has Restart=always, so that kubelet comes back even if etcdha dies.
func endKubelet(ctx context.Context, programs []*Program) bool {
	isEnabledPod := func(p *Program) bool { pod, is := p.manager.(*staticPod); return is && HasContent(pod.inPlace) }
	if !slices.ContainsFunc(programs, isEnabledPod) {
		return false
	}
	if p := properties(ctx, "kubelet"); p["ActiveState"] != "active" || p["Restart"] != "always" {
		return false
	}

	// Ignore the error. The caller restarts kubelet later, and that restart reports any problem.
	_ = systemctl(ctx, "kill", "--kill-who=main", "kubelet")
	return true
}

// kubelet runs systemctl restart or try-restart on kubelet's unit, if the host has that unit.
func (c *Control) kubelet(ctx context.Context, verb string) error {
	if !isLoaded(ctx, "kubelet") || verb == "try-restart" && IsStopped(ctx, "kubelet") {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, c.Wait)
	defer cancel()

	if err := systemctl(ctx, verb, "kubelet"); err != nil {
		return err
	}
	c.Did("kubelet was restarted, so that it reads its manifests again")
	return nil
}
