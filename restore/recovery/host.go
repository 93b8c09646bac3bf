package recovery

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/etcdversion"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/unfinished"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

// Host is what one host reports about its etcd, its kube-apiserver and its backups.
type Host struct {
	Destination string   `json:"-"` // identifies the host: the name or address with which etcdha first logged in
	Aliases     []string `json:"-"` // all names under which the host was reached
	Named       bool     `json:"-"` // whether the user named the host
	Unmovable   error    `json:"-"` // why [View.Moves] cannot be applied to the host
	hasMoved    bool     // whether the host has a new address
	hasCopy     bool     // whether the host's data is an ignored copy from another host

	Name      string    `json:"name"`
	Addresses []string  `json:"addresses"`
	Clock     time.Time `json:"clock"`
	Free      int64     `json:"free"`      // free bytes on etcd's disk
	Workspace string    `json:"workspace"` // path for a temporary directory on etcd's disk

	Etcd      Etcd      `json:"etcd"`
	Events    *Events   `json:"events,omitempty"`
	APIServer APIServer `json:"apiServer"`
	Kubeadm   Kubeadm   `json:"kubeadm"`
	Service   Service   `json:"service,omitempty"`

	EtcdCAs       []string        `json:"etcdCAs,omitempty"` // fingerprints of public keys
	KubernetesCAs []string        `json:"kubernetesCAs,omitempty"`
	Certificates  []Certificate   `json:"certificates,omitempty"` // faulty certificates only
	Unprepared    *remote.Failure `json:"unprepared,omitempty"`   // why etcd or kube-apiserver would fail to restart

	// Hints lists the members that the host's settings and old data mention. The list may be out of date.
	Hints []dbfile.Member `json:"hints,omitempty"`

	Roster  *Roster           `json:"roster,omitempty"`  // left by an unfinished recovery
	Links   map[string]Link   `json:"links,omitempty"`   // probe results for [Query.PeerURLs]
	Serving map[string]*State `json:"serving,omitempty"` // the state served at each of [Query.ClientURLs]

	MemberRecord *host.MemberRecord `json:"memberRecord,omitempty"`

	// StrandedBackup is set only for a host that has left the cluster. It is the newest backup in that host's local backup
	// directories, or nil.
	StrandedBackup *Backup `json:"-"`

	Backup    *Backup `json:"backup,omitempty"`    // the backup that this host would restore
	BackupErr string  `json:"backupErr,omitempty"` // why the host cannot read any backup

	// BackupHint is the hint for BackupErr, if it has one. BackupCommands lists the commands in that hint.
	BackupHint     string           `json:"backupHint,omitempty"`
	BackupCommands []advice.Command `json:"backupCommands,omitempty"`

	// IsNameShared means that several clusters have the same name. BackupErr lists them, and the user must choose one.
	IsNameShared bool `json:"isNameShared,omitempty"`

	MissingFiles []string `json:"missingFiles,omitempty"` // the entries of [Query.KeptFiles] that do not exist

	Unfinished []unfinished.Work `json:"unfinished,omitempty"` // interrupted operations recorded on the host
	RolledBack *Rollback         `json:"rolledBack,omitempty"` // the content of [RollbackFile]
}

// BackupAdvice returns BackupHint with its commands.
func (h *Host) BackupAdvice() advice.Hint {
	return advice.Hint{Text: h.BackupHint, Commands: h.BackupCommands}
}

// A Query specifies the additional checks that a host runs for its report.
type Query struct {
	Prepare    bool     `json:"prepare,omitempty"` // whether to check manifests and images
	PeerURLs   []string `json:"peerURLs,omitempty"`
	ClientURLs []string `json:"clientURLs,omitempty"`
	Damaged    []Copy   `json:"damaged,omitempty"`   // backups to skip
	KeptFiles  []string `json:"keptFiles,omitempty"` // host files to check for; see [Options.WithFiles]
	Data       *Data    `json:"data,omitempty"`      // the previous result, reused if the files are unchanged
	At         string   `json:"at,omitempty"`        // the value of [Rollback.At], or "" for the newest backup

	StoresAreImplied bool `json:"storesAreImplied,omitempty"` // see [Options.StoresAreImplied]
	After            Kind `json:"after,omitempty"`            // the step that has succeeded on the host since its last report
}

