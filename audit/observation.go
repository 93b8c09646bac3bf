package audit

import (
	"crypto/x509"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot"
)

// observation is everything that was observed of a control plane. A part that could not be observed is nil, and missing
// says what it takes.
type observation struct {
	at       time.Time
	expected map[jobname.Name]time.Time // see [Options]

	installer  *installer.Installer // of this host, if it belongs to the cluster; may be nil
	here       node                 // this host, with the name of its node if it is one
	nodes      []node               // of the Kubernetes API; nil: not observed
	components []component          // processes of the control plane, with their command lines
	servers    []server             // from default/kubernetes; nil: not observed
	unlisted   []server             // where one should be, on the other control-plane nodes: it is not listed until it is ready
	endpoint   *endpoint            // the address for all clients; nil: none is known
	clients    []client             // kubeconfigs
	leases     []lease              // of the elected components; nil: not observed
	webhooks   []webhook
	schedules  []schedule // of backups
	idle       []schedule // DaemonSets of the daemon without a Pod that runs
	daemons    status.Daemons

	lacksKubeSystem bool // as in [status.Observation]

	virtual map[string][]string // hosts that take an IP address over from each other, by this address

	api    *kube        // for requests to one apiserver; nil: the API does not serve
	silent *silentError // why the Kubernetes API does not serve; nil if it does, or if none is known

	etcd       *membership.Observation // nil: no member answered
	starts     []string                // flags with which this host starts etcd; nil: not known
	etcdPorts  []port
	disks      []disk
	v2Keys     *bool // etcd has keys of its v2 API; nil: not known
	stores     []store
	inDatabase database

	missing map[part]string
}

// part is a part of an observation that can be missing.
type part int

const (
	kubernetes part = iota
	etcdMembers
	backups
	pods // of the nodes of the control plane
	webhooks
)

// lacks reports whether a part is missing, and then marks the check as not made.
func (o *observation) lacks(r *Result, p part) bool {
	reason, missing := o.missing[p]
	if missing {
		r.needs("%s", reason)
	}
	return missing
}

type node struct {
	name         string
	addresses    []string
	controlPlane bool
	tainted      bool // Pods without a toleration stay away
	ready        bool
	reason       string // why it is not ready
	zone         string
	kubelet      string   // version
	workloads    []string // Pods of users, as namespace/name
}

// Components of a control plane.
const (
	apiserverName  = "kube-apiserver"
	controllerName = "kube-controller-manager"
	schedulerName  = "kube-scheduler"
	etcdName       = "etcd"
)

// Programs that run on every node.
const (
	kubeletName = "kubelet"
	proxyName   = "kube-proxy"
)

type component struct {
	name    string
	node    string
	version string
	state   State  // of its process or Pod
	trouble string // why its Pod is not ready
	args    []string
	mounts  staticpod.Mounts // of its Pod; nil: not known

	config     []string // settings in the file of its --config, or in the environment of etcd, as flags; nil: not read
	encryption string   // the provider that encrypts new Secrets, see [newEncryption]; "": not read

	credentials []credential // that an apiserver uses as a client; nil: not read
	authorities []credential // CAs that it trusts or signs with; nil: not read
}

// setting returns the value of a flag, or else that of the configuration file.
func (c component) setting(name string) (value string, ok bool) {
	if value, ok = c.flag(name); ok {
		return value, true
	}
	return component{args: c.config}.flag(name)
}

// kubeconfig returns the file with the address of its apiserver, or "". A --config file has priority over the flag.
func (c component) kubeconfig() string {
	if file, ok := (component{args: c.config}).flag("kubeconfig"); ok {
		return file
	}
	file, _ := c.flag("kubeconfig")
	return file
}

// unread reports whether a component has a configuration file that was not read.
func (c component) unread() bool {
	_, ok := c.flag("config")
	return ok && c.config == nil
}

// flag returns the value of a flag. The last one counts, as with pflag.
func (c component) flag(name string) (value string, ok bool) {
	all := c.values(name)
	if len(all) == 0 {
		return "", false
	}
	return all[len(all)-1], true
}

// values returns all values of a flag that can be repeated.
func (c component) values(name string) []string {
	var all []string
	for i, arg := range c.args {
		if c.name == etcdName && strings.HasPrefix(arg, "-") && !strings.HasPrefix(arg, "--") { // it takes both forms
			arg = "-" + arg
		}
		switch {
		case arg == "--"+name && i+1 < len(c.args) && !strings.HasPrefix(c.args[i+1], "--"):
			all = append(all, c.args[i+1])
		case arg == "--"+name:
			all = append(all, "true")
		case strings.HasPrefix(arg, "--"+name+"="):
			all = append(all, arg[len(name)+3:])
		}
	}
	return all
}

// duration returns the value of a setting, or the default of the component.
func (c component) duration(name string, unset time.Duration) time.Duration {
	value, ok := c.setting(name)
	if d, err := time.ParseDuration(value); ok && err == nil {
		return d
	}
	return unset
}

type server struct {
	address string // host:port
	node    string // or this host; "" if neither has the address
	version string // "" if it does not tell
	err     error  // why it is not ready; nil if it is
	cert    *x509.Certificate
	issuers []*x509.Certificate // CAs that it sends with its certificate
	keys    keyring
}

