package audit

import (
	"crypto/x509"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// observation holds everything that is known about a control plane. The fields for a part that could not be observed
// are nil, and the part has an entry in the missing map.
type observation struct {
	at       time.Time
	expected map[jobname.Name]time.Time // copied from [Options]

	// installer is the installer of this host. It is nil if there is none, or if this host does not belong to the cluster.
	installer *installer.Installer

	// thisHost is the host that runs the audit. If the host is a Kubernetes node, the name is the node's name.
	thisHost node

	nodes      []node      // all Kubernetes nodes; nil if not observed
	components []component // processes of the control plane, with their command lines
	servers    []server    // apiservers in the Service default/kubernetes; nil if not observed

	// unlisted holds the expected apiservers of the control-plane nodes that the Service default/kubernetes does not
	// list. An apiserver is listed only once it is ready.
	unlisted []server

	endpoint       *endpoint // the shared API address; nil if unknown
	clients        []client  // programs whose kubeconfigs were read
	leases         []lease   // leader election leases; nil if not observed
	webhooks       []webhook
	schedules      []schedule // CronJobs, cron files and systemd timers that take backups
	idleDaemonSets []schedule // etcdha DaemonSets without a ready Pod
	daemons        status.Daemons

	lacksKubeSystem bool // true if etcd is known to have no kube-system namespace

	virtualIPs map[string][]string // maps each virtual IP to the hosts that can take it over

	api    *kube             // the Kubernetes client; nil if the API could not be read
	apiErr *unavailableError // why the Kubernetes API is down; nil if it is up or not configured

	etcd           *membership.Observation // nil if no member responded
	etcdStartFlags []string                // flags with which this host starts etcd; nil if unknown
	etcdPorts      []port
	disks          []disk
	v2Keys         *bool // whether etcd holds v2 API keys; nil if unknown
	stores         []store
	inDatabase     database

	// missing has an entry for each part that could not be observed. The value says what the user must provide.
	missing map[part]string
}

// part is a part of an observation that can be missing.
type part int

const (
	kubernetes part = iota
	etcdMembers
	backups
	pods // the Pods on the control-plane nodes
	webhooks
)

// lacks reports whether a part of the observation is missing. If so, it marks the check as not checked.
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
	tainted      bool // true if a taint keeps ordinary Pods off the node
	ready        bool
	reason       string // why the node is not ready
	zone         string
	kubelet      string   // the kubelet's version
	workloads    []string // user Pods on the node, as namespace/name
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

// component is one instance of a control-plane program, such as the kube-scheduler of one node.
type component struct {
	name    string
	node    string
	version string
	state   State  // state of the process or Pod
	problem string // why the Pod is not ready
	args    []string
	mounts  staticpod.Mounts // host paths that the Pod mounts; nil if unknown

	// config holds the settings from the --config file, or from etcd's environment, converted to flags. It is nil if
	// they were not read.
	config []string

	// encryption is the provider that encrypts new Secrets, or "" if the configuration was not read. See [newEncryption].
	encryption string

	credentials []credential // an apiserver's client certificates; nil if not read
	authorities []credential // CAs that the component trusts or signs with; nil if not read
}

// setting returns the value of a setting from the command line, or else from the configuration file or environment.
func (c component) setting(name string) (value string, ok bool) {
	if value, ok = c.flag(name); ok {
		return value, true
	}
	return component{args: c.config}.flag(name)
}

// kubeconfig returns the path of the component's kubeconfig, or "". A path in the --config file overrides the --kubeconfig flag.
func (c component) kubeconfig() string {
	if file, ok := (component{args: c.config}).flag("kubeconfig"); ok {
		return file
	}
	file, _ := c.flag("kubeconfig")
	return file
}

// hasUnreadConfig reports whether a component has a configuration file that was not read.
func (c component) hasUnreadConfig() bool {
	_, ok := c.flag("config")
	return ok && c.config == nil
}

// flag returns the value of a flag. If the flag is repeated, the last value wins, as with pflag.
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
		if c.name == etcdName && strings.HasPrefix(arg, "-") && !strings.HasPrefix(arg, "--") { // etcd accepts both -flag and --flag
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

// duration returns a setting as a duration, or fallback if the setting is missing or invalid.
func (c component) duration(name string, fallback time.Duration) time.Duration {
	value, ok := c.setting(name)
	if d, err := time.ParseDuration(value); ok && err == nil {
		return d
	}
	return fallback
}

// server is an apiserver, with the results of probing it.
type server struct {
	address string // host:port
	node    string // name of the apiserver's node or host; "" if unknown
	version string // "" if unknown
	err     error  // why the apiserver is not ready, or nil
	cert    *x509.Certificate
	issuers []*x509.Certificate // CAs in the certificate chain that the apiserver sends
	keys    keyring
}

// endpoint is the shared API address that all clients should use, with the results of probing it.
type endpoint struct {
	address   string              // host:port
	source    string              // where the address was found, for messages
	resolved  []string            // IP addresses that the host name resolves to
	err       error               // error from a failed connection, if any
	dialed    int                 // number of connections attempted
	certs     []*x509.Certificate // the distinct certificates presented at the address
	servers   int                 // number of apiservers that responded, counted by certificate
	unhealthy int                 // connections that failed or reached an apiserver that is not ready
}

// client is a program that has a kubeconfig.
type client struct {
	name   string // for example "kubelet"
	file   string // the kubeconfig, or the ConfigMap that contains it
	node   string // "" if the client runs on no known node
	server string // host:port

	credential  credential   // the client certificate; zero if absent or not read
	authorities []credential // CAs that verify the apiserver; nil if not read
}

// lease is the leader election lease of a component.
type lease struct {
	component string
	holder    string // name of a node, or of a Pod
	renewed   time.Time
	created   time.Time
	changes   int           // how often the holder has changed
	duration  time.Duration // how long the lease lasts without a renewal; 0 if unknown
}

// port is a port of an etcd member.
type port struct {
	member  string
	url     string
	peer    bool
	plain   bool              // true if the port responds without TLS
	open    bool              // true if the port serves clients that have no certificate
	refused bool              // true if clients without a certificate get a TLS alert
	cert    *x509.Certificate // nil if there is none, or if the port did not answer
	issuers []*x509.Certificate

	isOfSilent bool // true if the member has not answered in time
}

// store describes a backup store and its newest backup.
type store struct {
	status.Store
	directory    bool          // true if the store is a directory on this host
	mounted      bool          // true if the directory is mounted from another host
	volume       bool          // true if the directory is on a local file system other than /
	decryption   *decryption   // nil if the newest backup is not encrypted
	hasKeys      bool          // true if a backup includes the keys of the control plane
	lock         string        // how the newest backup is locked against deletion; "" if no lock was found
	lockErr      error         // error from reading the lock status
	pruner       string        // the daemon that both takes and deletes backups; "" if none is known
	lastSave     status.Record // the last run of the snapshot job; zero if unknown
	hasFiles     bool          // true if a backup includes host files, with or without the keys
	lastRecovery status.Record // the last successful run of etcdha recover, real or dry; zero if unknown
}

func (s store) lostWithHost() bool { return s.directory && !s.mounted }

// database describes etcd's database as the backups show it. The member lists come from the newest backup.
type database struct {
	at             time.Time // when the newest backup started
	members        []snapshot.StoredMember
	stale          []snapshot.StoredMember // outdated entries: removed members and promoted learners
	compacts       bool                    // true if a compaction happened between two backups
	uncompactedFor time.Duration           // how long the revision has been growing without a compaction
}

// schedule is something that takes backups of etcd regularly.
type schedule struct {
	name   string      // such as "CronJob kube-system/etcd-backup"
	host   string      // the host of a cron file or systemd timer; otherwise ""
	paused string      // why no backups are being taken; "" if the schedule is active
	resume advice.Hint // instructions for resuming a paused schedule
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

// controlPlaneFor returns the control-plane nodes. If none are known, it marks the check as not checked.
func (o *observation) controlPlaneFor(r *Result) []node {
	nodes := o.controlPlane()
	if !o.lacks(r, kubernetes) && len(nodes) == 0 {
		r.needs("nodes with the label %s", controlPlaneLabel)
	}
	return nodes
}

// instancesOf returns the known instances of the named component. If some may be missing, it marks the check as not checked.
func (o *observation) instancesOf(r *Result, name string) []component {
	var found []component
	for _, c := range o.components {
		if c.name == name {
			found = append(found, c)
		}
	}

	switch hosts := max(len(o.controlPlane()), len(o.servers)); {
	case o.lacks(r, kubernetes): // without the API, instances on other hosts are not visible
	case len(found) == 0:
		r.needs("the %s command line: run etcdha on its host", name)
	case len(found) < hosts:
		r.needs("the %s command line from every host (found %d of %d)", name, len(found), hosts)
	}
	return found
}

// nodeAt returns the name of the node that has the given address, or "".
func (o *observation) nodeAt(address string) string {
	for _, n := range o.nodes {
		if slices.Contains(n.addresses, address) {
			return n.name
		}
	}
	return ""
}

// nodeNamed returns the name of the node that matches a host name or address, or "". The comparison ignores case. For
// control-plane nodes, it also ignores the domain.
func (o *observation) nodeNamed(host string) string {
	for _, n := range o.nodes {
		if strings.EqualFold(n.name, host) || slices.Contains(n.addresses, host) {
			return n.name
		}
	}

	if net.ParseIP(host) != nil { // an IP address has no domain to strip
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

// noDirectAccess reports whether this host failed to connect to every apiserver's own address. The apiservers may still
// be healthy, because this host may be behind a proxy or outside the nodes' network.
func (o *observation) noDirectAccess() bool {
	return !slices.ContainsFunc(o.servers, func(s server) bool { return s.cert != nil })
}

// isStacked reports whether any etcd member runs on a Kubernetes node or on the host of an apiserver.
func (o *observation) isStacked() bool {
	return slices.ContainsFunc(o.etcd.Members, func(m membership.Member) bool {
		return o.nodeOf(&m) != "" || slices.ContainsFunc(o.servers, func(s server) bool { return s.host() == o.hostOf(&m) })
	})
}
