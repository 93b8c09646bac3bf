//go:build linux

package controlplane

import (
	"time"

	"sigs.k8s.io/yaml"
)

// pod has the fields of a manifest that the tests use. All pods have the network of the host.
type pod struct{ Spec podSpec }

type podSpec struct {
	TerminationGracePeriodSeconds *int
	Containers                    []container
}

type container struct {
	Name          string
	Command, Args []string
}

// parsePod reads a manifest, YAML or JSON. An empty one is a pod without containers.
func parsePod(manifest string) (*pod, error) {
	p := new(pod)
	return p, yaml.Unmarshal([]byte(manifest), p)
}

// grace returns the grace period of the containers.
func (p *pod) grace() time.Duration {
	if s := p.Spec.TerminationGracePeriodSeconds; s != nil {
		return time.Duration(*s) * time.Second
	}
	return 30 * time.Second // kubelet's default
}
