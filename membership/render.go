package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/quorum"
)

// The output formats of [StartedMember.Render].
const (
	RenderFlags     = "flags"      // a command line
	RenderStaticPod = "static-pod" // a manifest as kubeadm writes it for stacked etcd
	RenderSystemd   = "systemd"    // a systemd unit
)

// DefaultDataDir is where kubeadm and most packages keep the data of etcd.
const DefaultDataDir = "/var/lib/etcd"

// StartedMember describes the etcd to start for a member that was added.
type StartedMember struct {
	Name           string
	ID             quorum.ID // set only for a new member; 0 means that the existing data directory must be kept
	PeerURLs       []string
	ClientURLs     []string  // like PeerURLs, but with the scheme and port of the leader's client URL
	InitialCluster string    // name=peerURL pairs of all members, for --initial-cluster
	Version        string    // the leader's etcd version
	OldID          quorum.ID // the previous member whose data may still be in DataDir; 0 if unknown
	DataDir        string
	WALDir         string   // "" if the WAL is in DataDir
	Flags          []string // additional flags, such as --quota-backend-bytes=8589934592
	Image          string   // container image; "" selects the release image for Version

	runningFlags []string // all flags of the running etcd; nil if it has not started or they are unknown
	unknownFlags []string // flags that must match the other members, but could not be read from them

	clientTLS, peerTLS []flag // TLS flags taken from the other members; nil if unknown
	copiedFlags        []flag // remaining flags taken from the other members

	// The following fields are set only by [Template.NewMember].
	inEnvironment           []flag
	variables, directives   []string
	program                 string
	hostname, modelHostname string
}

// NewMember returns the settings for starting the etcd of the newly added member with the given id.
func NewMember(o *Observation, id quorum.ID, name string) StartedMember {
	return startedMember(o, StartedMember{ID: id, Name: name})
}

// NewMemberFlags returns the etcd flags that [NewMember] will produce for a member that has not been added yet. The
// --initial-cluster flag does not include the new member.
func NewMemberFlags(o *Observation, name string, peerURLs []string) []string {
	return startedMember(o, StartedMember{Name: name, PeerURLs: peerURLs}).flags()
}