// endpoint is the address that clients are told to use.
type endpoint struct {
	address   string              // host:port
	source    string              // where it was found
	resolved  []string            // IP addresses of the host
	err       error               // of a connection that failed
	dialed    int                 // connections that were made
	certs     []*x509.Certificate // different ones that were shown
	servers   int                 // number of certs: each apiserver has its own
	unhealthy int                 // connections that failed or reached an apiserver that is not ready
}

// client is a program that has a kubeconfig.
type client struct {
	name   string // "kubelet"
	file   string // the kubeconfig, or the ConfigMap that contains it
	node   string // "" if it runs on no known node
	server string // host:port

	credential  credential   // its certificate; zero: none, or not read
	authorities []credential // CAs for the certificate of its server; nil: not read
}

type lease struct {
	component string
	holder    string // name of a node, or of a Pod
	renewed   time.Time
	created   time.Time
	changes   int           // of the holder
	duration  time.Duration // without a renewal, after which others may take it; 0: not known
}

// port is a port of an etcd member.
type port struct {
	member  string
	url     string
	peer    bool
	plain   bool              // answers without TLS
	open    bool              // answers clients without a certificate
	refused bool              // refuses them, by a TLS alert
	cert    *x509.Certificate // nil if there is none, or if the port did not answer
	issuers []*x509.Certificate
}

// store is a store with what its newest backup shows.
type store struct {
	status.Store
	directory bool          // on this host
	mounted   bool          // from another host
	volume    bool          // a file system of its own, other than that of the host
	sealed    *sealed       // nil: not encrypted
	files     bool          // a backup has the keys of the control plane
	lock      string        // how the store protects the backup from being deleted; "": not at all, as far as can be seen
	lockErr   error         // why that cannot be seen
	pruner    string        // the daemon that takes backups and also deletes them; "": none is known
	saved     status.Record // of the last run of the job snapshot; zero: none is known
	anyFiles  bool          // a backup has host files, which may not be the keys
	tried     status.Record // of the last etcdha recover --dry-run; zero: none is known
}

func (s store) lostWithHost() bool { return s.directory && !s.mounted }

// database is what backups show of the database. All but compacts and idle is that of the newest one.
type database struct {
	at       time.Time // start of the backup
	members  []snapshot.StoredMember
	stale    []snapshot.StoredMember // entries that raft contradicts in the same backup
	compacts bool                    // old revisions were removed between two backups
	idle     time.Duration           // for which none were removed since, although there were new ones
}

// schedule is something that takes backups of etcd regularly.
type schedule struct {
	name   string // such as "CronJob kube-system/etcd-backup"
	host   string // to which it belongs; "": none
	paused string // why it takes none now; "": it does
	resume string // what to do about it
}

// controlPlane returns the nodes of the control plane.
func (o *observation) controlPlane() []node {
	var nodes []node
	for _, n := range o.nodes {
		if n.controlPlane {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// controlPlaneFor returns the nodes of the control plane, or reports that the check cannot be made.
func (o *observation) controlPlaneFor(r *Result) []node {
	nodes := o.controlPlane()
	if !o.lacks(r, kubernetes) && len(nodes) == 0 {
		r.needs("nodes with the label %s", controlPlaneLabel)
	}
	return nodes
}

// named returns the components of a name, or reports that the check cannot be made.
func (o *observation) named(r *Result, name string) []component {
	var found []component
	for _, c := range o.components {
		if c.name == name {
			found = append(found, c)
		}
	}
	switch hosts := max(len(o.controlPlane()), len(o.servers)); {
	case o.lacks(r, kubernetes): // other hosts may run more of them
	case len(found) == 0:
		r.needs("the %s command line: run etcdha on its host", name)
	case len(found) < hosts:
		r.needs("the %s command line from every host (found %d of %d)", name, len(found), hosts)
	}
	return found
}

// nodeAt returns the name of the node with an address, or "".
func (o *observation) nodeAt(address string) string {
	for _, n := range o.nodes {
		if slices.Contains(n.addresses, address) {
			return n.name
		}
	}
	return ""
}

// nodeNamed returns the name of the node on a host, or "". The two names may differ in case and domain.
func (o *observation) nodeNamed(host string) string {
	for _, n := range o.nodes {
		if strings.EqualFold(n.name, host) || slices.Contains(n.addresses, host) {
			return n.name
		}
	}
	if net.ParseIP(host) != nil { // it has no domain
		return ""
	}
	short, _, _ := strings.Cut(host, ".")
	for _, n := range o.controlPlane() {
		if name, _, _ := strings.Cut(n.name, "."); strings.EqualFold(name, short) {
			return n.name
		}
	}
	return ""
}

// distant reports whether no apiserver can be reached directly. If the API answers nevertheless, this host is behind a
// proxy or outside of the network of the nodes, and the apiservers may be sound.
func (o *observation) distant() bool {
	return !slices.ContainsFunc(o.servers, func(s server) bool { return s.cert != nil })
}

// stacked reports whether a member of etcd runs on a node, or beside an apiserver.
func (o *observation) stacked() bool {
	return slices.ContainsFunc(o.etcd.Members, func(m membership.Member) bool {
		return o.hostOf(&m) != "" || slices.ContainsFunc(o.servers, func(s server) bool { return s.place() == o.placeOf(&m) })
	})
}
