//go:build linux

package controlplane

import (
	"strings"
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
	Name            string
	Command, Args   []string
	Env             []struct{ Name, Value string }
	SecurityContext struct{ Capabilities struct{ Drop []string } }
	Lifecycle       struct {
		PreStop struct{ Sleep struct{ Seconds int } }
	}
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

func (c container) preStop() time.Duration {
	return time.Duration(c.Lifecycle.PreStop.Sleep.Seconds) * time.Second
}

// expand replaces $(NAME) as kubelet does: $$ is a dollar sign, and an unknown name stays.
func expand(word string, env map[string]string) string {
	var out strings.Builder
	for i := 0; i < len(word); i++ {
		if word[i] != '$' || i+1 == len(word) {
			out.WriteByte(word[i])
			continue
		}
		if word[i+1] == '$' {
			out.WriteByte('$')
			i++
			continue
		}
		end := strings.IndexByte(word[i:], ')')
		value, ok := "", false
		if word[i+1] == '(' && end > 0 {
			value, ok = env[word[i+2:i+end]]
		}
		if !ok {
			out.WriteByte('$')
			continue
		}
		out.WriteString(value)
		i += end
	}
	return out.String()
}
