// Package runbook writes down how to recover one cluster: for each disaster, what to run on which host, in order. The
// commands have the names, addresses and stores of that cluster, so that nothing has to be looked up while it is down.
//
// It is not offered to other programs: see docs/testing.md.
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

// Cluster is what the commands have to name.
type Cluster struct {
	Name    string // in the store
	ID      uint64
	Written time.Time
	Version string // of etcdha

	Members []membership.Listed // at least one
	DataDir string              // of each
	WALDir  string              // of each, if it is not in the data directory
	Etcd    Service             // how their hosts run etcd
	Assumed []string            // what of this was not seen

	Installer *installer.Installer // runs etcd in place of the Service; nil: none does

	Kubernetes bool     // etcd stores Kubernetes objects
	APIServers []string // hosts that run a kube-apiserver
	Stacked    bool     // each kube-apiserver uses the member on its own host

	Certificate string // file with which commands connect to etcd; "": none

	Connection []string // NAME=VALUE: how commands connect to etcd
	Store      []string // NAME=VALUE: the store, and how to open it
	Backup     *Backup  // the newest one; nil: there is none

	storeFlags string // that commands need in addition to Store
	sealFlags  string // that encrypt a new backup as the configuration does
}

// Backup is what the runbook says about the newest backup.
type Backup struct {
	ID         string
	Lineage    string
	Revision   int64
	Recipients []string // fingerprints of the keys that open it; none: it is not encrypted
	Files      bool     // it has files of a host

	Rehearsed   string    // id of the newest one that was restored in a rehearsal; "": none
	RehearsedAt time.Time // zero: none

	lacksKeys bool   // its files are known not to have the CAs
	storage   string // the storage version of its db
}

// Disaster is what can happen to a cluster, and the way out.
type Disaster struct {
	Title string
	When  string // what to know first
	Steps []Step
}

// Step is what to run on some hosts.
type Step struct {
	Note     string // before the commands; may be ""
	On       Hosts
	Commands []string // for a shell; each runs only if the previous one has succeeded
}

// Hosts are where commands are run.
type Hosts string

// Hosts of a step. The step is done on all of them before the next one begins.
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

// Service is how the hosts run etcd.
type Service struct {
	Stop  []string // commands that end it and wait for that
	Start []string
	File  string // that makes the host run it
	Form  string // of --render, for the content of File
}

const staticPod, unit = membership.RenderStaticPod, membership.RenderSystemd

// StaticPod is an etcd that kubelet runs from a manifest, as with kubeadm.
func StaticPod() Service {
	return Service{Stop: stopEtcdLines, Start: startEtcdLines, File: "/etc/kubernetes/manifests/etcd.yaml", Form: staticPod}
}

// Unit is an etcd that systemd runs.
func Unit() Service {
	return Service{Stop: stopEtcdLines, Start: startEtcdLines, File: "/etc/systemd/system/etcd.service", Form: unit}
}

var stopEtcdLines, startEtcdLines = []string{"etcdha host stop etcd"}, []string{"etcdha host start etcd"}

// hostOf returns the host in the peer URLs of the member.
func hostOf(m membership.Listed) string {
	for _, s := range m.PeerURLs {
		if u, err := url.Parse(s); err == nil {
			return u.Hostname()
		}
	}
	return ""
}

// hostAt returns the name of the member on the host with an address, or else the address.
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

// initialCluster returns the value of etcd's flag for a cluster of these members.
func initialCluster(members ...membership.Listed) string {
	var all []string
	for _, m := range members {
		for _, u := range m.PeerURLs {
			all = append(all, m.Name+"="+u)
		}
	}
	return strings.Join(all, ",")
}

// severalPeerURLs reports whether any member has more than one peer URL.
func (c *Cluster) severalPeerURLs() bool {
	return slices.ContainsFunc(c.Members, func(m membership.Listed) bool { return len(m.PeerURLs) > 1 })
}

// command returns a command line, with its flags on lines of their own if it is long.
func command(words ...string) string {
	line := strings.Join(words, " ")
	if len(line) <= 110 {
		return line
	}
	return strings.Join(words, " \\\n    ")
}

// flag returns --name=value for a shell.
func flag(name, value string) string { return "--" + name + "=" + text.Quote(value) }
