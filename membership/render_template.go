package membership

import (
	"cmp"
	"maps"
	"net"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/quorum"
)

// ownFlag matches the flags that are particular to a member, or to the first start of a cluster.
var ownFlag = regexp.MustCompile(`^(name|data-dir|wal-dir|config-file|initial-(cluster.*|advertise-peer-urls)|advertise-client-urls|` +
	`listen-(peer|client)-urls|force-new-cluster.*|discovery.*)$`)

const logOutputs = "log-outputs"

// otherFlags returns the flags of a model that n lacks so far. It omits host-specific flags.
func (n *StartedMember) otherFlags(model *Member) (flags []flag) {
	has, known := n.flags(), model.Status.Flags
	if model.Status.CommandLine != nil { // etcd ignores an unknown variable, but exits on an unknown flag
		known = model.Status.CommandLine
	}
	for name, value := range etcdflags.Each(known) {
		_, isSet := etcdflags.Value(has, name)
		isShared := slices.ContainsFunc(etcdflags.Shared, func(f etcdflags.Flag) bool { return f.Name == name })
		isListener := strings.HasPrefix(name, "listen-")
		switch {
		case isSet, isShared, ownFlag.MatchString(name), isListener && shareHost(model.PeerURLs, n.PeerURLs):
			continue
		case name == logOutputs && strings.Contains(value, "/"): // etcd does not start without the directory
			n.unseen = append(n.unseen, "--"+logOutputs)
			continue
		case isListener:
			value = n.ownListeners(value)
		case strings.HasSuffix(name, "-file"): // a file of TLS, which n does not use
			continue
		}
		flags = append(flags, flag{name, value})
	}
	return flags
}

// ownListeners replaces the addresses of another host in a list of URLs.
func (n StartedMember) ownListeners(list string) string {
	urls, own := strings.Split(list, ","), etcdclient.Hosts(listen(n.PeerURLs)...)
	for i, s := range urls {
		if u, err := url.Parse(s); err == nil && len(own) > 0 && net.ParseIP(u.Hostname()).IsGlobalUnicast() {
			u.Host = net.JoinHostPort(own[0], u.Port())
			urls[i] = u.String()
		}
	}
	return strings.Join(slices.Compact(urls), ",")
}

// model returns the member whose flags a new one gets: the leader, or else any voter that shows them. It may return nil.
func (o *Observation) model() *Member {
	shows := func(m *Member) bool { return m.Status != nil && len(m.Status.Flags) > 0 && !m.Learner }
	return cmp.Or(o.find(func(m *Member) bool { return shows(m) && m.ID == o.Leader }), o.find(shows))
}

// A Template has the settings of a member as root reads them on its host. From other hosts, only the command line can be seen.
type Template struct {
	Flags       []string // all settings, also those in its environment or its configuration file
	CommandLine []string
	Variables   []string // NAME=VALUE, without the variables that set flags
	IsUnit      bool     // then the new member gets its log files, whose directories the caller makes
	Directives  []string // NAME=VALUE, for the section Service of a unit

	// Hostname is the name of the member's host. If both are set, NewHostname replaces it in the paths of the new member.
	Hostname, NewHostname string
}

// NewMember returns a member that is not added yet, with the settings of the template. model is the member of the template, and must
// have answered. The result lists only itself in InitialCluster, so that it cannot start before it is given the others.
func (t Template) NewMember(o *Observation, model quorum.ID, name string, peerURLs []string) StartedMember {
	like, status, alone := *o.member(model), *o.member(model).Status, *o
	status.Flags, status.CommandLine, like.Status = t.Flags, nil, &status
	alone.Members, alone.Leader = []Member{like}, model
	n := startedMember(&alone, StartedMember{Name: name, PeerURLs: peerURLs, hostname: t.NewHostname, modelHostname: t.Hostname})
	n.InitialCluster = name + "=" + strings.Join(peerURLs, ","+name+"=")
	if dir, _ := etcdflags.Value(t.Flags, "data-dir"); path.IsAbs(dir) {
		n.DataDir = n.ownPath(dir, &like)
	}
	if dir, _ := etcdflags.Value(t.Flags, "wal-dir"); path.IsAbs(dir) {
		n.WALDir = n.ownPath(dir, &like)
	}
	if i := slices.Index(n.unseen, "--"+logOutputs); i >= 0 && t.IsUnit {
		files, _ := etcdflags.Value(t.Flags, logOutputs)
		n.unseen, n.others = slices.Delete(n.unseen, i, i+1), append(n.others, flag{logOutputs, files})
	}
	n.directives, n.variables = t.Directives, slices.Clone(t.Variables)
	t.moveToEnvironment(&n)
	return n
}

// moveToEnvironment keeps the settings off the command line that the model does not have there. etcd ignores an unknown variable or key,
// but exits on an unknown flag. Members are also compared by their command lines.
func (t Template) moveToEnvironment(n *StartedMember) {
	typed := maps.Collect(etcdflags.Each(t.CommandLine))
	if etcdflags.Complete(t.CommandLine) {
		for name, value := range etcdflags.Each(n.Flags) {
			n.others = append(n.others, flag{name, value})
		}
		n.Flags = nil
	}
	n.others = slices.DeleteFunc(n.others, func(f flag) bool {
		if _, isTyped := typed[f.name]; isTyped {
			return false
		}
		n.inEnvironment = append(n.inEnvironment, f)
		n.variables = append(n.variables, f.variable())
		return true
	})
}

// Settings returns all settings of the member as flags, including its environment variables.
func (n StartedMember) Settings() []string { return slices.Concat(n.flags(), written(n.inEnvironment)) }
