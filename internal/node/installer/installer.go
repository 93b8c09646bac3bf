// Package installer describes the programs other than kubeadm that set up etcd, such as k3s. It records where each
// installer keeps its files, and which commands its users run. The package does no I/O. Package etcdflags detects the
// installer of a host.
package installer

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// Installer describes one installation of a program that sets up etcd, such as k3s.
type Installer struct {
	Name string // official spelling, such as "RKE2"
	Page string // path of the installer's page in etcdha's manual

	// RunsEtcd is true if the installer starts etcd and manages the members. etcdha does not change such an etcd or its members.
	RunsEtcd bool

	// NeedsBump is true if the user must raise a snapshot's revision before the installer restores the snapshot. The
	// higher revision makes Kubernetes discard its caches. "etcdha snapshot get --kubernetes" raises the revision.
	NeedsBump bool

	// Mark is a path that exists only on hosts with this installer.
	Mark string

	// Units is a glob pattern for the name of the installer's server unit, or "". That unit may set --data-dir.
	Units string

	Config string // default path of the installer's YAML configuration, or ""
	Server Server // how this host starts the installer

	DataDir           string // etcd's data directory, or "" if unknown
	Settings          string // etcd's configuration file, or "" if there is none
	SQLite            string // path of the database that the installer uses when it runs without etcd
	CACert, Cert, Key string // TLS files for an etcd client that connects over loopback
	Kubeconfig        string // path of the administrator's kubeconfig

	// Keep lists the files that a backup must contain for a restore on new hosts.
	Keep []string

	// CAKey is the path of the private key of etcd's CA, and is also listed in Keep. CAKey is set only if some hosts may
	// lack the key: with such an installer, etcdha does not copy the key to the hosts that it adds.
	CAKey string

	// KeepIfPresent lists optional files that the installer reads even though no setting refers to them.
	KeepIfPresent []string

	// Unshared lists name prefixes of installer settings. A file that such a setting refers to is not backed up, because
	// the installer only writes it, or because it belongs to one host or to pods.
	Unshared []string

	Reissued string // glob pattern for the files that the installer replaces at each run
	WorkDir  string // working directory of kube-apiserver

	// Members, Configure and Renew are hints on using the installer to change members, change settings and renew certificates.
	Members, Configure, Renew advice.Hint

	Log      advice.Command // command that prints etcd's log; set only if RunsEtcd is true
	Recovery *Recovery      // nil if etcdha has no runbook commands for the installer
}

// A Row is an entry of [Table]. It builds an Installer from the installer's data directory (root) and the name of its
// unit. An empty argument selects the default.
type Row func(root, unit string) *Installer

// Word returns the installer's name in lower case. In a list of files to back up, this word stands for the installer's files.
func (i *Installer) Word() string { return strings.ToLower(i.Name) }

// IsWord reports whether word is the lower-case name of an installer that has files to back up.
func IsWord(word string) bool { return slices.Contains(Words(), word) }

// NoPreset is the word in a list of files to back up that keeps a backup from adding the control plane's CAs and keys by itself.
const NoPreset = "none"

// Refusal returns the error for a command that would change what the installer manages.
func (i *Installer) Refusal() error {
	return fail.WithHint(fail.Unsafef("%s manages etcd on this host (detected from %s), so etcdha does not change etcd here", i.Name, i.Mark),
		"%s\nfor a restore: %s", i.Members, i.Page)
}
