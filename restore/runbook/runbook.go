// Package runbook generates a recovery guide for one cluster. For each disaster, the guide lists the commands to run on
// each host. The commands contain the cluster's names, addresses and stores, so nothing has to be looked up during an outage.
package runbook

import (
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
)

// Cluster holds the facts about a cluster that its runbook needs.
type Cluster struct {
	Name    string // the cluster's name in the store
	ID      uint64
	Written time.Time
	Version string // the version of etcdha that wrote the runbook

	Members []membership.Listed // must not be empty
	DataDir string              // the data directory of every member
	WALDir  string              // the WAL directory; "" if it is inside the data directory
	Etcd    Service             // how the hosts run etcd
	Assumed []string            // facts that etcdha had to assume, as text for the reader

	// Installer is the Kubernetes installer that runs etcd, or nil. If it is set, it is used instead of the Etcd field.
	Installer *installer.Installer

	Kubernetes bool     // true if etcd stores Kubernetes objects
	APIServers []string // hosts that run a kube-apiserver
	Stacked    bool     // true if each kube-apiserver uses the member on its own host

	Certificate string // path of the client certificate for etcd, or ""

	Connection []string // NAME=VALUE variables for connecting to etcd
	Store      []string // NAME=VALUE variables for opening the store
	Backup     *Backup  // the newest backup, or nil

	storeFlags   string // flags that commands need in addition to the Store variables
	encryptFlags string // flags that encrypt a new backup to the configured recipients
}

// Backup describes the newest backup of the cluster.
type Backup struct {
	ID         string
	Lineage    string
	Revision   int64
	Recipients []string // fingerprints of the public keys; empty if the backup is not encrypted
	Files      bool     // true if the backup includes files from the host, such as CA keys, besides the snapshot

	Rehearsed   string    // id of the newest backup that was restored in a rehearsal, or ""
	RehearsedAt time.Time // time of the rehearsal; zero if there was none

	lacksKeys bool   // true if the backup includes files from the host, but keys of the cluster are known to be missing
	storage   string // the storage version of the backup's db
}

// Disaster is a failure scenario, with the steps to recover from it.
type Disaster struct {
	Title string
	When  string // introductory text shown before the steps
	Steps []Step
}

// Step is a list of commands to run on some hosts.
type Step struct {
	Note     string // optional text shown before the commands
	On       Hosts
	Commands []string // shell commands; each runs only if the previous command succeeded
}

// Hosts describes the hosts on which a step runs.
type Hosts string

// The hosts on which a step can run. A step must finish on all of its hosts before the next step begins.
const (
	EveryMember       Hosts = "every etcd host"
	RunningMembers    Hosts = "every host where etcd is running, with or without data"
	LeftMembers       Hosts = "each etcd host that has data"
	OneMember         Hosts = "one etcd host"
	LostMember        Hosts = "the host of the lost member"
	NewestMember      Hosts = "the host with the newest data, and on no other host"
	OtherMembers      Hosts = "each of the other etcd hosts, one at a time"
	EveryAPIServer    Hosts = "every host with a kube-apiserver"
	ServingAPIServers Hosts = "every kube-apiserver host where the local etcd is serving requests"
	OneAPIServer      Hosts = "one host with a kube-apiserver"
	FirstNew          Hosts = "the first new host"
	OtherNew          Hosts = "each of the other new hosts, one at a time"
)

// Service describes how the hosts run etcd.
type Service struct {
	Stop  []string // commands that stop etcd and wait until it has exited
	Start []string
	File  string // path of etcd's manifest or systemd unit
	Form  string // the format of File, as a value of etcdha's --render flag
}

const (
	staticPod = membership.RenderStaticPod
	unit      = membership.RenderSystemd
)

// StaticPod returns the Service for an etcd that kubelet runs from a manifest, as with kubeadm.
func StaticPod() Service {
	return Service{Stop: stopEtcdCommands, Start: startEtcdCommands, File: "/etc/kubernetes/manifests/etcd.yaml", Form: staticPod}
}

// Unit returns the Service for an etcd that systemd runs.
func Unit() Service {
	return Service{Stop: stopEtcdCommands, Start: startEtcdCommands, File: "/etc/systemd/system/etcd.service", Form: unit}
}

var (
	stopEtcdCommands  = []string{"etcdha host stop etcd"}
	startEtcdCommands = []string{"etcdha host start etcd"}
)

// hostOf returns the host in the first valid peer URL of a member, or "".
func hostOf(m membership.Listed) string {
	for _, s := range m.PeerURLs {
		if u, err := url.Parse(s); err == nil {
			return u.Hostname()
		}
	}
	return ""
}

// hostAt returns the name of the member at address. If there is no such member, it returns the address itself.
func (c *Cluster) hostAt(address string) string {
	ip := net.ParseIP(address)
	i := slices.IndexFunc(c.Members, func(m membership.Listed) bool {
		return hostOf(m) == address || ip != nil && ip.Equal(net.ParseIP(hostOf(m)))
	})
	if i < 0 {
		return address
	}
	return c.Members[i].Name
}

// initialCluster returns the value of etcd's --initial-cluster flag for the given members.
func initialCluster(members ...membership.Listed) string {
	var all []string
	for _, m := range members {
		for _, u := range m.PeerURLs {
			all = append(all, m.Name+"="+u)
		}
	}
	return strings.Join(all, ",")
}

// hasSeveralPeerURLs reports whether any member has more than one peer URL.
func (c *Cluster) hasSeveralPeerURLs() bool {
	return slices.ContainsFunc(c.Members, func(m membership.Listed) bool { return len(m.PeerURLs) > 1 })
}

// command joins words into a shell command. If the command is long, each word gets its own line.
func command(words ...string) string {
	line := strings.Join(words, " ")
	if len(line) <= 110 {
		return line
	}
	return strings.Join(words, " \\\n    ")
}

// flag returns --name=value, with the value quoted for the shell.
func flag(name, value string) string { return "--" + name + "=" + text.Quote(value) }
