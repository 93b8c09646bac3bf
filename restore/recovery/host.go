package recovery

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/etcdversion"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/unfinished"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

// Host is the report of one host.
type Host struct {
	Destination string   `json:"-"` // by which it was reached first; it identifies the host
	Aliases     []string `json:"-"` // all names by which it was reached
	Named       bool     `json:"-"` // by the user
	Unmovable   error    `json:"-"` // why it cannot get the new addresses; see [View.Moves]
	hasMoved    bool     // it has a new address
	hasCopy     bool     // of the data of another host, which is not used

	Name      string    `json:"name"`
	Addresses []string  `json:"addresses"`
	Clock     time.Time `json:"clock"`
	Free      int64     `json:"free"`      // bytes on the disk of etcd
	Workspace string    `json:"workspace"` // a name for a temporary directory on that disk

	Etcd      Etcd      `json:"etcd"`
	Events    *Events   `json:"events,omitempty"`
	APIServer APIServer `json:"apiServer"`
	Kubeadm   Kubeadm   `json:"kubeadm"`
	Service   Service   `json:"service,omitempty"`

	EtcdCAs       []string        `json:"etcdCAs,omitempty"` // fingerprints of public keys
	KubernetesCAs []string        `json:"kubernetesCAs,omitempty"`
	Certificates  []Certificate   `json:"certificates,omitempty"` // only those with a fault
	Unprepared    *remote.Failure `json:"unprepared,omitempty"`   // why a program could not be stopped and started

	Hints   []dbfile.Member   `json:"hints,omitempty"`   // members by its settings and old data, which can be out of date
	Roster  *Roster           `json:"roster,omitempty"`  // of a recovery that has not ended
	Links   map[string]Link   `json:"links,omitempty"`   // by the peer URLs of the query
	Serving map[string]*State `json:"serving,omitempty"` // by the client URLs of the query

	MemberRecord *host.MemberRecord `json:"memberRecord,omitempty"`
	// StrandedBackup is the newest backup in the directories of a retired host, or nil.
	StrandedBackup *Backup `json:"-"`

	Backup     *Backup `json:"backup,omitempty"`     // what a restore would give there
	BackupErr  string  `json:"backupErr,omitempty"`  // why it can read none
	BackupHint string  `json:"backupHint,omitempty"` // if its stores lack the moment of a rollback, or have a wrong URL
	// IsNameShared means that BackupErr lists several clusters with one name, of which the user has to choose.
	IsNameShared bool `json:"isNameShared,omitempty"`

	MissingFiles []string `json:"missingFiles,omitempty"` // among the kept files of the query

	Unfinished []unfinished.Work `json:"unfinished,omitempty"` // with a record on the host
	RolledBack *Rollback         `json:"rolledBack,omitempty"` // from [RollbackFile]
}

// A Query says what a host is to observe besides itself.
type Query struct {
	Prepare    bool     `json:"prepare,omitempty"` // check manifests and images
	PeerURLs   []string `json:"peerURLs,omitempty"`
	ClientURLs []string `json:"clientURLs,omitempty"`
	Damaged    []Copy   `json:"damaged,omitempty"`   // backups to skip
	KeptFiles  []string `json:"keptFiles,omitempty"` // as in [Options.WithFiles]
	Data       *Data    `json:"data,omitempty"`      // of its last report; unchanged files are not judged again
	At         string   `json:"at,omitempty"`        // as in [Rollback]; "" for the newest backup

	StoresAreImplied bool `json:"storesAreImplied,omitempty"` // as in [Options]
	After            Kind `json:"after,omitempty"`            // the step that has succeeded on the host since its last report
}

