package etcdflags

import (
	"cmp"
	"net"
	"net/url"
	"regexp"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
)

// updateReferences updates the other places where a kubeadm manifest contains the value of a changed setting: the
// annotation with the client URLs, and the probes. An outdated probe would make kubelet kill etcd. That would happen
// minutes later, when the change already seems to have worked.
func (s *Setup) updateReferences(before *Setup, name string) (*Setup, error) {
	replace := func(keys, old, new string) {
		field := regexp.MustCompile(`(\b(?:` + keys + `)["']?:[ \t]*["']?)` + regexp.QuoteMeta(old) + `(["',}\s]|$)`)
		s = s.withText(s.Path, field.ReplaceAllString(s.texts[s.Path], "${1}"+new+"${2}"))
	}

	if name == "advertise-client-urls" {
		replace(`etcd\.`+name, before.Value(name), s.Value(name))
	}

	for i, probe := range before.probes {
		listeners := Values(s.Flags, name)
		was := slices.IndexFunc(Values(before.Flags, name), func(l string) bool { return serves(l, probe) })
		if !before.servesProbe(probe) || s.servesProbe(s.probes[i]) {
			continue
		}

		// The probe's old target URL is gone from the setting. Point the probe at the URL that has replaced it.
		if was >= 0 && len(listeners) > 0 {
			to, _ := url.Parse(listeners[min(was, len(listeners)-1)])
			to = cmp.Or(to, &probe)
			replace("port|containerPort|hostPort", probe.Port(), to.Port())
			if !s.servesProbe(s.probes[i]) {
				replace("host", probe.Hostname(), to.Hostname())
			}
		}

		// Refuse the change if the probe still reaches no listener. This includes a listener that was switched to TLS,
		// because kubelet has no client certificate for its probes.
		if !s.servesProbe(s.probes[i]) {
			return nil, fail.WithHint(fail.Unsafef("%s: kubelet probes etcd at %s, which would no longer answer", s.Path, &probe),
				"keep that URL in --%s", name)
		}
	}

	return s, nil
}

func (s *Setup) servesProbe(probe url.URL) bool {
	listeners := slices.Concat(Values(s.Flags, "listen-metrics-urls"), Values(s.Flags, "listen-client-urls"))
	return slices.ContainsFunc(listeners, func(listener string) bool { return serves(listener, probe) })
}

// serves reports whether a probe reaches a listener. If the probe has no host, kubelet uses the node's address.
func serves(listener string, probe url.URL) bool {
	l, err := url.Parse(listener)
	if err != nil || l.Scheme != probe.Scheme || l.Port() != probe.Port() {
		return false
	}

	own := l.Hostname()
	wanted := probe.Hostname()
	isNodeAddress := wanted == "" && !ipaddress.IsLoopback(own)
	isAlias := slices.Contains(loopbackNames, own) && slices.Contains(loopbackNames, wanted)
	isImplied := isNodeAddress || isAlias
	return own == wanted || net.ParseIP(own).IsUnspecified() || isImplied
}

var loopbackNames = []string{"127.0.0.1", "localhost"}
