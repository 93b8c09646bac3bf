package membership

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
	"github.com/etcdha/etcdha/membership/quorum"
)

// What [StartedMember.Render] can write.
const (
	RenderFlags     = "flags"      // a command line
	RenderStaticPod = "static-pod" // a manifest as kubeadm writes it for stacked etcd
	RenderSystemd   = "systemd"    // a unit
)

// DefaultDataDir is where kubeadm and most packages keep the data of etcd.
const DefaultDataDir = "/var/lib/etcd"

// StartedMember describes the etcd to start for a member that was added.
type StartedMember struct {
	Name           string
	ID             quorum.ID // 0: its data directory has to stay, since it runs, or was restored
	PeerURLs       []string
	ClientURLs     []string  // on the host of the peer URLs, as the leader has them
	InitialCluster string    // name=peerURL of all members, as etcd wants it
	Version        string    // of the leader's etcd
	OldID          quorum.ID // whose data directory may be there; 0 if that is not known
	DataDir        string
	WALDir         string   // "": in DataDir
	Flags          []string // further ones, such as --quota-backend-bytes=8589934592
	Image          string   // of the container; "": that of etcd's release Version

	runs   []string // all flags with which it runs; nil: it was not started yet, or they were not seen
	unseen []string // flags that have to be as on the other members, and were not seen there

	clientTLS, peerTLS []flag // as on the other members; nil: not seen
	others             []flag // the rest of their flags

	// Only a [Template] gives these.
	inEnvironment           []flag
	variables, directives   []string
	hostname, modelHostname string
}

// NewMember returns how to start the etcd of the member with that id.
func NewMember(o *Observation, id quorum.ID, name string) StartedMember {
	return startedMember(o, StartedMember{ID: id, Name: name})
}

// NewMemberFlags returns the flags of etcd that [NewMember] will give a member that is not added yet.
// Its --initial-cluster lacks that member.
func NewMemberFlags(o *Observation, name string, peerURLs []string) []string {
	return startedMember(o, StartedMember{Name: name, PeerURLs: peerURLs}).flags()
}

// startedMember adds the settings to n, which says who the member is.
func startedMember(o *Observation, n StartedMember) StartedMember {
	n.DataDir = DefaultDataDir
	var cluster []string
	for _, m := range o.Listed() {
		label := m.Name
		if m.ID == n.ID {
			label, n.PeerURLs = n.Name, m.PeerURLs
		}
		for _, u := range m.PeerURLs {
			cluster = append(cluster, label+"="+u)
		}
	}
	n.InitialCluster = strings.Join(cluster, ",")
	leader := o.member(o.Leader)
	if leader != nil && leader.Status != nil {
		n.Version = leader.Status.Version
	}
	n.ClientURLs = clientURLsLike(n.PeerURLs, leader)
	n.avoidTakenPorts(o)
	for _, f := range etcdflags.Shared {
		switch value := o.common(f); {
		case value == "":
			n.unseen = append(n.unseen, "--"+f.Name)
		case !f.Same(value, f.Unset):
			n.Flags = append(n.Flags, f.With(value))
		}
	}
	n.clientTLS, n.peerTLS = forClients.like(o, n), forPeers.like(o, n)
	if len(n.unseen) > 0 && secure(n.ClientURLs) && n.clientTLS == nil {
		n.unseen = append(n.unseen, "--cert-file and the other TLS files")
	}
	n.WALDir = o.walDir()
	if model := o.model(); model != nil {
		n.others = n.otherFlags(model)
	}
	return n
}

// RunningMember returns how the etcd of a member is started that has started before, so that its unit or manifest can be written
// again.
func RunningMember(o *Observation, m *Member) StartedMember {
	n := NewMember(o, m.ID, m.Name)
	n.ID, n.ClientURLs = 0, m.ClientURLs
	if m.Status == nil {
		return n
	}
	n.Version = m.Status.Version
	if etcdflags.Complete(m.Status.Flags) {
		n.runs, n.unseen = etcdflags.Existing(m.Status.Flags), nil
		n.DataDir = etcdflags.Setting(n.runs, "data-dir", m.Name+".etcd")
		n.WALDir = etcdflags.Setting(n.runs, "wal-dir", "")
	}
	return n
}

// RestoredMember returns how to start the etcd of a member whose data directory was restored. Its clients use the scheme
// and the port of clientURLs, which are those of a member before the restore. version is that of its etcd.
func RestoredMember(name string, peerURLs, clientURLs []string, initialCluster, version string) StartedMember {
	before := &Member{Listed: Listed{ClientURLs: clientURLs}}
	return StartedMember{
		Name: name, PeerURLs: peerURLs, ClientURLs: clientURLsLike(peerURLs, before), InitialCluster: initialCluster, Version: version, DataDir: DefaultDataDir,
	}
}

type variable struct{ name, value string }

func (n StartedMember) environment() []variable {
	return []variable{
		{"ETCD_NAME", n.Name},
		{"ETCD_INITIAL_CLUSTER", n.InitialCluster},
		{"ETCD_INITIAL_ADVERTISE_PEER_URLS", strings.Join(n.PeerURLs, ",")},
		{"ETCD_INITIAL_CLUSTER_STATE", "existing"},
	}
}