// Etcd is the etcd of a host.
type Etcd struct {
	Manager string `json:"manager,omitempty"` // the installer that runs it, such as k3s

	Service    string   `json:"service"` // a form of --render; "" if nothing on the host says how etcd is started
	Name       string   `json:"name"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
	DataDir    string   `json:"dataDir"`
	WALDir     string   `json:"walDir,omitempty"`  // if it is not in DataDir
	WALFree    int64    `json:"walFree,omitempty"` // bytes on its disk
	User       string   `json:"user,omitempty"`    // of its unit

	// ForcedIn is its unit or manifest, if the settings have --force-new-cluster.
	ForcedIn string `json:"forcedIn,omitempty"`

	Server etcdversion.Server `json:"server,omitzero"`
	Logins []string           `json:"logins,omitempty"` // the users as which etcdha can connect there

	Enabled    bool              `json:"enabled"`              // it runs, or would be started again
	Runs       bool              `json:"runs"`                 // it has a process now
	Aside      bool              `json:"aside,omitempty"`      // it runs without its manifest, until kubelet notices that
	Serving    *State            `json:"serves,omitempty"`     // as a voter with a quorum
	Alarm      string            `json:"alarm,omitempty"`      // of the cluster, such as NOSPACE
	Unfinished []unfinished.Work `json:"unfinished,omitempty"` // with a record in the cluster

	// Unmarked means that Kubernetes has no Node of this host with the label of the control plane.
	Unmarked bool `json:"unmarked,omitempty"`
	// SeesDivergence means that this host has found different data on the voters of its cluster.
	SeesDivergence bool `json:"seesDivergence,omitempty"`
	// CannotCompare means that a voter runs, and does not answer this host at its client URL.
	CannotCompare bool `json:"cannotCompare,omitempty"`

	Data    *Data    `json:"data,omitempty"`
	OldData []string `json:"oldData,omitempty"` // directories that were set aside

	ClientErr  *remote.Failure `json:"clientErr,omitempty"`  // it refuses a client, so Serving is not known
	PathErr    *remote.Failure `json:"pathErr,omitempty"`    // its directories cannot be found, so Data is not known
	AddressErr *remote.Failure `json:"addressErr,omitempty"` // it listens at an address that the host has lost
	DiskErr    *remote.Failure `json:"diskErr,omitempty"`    // a disk that it needs is full or read-only
}

// Events is the member of a second etcd, in which kube-apiserver keeps events.
type Events struct {
	Name     string   `json:"name"`
	PeerURLs []string `json:"peerURLs"`
	HasData  bool     `json:"hasData"`
	Runs     bool     `json:"runs"`
}

// APIServer is the kube-apiserver of a host.
type APIServer struct {
	File    string   `json:"file"`              // "" if the host has none
	Address string   `json:"address,omitempty"` // that it advertises
	Servers []string `json:"servers"`
	Stacked bool     `json:"stacked"`         // it uses the etcd of its own host
	Enabled bool     `json:"enabled"`         // it runs, or would be started again
	Runs    bool     `json:"runs"`            // it has a process now
	Aside   bool     `json:"aside,omitempty"` // it runs without its manifest, until kubelet notices that
	Ready   bool     `json:"ready"`
	Unready string   `json:"unready,omitempty"` // why its probe has failed

	KeysFile string             `json:"keysFile,omitempty"` // of --encryption-provider-config
	Keys     kubernetes.Keyring `json:"keys"`

	// DownOverrides has the servers of --etcd-servers-overrides by resource, such as "/events", if none of them serves.
	DownOverrides map[string][]string `json:"downOverrides,omitempty"`
}

// Kubeadm is what a host has of kubeadm.
type Kubeadm struct {
	Program      bool `json:"program"`
	CA           bool `json:"ca"`           // of Kubernetes, with its key
	Authorities  bool `json:"authorities"`  // that CA and the CA of etcd, with their keys
	Certificates bool `json:"certificates"` // of kube-apiserver and of its connection to a stacked etcd
	LacksShared  bool `json:"lacksShared"`  // the key of service accounts, or the front-proxy CA
	Kubelet      bool `json:"kubelet"`      // its kubeconfig and its settings
	Embedded     bool `json:"embedded"`     // kubelet renews a certificate, but its kubeconfig embeds another one

	CertificatesDir string `json:"certificatesDir,omitempty"` // "": the default
}

// A Certificate is a certificate that cannot be used.
type Certificate struct {
	File      string `json:"file"`
	Fault     string `json:"fault"`             // for people
	Expired   bool   `json:"expired,omitempty"` // otherwise it is not valid yet, or for another host
	OfEtcd    bool   `json:"ofEtcd,omitempty"`  // the CA of etcd signs it
	OfKubelet bool   `json:"ofKubelet,omitempty"`
}

// A Link is what a host finds at a peer URL.
type Link struct {
	State   LinkState `json:"state"`
	Err     string    `json:"err,omitempty"`
	Cluster uint64    `json:"cluster,omitempty"`
	HasData bool      `json:"hasData,omitempty"` // the member has served before
}

// LinkState is the outcome of a request to a URL.
type LinkState string

// The outcomes, in the order of how far the request has come.
const (
	Blocked  LinkState = "blocked"  // no answer to the connection, no route, or no address
	Closed   LinkState = "closed"   // the connection is refused
	Listens  LinkState = "listens"  // no answer after the connection
	OtherCA  LinkState = "other CA" // the server's certificate has an unknown issuer
	Rejected LinkState = "rejected" // another error of TLS
	Answers  LinkState = "answers"
)

// Is reports whether the host has an address or a name.
func (h *Host) Is(address string) bool {
	return address == h.Name || slices.Contains(slices.Concat(h.Aliases, h.Addresses, etcdclient.Hosts(h.Etcd.PeerURLs...)), address)
}

// runs reports whether a member is on this host.
func (h *Host) runs(m dbfile.Member) bool { return slices.ContainsFunc(addressesOf(m), h.Is) }

// in returns the member of this host in a list.
func (h *Host) in(members []dbfile.Member) (m dbfile.Member, ok bool) {
	own := filter(members, h.runs)
	return first(own), len(own) > 0
}

// state returns what the etcd of the host serves or has on its disk, or nil.
func (h *Host) state() *State {
	if h.Etcd.Serving == nil && h.Etcd.Data != nil {
		return &h.Etcd.Data.State
	}
	return h.Etcd.Serving
}

// isSetUp reports whether the host is or was a part of any control plane.
func (h *Host) isSetUp() bool {
	return h.Etcd.Service != "" || h.APIServer.File != "" || h.state() != nil
}

// votes reports whether the host serves as a voter of a cluster.
func (h *Host) votes(s *State) bool { return h.Etcd.Serving != nil && h.Etcd.Serving.sameHistory(s) }

// hasSoundData reports whether the etcd of the host can start as a member of a cluster.
func (h *Host) hasSoundData(s *State) bool {
	d := h.Etcd.Data
	return d != nil && d.isSound() && d.sameHistory(s) && slices.Contains(s.ids(), d.Member)
}

// hasLostData reports whether the etcd of the host is known not to be a member of a cluster with its data.
func (h *Host) hasLostData(s *State) bool {
	isKnown := h.Etcd.PathErr == nil && !h.isBusy()
	return isKnown && !h.votes(s) && !h.hasSoundData(s)
}

func (h *Host) isBusy() bool { return h.Etcd.Serving == nil && h.Etcd.Data != nil && h.Etcd.Data.Busy }

func addressesOf(m dbfile.Member) []string {
	if len(m.PeerURLs) == 0 { // it is from the list of a kube-apiserver
		return etcdclient.Hosts(m.ClientURLs...)
	}
	return etcdclient.Hosts(m.PeerURLs...)
}
