// Package installer is the table of the programs other than kubeadm that set up etcd: where each keeps its files, and how its
// users change things. It is pure. Package etcdflags finds the installer of a host.
package installer

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
)

// Installer is one installation of such a program.
type Installer struct {
	Name string // as its makers write it
	Page string // of the manual
	// RunsEtcd is true if it starts etcd and manages its members. etcdha then changes neither.
	RunsEtcd bool
	// NeedsBump is true if the installer restores a file whose revision snapshot get --kubernetes has to raise first.
	NeedsBump bool

	Mark   string // a path that only its hosts have
	Units  string // pattern for the unit of a server, which may have --data-dir; "": none
	Config string // usual path of its YAML file; "": none
	Server Server // how this host starts it

	DataDir           string   // of etcd; "": not known
	Settings          string   // configuration file of etcd; "": none
	SQLite            string   // database of a host without etcd
	CACert, Cert, Key string   // for a client on loopback
	Kubeconfig        string   // of an administrator
	Keep              []string // files that a restore on new hosts needs
	CAKey             string   // the key of etcd's CA among Keep, if hosts that etcdha has added lack it
	KeepIfPresent     []string // files that it reads although no setting names them
	Unshared          []string // prefixes of the settings whose files are output, or belong to one host or to pods
	Reissued          string   // pattern for [Installer.Reissues]
	WorkDir           string   // of kube-apiserver

	// Hints for its own way to change members, to change settings, and to renew certificates.
	Members, Configure, Renew string
	Log                       string    // command that prints the log of etcd, if RunsEtcd
	Recovery                  *Recovery // nil: it has no lines for a runbook
}

// A Row returns an installation that has its files below root, and is started by a unit. For "", it uses the usual ones.
type Row func(root, unit string) *Installer

// Word returns the name in lower case. In a list of files to keep in backups, it stands for those of the installer.
func (i *Installer) Word() string { return strings.ToLower(i.Name) }

// IsWord reports whether a text is the word of an installer that has files to keep.
func IsWord(word string) bool { return slices.Contains(Words(), word) }

// Refusal returns the error for a command that would change what the installer manages.
func (i *Installer) Refusal() error {
	return fail.WithHint(fail.Unsafef("%s manages etcd on this host (detected from %s), so etcdha does not change etcd here", i.Name, i.Mark),
		"%s\nfor a restore: %s", i.Members, i.Page)
}