// Environment returns the lines that etcdctl prints after it has added a member. Values that a shell would interpret
// within etcdctl's quotes are quoted differently.
func (n StartedMember) Environment() string {
	var b strings.Builder
	for _, v := range n.environment() {
		value := `"` + v.value + `"`
		if strings.Trim(v.value, plain+"[] ") != "" { // the brackets of IPv6 addresses have no effect there
			value = shellQuote(v.value)
		}
		fmt.Fprintf(&b, "%s=%s\n", v.name, value)
	}
	return b.String()
}

// Render returns what the host of the new member needs, as [RenderFlags], [RenderStaticPod] or [RenderSystemd]. The text
// says how to move an old data directory aside first. It expects the certificates at the paths of
// the other members or, if those were not seen, of kubeadm.
func (n StartedMember) Render(form string) (string, error) {
	if strings.ContainsFunc(n.DataDir, unicode.IsControl) {
		return "", fail.Usagef("the data directory path %q must not contain a line break or another control character", n.DataDir)
	}
	switch form {
	case RenderFlags:
		return n.commandLine(), nil
	case RenderStaticPod:
		return n.staticPod()
	case RenderSystemd:
		return n.unit(), nil
	}
	return "", fail.WithHint(fail.Usagef("cannot render %q", form), "use %s, %s or %s", RenderFlags, RenderStaticPod, RenderSystemd)
}

// Aside returns the suffix of the old member directory after it was moved aside.
func (n StartedMember) Aside() string {
	if n.OldID == 0 {
		return "before-" + n.ID.String()
	}
	return n.OldID.String()
}

// beforeStart lists what has to be done once before the first start. If something still restarted an old etcd, it would
// find an empty directory.
const beforeStart = `# If an old member ran on this host, remove its unit or manifest before the
# first start. If it restarted without its data, it would bootstrap a cluster
# of its own.
#   systemctl disable --now etcd
#   mv -n /etc/kubernetes/manifests/etcd.yaml /etc/kubernetes/etcd.yaml.old
# The new member cannot reuse the old data, which is moved aside and not deleted.
`

// AsideCommand returns the command that renames the old member directory, and its WAL if that is elsewhere. It leaves a directory
// with the new name in any case: run again, it must not move the data of the new member.
func (n StartedMember) AsideCommand() string {
	command := n.aside(n.DataDir + "/member")
	if n.WALDir != "" {
		command += " && { " + n.aside(n.WALDir) + "; }"
	}
	return command
}

func (n StartedMember) aside(dir string) string {
	return fmt.Sprintf("[ -e %[2]s ] || if [ -e %[1]s ]; then mv %[1]s %[2]s; else mkdir -p %[2]s; fi", shellQuote(dir), shellQuote(dir+"."+n.Aside()))
}

// commented returns what to know as comments, for files that cannot contain commands.
func (n StartedMember) commented() string {
	if n.ID == 0 {
		return n.notSeen()
	}
	return beforeStart + "#   " + n.AsideCommand() + "\n" + n.notSeen()
}

// notSeen returns a comment about settings in which the member may differ from the others.
func (n StartedMember) notSeen() string {
	if len(n.unseen) == 0 {
		return ""
	}
	return "# Could not read these flags from the other members: " + strings.Join(n.unseen,
		" ") + "\n# If the other members set these flags, use the same values here.\n"
}

// forAnyVersion turns the experimental flags of a new member into variables. Its etcd may be newer than the others, and exits on a flag
// that it no longer has.
func (n StartedMember) forAnyVersion() (flags, variables []string) {
	for _, f := range n.flags() {
		if name, value, _ := strings.Cut(f, "="); strings.HasPrefix(name, "--experimental-") && n.runs == nil {
			variables = append(variables, flag{name[len("--"):], value}.variable())
		} else {
			flags = append(flags, f)
		}
	}
	return flags, variables
}

// commandLine is for a shell.
func (n StartedMember) commandLine() string {
	flags, variables := n.forAnyVersion()
	words, line := []string{"etcd"}, n.notSeen()
	for _, f := range flags {
		words = append(words, shellQuote(f))
	}
	for _, v := range variables {
		line += "export " + shellQuote(v) + " &&\n"
	}
	line += strings.Join(words, " \\\n  ") + "\n"
	if n.ID == 0 {
		return line
	}
	return beforeStart + n.AsideCommand() + " &&\n\n" + line
}

// unit is a systemd unit. A new etcd notifies systemd only when it has its data.
func (n StartedMember) unit() string {
	flags, variables := n.forAnyVersion()
	words := []string{"/usr/local/bin/etcd"}
	for _, f := range flags {
		words = append(words, systemdunit.Quote(f))
	}
	more := ""
	for _, v := range slices.Concat(n.variables, variables) {
		more += "Environment=" + strings.ReplaceAll(systemdunit.Quote(v), "$$", "$") + "\n" // it expands no variables
	}
	for _, directive := range n.directives {
		more += directive + "\n"
	}
	return n.commented() + `
[Unit]
Description=etcd
Documentation=https://etcd.io/docs/
Wants=network-online.target
After=network-online.target

[Service]
Type=notify
TimeoutStartSec=infinity
ExecStart=` + strings.Join(words, " \\\n  ") + `
Restart=always
RestartSec=5s
LimitNOFILE=65536
` + more + `
[Install]
WantedBy=multi-user.target
`
}
