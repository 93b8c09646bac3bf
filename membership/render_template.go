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

// otherFlags returns the flags to copy from model, an existing member. It omits host-specific flags, and flags that n already
// has.
func (n *StartedMember) otherFlags(model *Member) (flags []flag) {
	has := n.flags()
	known := model.Status.Flags
	if model.Status.CommandLine != nil {
		// Copy only the command line. The environment may hold unknown settings, which etcd ignores as variables but
		// rejects as flags.
		known = model.Status.CommandLine
	}

	for name, value := range etcdflags.Each(known) {
		_, isSet := etcdflags.Value(has, name)
		isShared := slices.ContainsFunc(etcdflags.Shared, func(f etcdflags.Flag) bool { return f.Name == name })
		isListener := strings.HasPrefix(name, "listen-")

		switch {
		case isSet, isShared, ownFlag.MatchString(name), isListener && shareHost(model.PeerURLs, n.PeerURLs):
			continue
		case name == logOutputs && strings.Contains(value, "/"):
			// Do not copy a log file path. Its directory may be missing on the new host, and etcd would then not start.
			n.unknownFlags = append(n.unknownFlags, "--"+logOutputs)
			continue
		case isListener:
			value = n.ownListeners(value)
		case strings.HasSuffix(name, "-file"): // a TLS file that the new member does not use
			continue
		}

		flags = append(flags, flag{name, value})
	}

	return flags
}

// ownListeners replaces another host's IP addresses with n's address in a comma-separated list of URLs.
func (n StartedMember) ownListeners(list string) string {
	urls := strings.Split(list, ",")
	own := etcdclient.Hosts(listenURLs(n.PeerURLs)...)
	for i, s := range urls {
		if u, err := url.Parse(s); err == nil && len(own) > 0 && net.ParseIP(u.Hostname()).IsGlobalUnicast() {
			u.Host = net.JoinHostPort(own[0], u.Port())
			urls[i] = u.String()
		}
	}
	return strings.Join(slices.Compact(urls), ",")
}

// model returns the member whose flags are copied to a new member. It prefers the leader, then any voter whose flags
// are known. It returns nil if no voter's flags are known.
func (o *Observation) model() *Member {
	hasKnownFlags := func(m *Member) bool { return m.Status != nil && len(m.Status.Flags) > 0 && !m.Learner }
	return cmp.Or(o.find(func(m *Member) bool { return hasKnownFlags(m) && m.ID == o.Leader }), o.find(hasKnownFlags))
}

// A Template holds the complete settings of an existing member, as a model for a new member. Only root on the existing
// member's host can read all these settings. Other hosts can see only the member's command line.
type Template struct {
	Flags       []string // all settings, including the environment and the configuration file
	CommandLine []string
	Variables   []string // environment variables as NAME=VALUE, except variables that set flags

	// IsUnit means that the member runs as a systemd unit. The new member then uses the same log file paths, and the
	// caller must create their directories.
	IsUnit bool

	Program    string   // the path of the etcd binary in a unit; "" for the usual one
	Directives []string // NAME=VALUE lines for the [Service] section of a unit

	// Hostname and NewHostname are the host names of the existing and the new member. If both are set, NewHostname
	// replaces Hostname in the new member's paths.
	Hostname, NewHostname string
}

// NewMember returns the settings for a member that has not been added yet, based on the template. The model argument is
// the id of the existing member that the template was read from. That member must have answered in o.
//
// The result's InitialCluster lists only the new member. The caller must add the other members before the new member can
// start.
func (t Template) NewMember(o *Observation, model quorum.ID, name string, peerURLs []string) StartedMember {
	// Build an observation that contains only the model, with the template's complete settings.
	like := *o.member(model)
	status := *like.Status
	status.Flags = t.Flags
	status.CommandLine = nil
	like.Status = &status

	alone := *o
	alone.Members = []Member{like}
	alone.Leader = model

	n := startedMember(&alone, StartedMember{Name: name, PeerURLs: peerURLs, hostname: t.NewHostname, modelHostname: t.Hostname})
	n.InitialCluster = name + "=" + strings.Join(peerURLs, ","+name+"=")

	if dir, _ := etcdflags.Value(t.Flags, "data-dir"); path.IsAbs(dir) {
		n.DataDir = n.ownPath(dir, &like)
	}
	if dir, _ := etcdflags.Value(t.Flags, "wal-dir"); path.IsAbs(dir) {
		n.WALDir = n.ownPath(dir, &like)
	}

	if i := slices.Index(n.unknownFlags, "--"+logOutputs); i >= 0 && t.IsUnit {
		files, _ := etcdflags.Value(t.Flags, logOutputs)
		n.unknownFlags = slices.Delete(n.unknownFlags, i, i+1)
		n.copiedFlags = append(n.copiedFlags, flag{logOutputs, files})
	}

	n.program = t.Program
	n.directives = t.Directives
	n.variables = slices.Clone(t.Variables)
	t.moveToEnvironment(&n)
	return n
}

// moveToEnvironment turns the flags that n copied from an existing member into environment variables. A flag stays a flag
// only if that member has it on its command line.
//
// Variables are safer: etcd ignores an unknown variable or configuration key, but exits on an unknown flag. Also, the two
// members should have matching command lines, because etcdha compares the command lines of all members.
func (t Template) moveToEnvironment(n *StartedMember) {
	typed := maps.Collect(etcdflags.Each(t.CommandLine))
	if etcdflags.Complete(t.CommandLine) {
		for name, value := range etcdflags.Each(n.Flags) {
			n.copiedFlags = append(n.copiedFlags, flag{name, value})
		}
		n.Flags = nil
	}

	n.copiedFlags = slices.DeleteFunc(n.copiedFlags, func(f flag) bool {
		if _, isTyped := typed[f.name]; isTyped {
			return false
		}

		n.inEnvironment = append(n.inEnvironment, f)
		n.variables = append(n.variables, f.variable())
		return true
	})
}

// Settings returns all settings of the member as flags, including its environment variables.
func (n StartedMember) Settings() []string {
	return slices.Concat(n.flags(), formatFlags(n.inEnvironment))
}