// startedMember completes n with settings derived from the cluster. On entry, n only has to identify the member.
func startedMember(o *Observation, n StartedMember) StartedMember {
	n.DataDir = DefaultDataDir

	var cluster []string
	for _, m := range o.Listed() {
		label := o.uniqueName(m)
		if m.ID == n.ID {
			label = n.Name
			n.PeerURLs = m.PeerURLs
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
		switch value := o.commonValue(f); {
		case value == "":
			n.unknownFlags = append(n.unknownFlags, "--"+f.Name)
		case !f.Same(value, f.Unset):
			n.Flags = append(n.Flags, f.With(value))
		}
	}

	n.clientTLS = forClients.flagsFor(o, n)
	n.peerTLS = forPeers.flagsFor(o, n)
	if len(n.unknownFlags) > 0 && usesTLS(n.ClientURLs) && n.clientTLS == nil {
		n.unknownFlags = append(n.unknownFlags, "--cert-file and the other TLS files")
	}

	n.WALDir = o.walDir()
	if model := o.model(); model != nil {
		n.copiedFlags = n.otherFlags(model)
	}

	return n
}

// uniqueName returns the name of another member for --initial-cluster, or its id if the name is missing or shared. etcd would
// take the URLs of one name for a single member, and exit. A joining member matches the other members by URL alone.
func (o *Observation) uniqueName(m *Member) string {
	if len(o.matching(m.Name)) != 1 {
		return m.ID.String()
	}
	return m.Name
}

// RunningMember returns the settings of a member that has started before, so that its unit or manifest can be written again.
func RunningMember(o *Observation, m *Member) StartedMember {
	n := NewMember(o, m.ID, m.Name)
	n.ID = 0
	n.ClientURLs = m.ClientURLs
	if m.Status == nil {
		return n
	}

	n.Version = m.Status.Version
	if etcdflags.Complete(m.Status.Flags) {
		n.runningFlags = etcdflags.Existing(m.Status.Flags)
		n.unknownFlags = nil
		n.DataDir = etcdflags.Setting(n.runningFlags, "data-dir", m.Name+".etcd")
		n.WALDir = etcdflags.Setting(n.runningFlags, "wal-dir", "")
	}

	return n
}

// RestoredMember returns the settings for starting a member whose data directory was restored. The clientURLs and version
// arguments come from a member of the cluster as it was before the restore. Only the scheme and the port of clientURLs are used.
func RestoredMember(name string, peerURLs, clientURLs []string, initialCluster, version string) StartedMember {
	before := &Member{Listed: Listed{ClientURLs: clientURLs}}
	return StartedMember{
		Name:           name,
		PeerURLs:       peerURLs,
		ClientURLs:     clientURLsLike(peerURLs, before),
		InitialCluster: initialCluster,
		Version:        version,
		DataDir:        DefaultDataDir,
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

// safeInDoubleQuotes lists the characters that neither a shell nor systemd expands inside double quotes.
const safeInDoubleQuotes = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_=/:.,@+[] "

// Environment returns the variable assignments that etcdctl prints after it has added a member. Unlike etcdctl, it uses
// single quotes for values that a shell could expand inside double quotes.
func (n StartedMember) Environment() string {
	var b strings.Builder
	for _, v := range n.environment() {
		value := `"` + v.value + `"`
		if strings.Trim(v.value, safeInDoubleQuotes) != "" {
			value = text.Quote(v.value)
		}
		fmt.Fprintf(&b, "%s=%s\n", v.name, value)
	}
	return b.String()
}

// Render returns the member's configuration in the format [RenderFlags], [RenderStaticPod] or [RenderSystemd]. The text
// includes instructions for moving an old data directory aside. Certificate paths follow the other members, or
// kubeadm's defaults if the members' paths are unknown.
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

// beforeStart holds the instructions to follow before a new member's first start. The old etcd must be disabled, or it
// could restart on an empty directory.
const beforeStart = `# If an old member ran on this host, remove its unit or manifest before the
# first start. If it restarted without its data, it would bootstrap a cluster
# of its own.
#   systemctl disable --now etcd
#   mv -n /etc/kubernetes/manifests/etcd.yaml /etc/kubernetes/etcd.yaml.old
# The new member cannot reuse the old data, which is moved aside and not deleted.
`

// AsideCommand returns the shell command that renames the old member directory, and a separate WAL directory if there is
// one. If there is nothing to rename, the command still creates the destination. A second run sees that the destination
// exists and does nothing, so it cannot move the new member's data.
func (n StartedMember) AsideCommand() advice.Command {
	command := n.moveAsideCommand(n.DataDir + "/member")
	if n.WALDir != "" {
		command += " && { " + n.moveAsideCommand(n.WALDir) + "; }"
	}
	return command
}

func (n StartedMember) moveAsideCommand(dir string) advice.Command {
	return advice.Commandf("[ -e %[2]s ] || if [ -e %[1]s ]; then mv %[1]s %[2]s; else mkdir -p %[2]s; fi",
		text.Quote(dir), text.Quote(dir+"."+n.Aside()))
}

// headerComment returns the instructions for the operator as comment lines, for files that cannot contain commands.
func (n StartedMember) headerComment() string {
	if n.ID == 0 {
		return n.unknownFlagsComment()
	}
	return beforeStart + "#   " + string(n.AsideCommand()) + "\n" + n.unknownFlagsComment()
}

// unknownFlagsComment returns comment lines that list the flags that could not be read from the other members, or "".
func (n StartedMember) unknownFlagsComment() string {
	if len(n.unknownFlags) == 0 {
		return ""
	}
	return "# Could not read these flags from the other members: " + strings.Join(n.unknownFlags,
		" ") + "\n# If the other members set these flags, use the same values here.\n"
}

// portableSettings splits the member's settings into flags and environment variables. For a new member, each experimental
// flag becomes a variable. The new member may run a newer etcd that no longer has the flag, and etcd exits on an unknown
// flag but ignores an unknown variable.
func (n StartedMember) portableSettings() (flags, variables []string) {
	for _, f := range n.flags() {
		if name, value, _ := strings.Cut(f, "="); strings.HasPrefix(name, "--experimental-") && n.runningFlags == nil {
			variables = append(variables, flag{name[len("--"):], value}.variable())
		} else {
			flags = append(flags, f)
		}
	}
	return flags, variables
}

// commandLine returns the shell commands that start the member.
func (n StartedMember) commandLine() string {
	flags, variables := n.portableSettings()

	words := []string{"etcd"}
	line := n.unknownFlagsComment()
	for _, f := range flags {
		words = append(words, text.Quote(f))
	}

	for _, v := range variables {
		line += "export " + text.Quote(v) + " &&\n"
	}
	line += strings.Join(words, " \\\n  ") + "\n"

	if n.ID == 0 {
		return line
	}
	return beforeStart + string(n.AsideCommand()) + " &&\n\n" + line
}

// unit returns the member's systemd unit. The unit has no start timeout, because a new etcd notifies systemd only after
// it has received its data.
func (n StartedMember) unit() string {
	flags, variables := n.portableSettings()

	words := []string{systemdunit.Quote(cmp.Or(n.program, "/usr/local/bin/etcd"))}
	for _, f := range flags {
		words = append(words, systemdunit.Quote(f))
	}

	more := ""
	for _, v := range slices.Concat(n.variables, variables) {
		// systemd expands no variables in Environment=, so "$" must not be escaped.
		more += "Environment=" + strings.ReplaceAll(systemdunit.Quote(v), "$$", "$") + "\n"
	}
	for _, directive := range n.directives {
		more += directive + "\n"
	}

	return n.headerComment() + `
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