// Etcd describes the settings, the process and the data of etcd on a host.
type Etcd struct {
	Manager string `json:"manager,omitempty"` // the installer that manages etcd, such as k3s

	// Service is how etcd is started: membership.RenderStaticPod or membership.RenderSystemd. It is "" if the host has
	// neither a manifest nor a unit.
	Service string `json:"service"`

	Name       string   `json:"name"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
	DataDir    string   `json:"dataDir"`
	WALDir     string   `json:"walDir,omitempty"`  // "" if the WAL is in DataDir
	WALFree    int64    `json:"walFree,omitempty"` // free bytes on the disk of WALDir
	User       string   `json:"user,omitempty"`    // the user of the systemd unit

	// ForcedIn is the path of the unit or manifest if it sets --force-new-cluster, and "" otherwise.
	ForcedIn string `json:"forcedIn,omitempty"`

	Server etcdversion.Server `json:"server,omitzero"`
	Logins []string           `json:"logins,omitempty"` // the etcd users as which etcdha can log in on this host

	Enabled    bool              `json:"enabled"`              // etcd is running, or would be restarted automatically
	Runs       bool              `json:"runs"`                 // an etcd process exists
	Aside      bool              `json:"aside,omitempty"`      // the manifest was moved, but kubelet has not stopped etcd yet
	Serving    *State            `json:"serves,omitempty"`     // nil unless the member is a voter with a quorum
	Alarm      string            `json:"alarm,omitempty"`      // an active alarm, such as NOSPACE
	Unfinished []unfinished.Work `json:"unfinished,omitempty"` // interrupted operations recorded in etcd

	// Unmarked means that the host's Node is missing, or lacks the control-plane label.
	Unmarked bool `json:"unmarked,omitempty"`

	// SeesDivergence means that this host has found different data on the voters of its cluster.
	SeesDivergence bool `json:"seesDivergence,omitempty"`

	// CannotCompare means that this host cannot reach the client URL of a running voter, so their data was not compared.
	CannotCompare bool `json:"cannotCompare,omitempty"`

	Data    *Data    `json:"data,omitempty"`
	OldData []string `json:"oldData,omitempty"` // directories that were set aside

	ClientErr  *remote.Failure `json:"clientErr,omitempty"`  // etcdha cannot connect, so Serving is unknown
	PathErr    *remote.Failure `json:"pathErr,omitempty"`    // etcd's directories cannot be found, so Data is unknown
	AddressErr *remote.Failure `json:"addressErr,omitempty"` // etcd is set to listen on an address that the host no longer has
	DiskErr    *remote.Failure `json:"diskErr,omitempty"`    // a disk that etcd needs is full or read-only

	// Unmanageable is why etcdha cannot stop, start and configure this etcd, or nil.
	Unmanageable *remote.Failure `json:"unmanageable,omitempty"`
}

// Events describes a host's member of a second etcd cluster. kube-apiserver uses that second cluster only to store
// Kubernetes events.
type Events struct {
	Name     string   `json:"name"`
	PeerURLs []string `json:"peerURLs"`
	HasData  bool     `json:"hasData"`
	Runs     bool     `json:"runs"`
}

// APIServer describes the kube-apiserver of a host.
type APIServer struct {
	File    string   `json:"file"`              // path of the settings; "" if the host has no kube-apiserver
	Address string   `json:"address,omitempty"` // the value of --advertise-address
	Servers []string `json:"servers"`
	Stacked bool     `json:"stacked"`         // kube-apiserver uses the etcd on the same host
	Enabled bool     `json:"enabled"`         // kube-apiserver is running, or would be restarted automatically
	Runs    bool     `json:"runs"`            // a kube-apiserver process exists
	Aside   bool     `json:"aside,omitempty"` // the manifest was moved, but kubelet has not stopped the pod yet
	Ready   bool     `json:"ready"`
	Unready string   `json:"unready,omitempty"` // why the readiness probe failed

	KeysFile string             `json:"keysFile,omitempty"` // the file named by --encryption-provider-config
	Keys     kubernetes.Keyring `json:"keys"`

	// DownOverrides has the entries of --etcd-servers-overrides whose servers are all down. The key is the resource,
	// such as "/events".
	DownOverrides map[string][]string `json:"downOverrides,omitempty"`
}

// Kubeadm describes which of kubeadm's files exist on a host.
type Kubeadm struct {
	Program      bool `json:"program"`      // kubeadm is installed
	CA           bool `json:"ca"`           // the key of the Kubernetes CA exists
	Authorities  bool `json:"authorities"`  // the keys of both the Kubernetes CA and the etcd CA exist
	Certificates bool `json:"certificates"` // kube-apiserver's certificates exist, including the one for a stacked etcd
	LacksShared  bool `json:"lacksShared"`  // the service account key or the front-proxy CA is missing
	Kubelet      bool `json:"kubelet"`      // kubelet's kubeconfig and settings exist
	Embedded     bool `json:"embedded"`     // kubelet's kubeconfig embeds a certificate instead of using the rotated file

	CertificatesDir string `json:"certificatesDir,omitempty"` // "" for the default directory
}

// A Certificate describes an unusable certificate file.
type Certificate struct {
	File      string `json:"file"`
	Fault     string `json:"fault"`             // a description for messages
	Expired   bool   `json:"expired,omitempty"` // whether expiry is the fault, rather than a future date or a wrong host
	OfEtcd    bool   `json:"ofEtcd,omitempty"`  // whether the etcd CA is the issuer
	OfKubelet bool   `json:"ofKubelet,omitempty"`
}

// A Link is the result of probing a peer URL from a host.
type Link struct {
	State   LinkState `json:"state"`
	Err     string    `json:"err,omitempty"`
	Cluster uint64    `json:"cluster,omitempty"`
	HasData bool      `json:"hasData,omitempty"` // the probed member has run before, because it has published client URLs
}

// LinkState is the outcome of a request to a URL.
type LinkState string

// The link states, ordered by how far the request got.
const (
	Blocked  LinkState = "blocked"  // the connection timed out, has no route, or the name does not resolve
	Closed   LinkState = "closed"   // the connection is refused
	Listens  LinkState = "listens"  // the connection was accepted, but no response came
	OtherCA  LinkState = "other CA" // the server's certificate has an unknown issuer
	Rejected LinkState = "rejected" // any other TLS error
	Answers  LinkState = "answers"
)

// Is reports whether address is one of the host's addresses or names.
func (h *Host) Is(address string) bool {
	return address == h.Name || host.Identity{Addresses: h.Addresses, Aliases: h.Aliases, PeerURLs: h.Etcd.PeerURLs}.Has(address)
}

// runs reports whether a member is on this host.
func (h *Host) runs(m dbfile.Member) bool { return slices.ContainsFunc(addressesOf(m), h.Is) }

// memberIn returns the first of the members that is on this host.
func (h *Host) memberIn(members []dbfile.Member) (m dbfile.Member, ok bool) {
	own := filter(members, h.runs)
	return first(own), len(own) > 0
}

// state returns the state that the host's etcd serves, or else the state on its disk, or nil.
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
	isSound := d != nil && d.isSound()
	return isSound && d.sameHistory(s) && slices.Contains(s.ids(), d.Member)
}

// hasLostData reports whether the host is known to lack usable data of cluster s.
func (h *Host) hasLostData(s *State) bool {
	isKnown := h.Etcd.PathErr == nil && !h.isBusy()
	return isKnown && !h.votes(s) && !h.hasSoundData(s)
}

func (h *Host) isBusy() bool { return h.Etcd.Serving == nil && h.Etcd.Data != nil && h.Etcd.Data.Busy }

func addressesOf(m dbfile.Member) []string {
	if len(m.PeerURLs) == 0 { // members taken from kube-apiserver's flags have only client URLs
		return etcdclient.Hosts(m.ClientURLs...)
	}
	return etcdclient.Hosts(m.PeerURLs...)
}
