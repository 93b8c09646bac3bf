package daemoncmd

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/host"
)

// nodeEtcd says how a pod reaches etcd on any control-plane node.
type nodeEtcd struct {
	etcdclient.Config

	// namesKubeadm is true if the configuration must name kubeadm's files. The chart recognizes them only by the usual path of the CA.
	namesKubeadm bool

	notes []string // shell comments about where the settings come from
}

// findNodeEtcd returns the settings that "snapshot save" uses on this host, in a form that also works on the other control-plane
// nodes. On any other host, it returns kubeadm's defaults.
func findNodeEtcd(ctx context.Context, c *cmdline.Call) (nodeEtcd, error) {
	defaults := etcdclient.KubeadmDefaults(host.KubeadmPKI)
	if host.CheckHasEtcd() != nil { // a workstation may run k3s for development
		return nodeEtcd{Config: defaults, notes: []string{"# Kubernetes on this host has no etcd, so the pods use kubeadm's defaults."}}, nil
	}

	apiServer, setup := host.FindAPIServer(), etcdflags.OfHost("/")
	found, source := host.OwnConnection()

	isNode := apiServer != nil || setup.Installer != nil
	if !isNode || source == "" {
		return nodeEtcd{Config: defaults, notes: unreadableNodeNotes()}, nil
	}

	if err := checkOnEveryNode(found, setup); err != nil {
		return nodeEtcd{}, err
	}
	found.Endpoints = endpointsForEveryNode(ctx, c, found, setup)

	n := nodeEtcd{Config: found}
	isStaticPod := apiServer != nil && apiServer.Form == etcdservers.StaticPod
	n.namesKubeadm = isStaticPod && setup.Installer == nil && !strings.HasPrefix(found.CACert, kubeadm.PKI+"/")
	if !slices.Equal(found.Endpoints, defaults.Endpoints) || found.Cert != defaults.Cert {
		n.notes = []string{"# The pods use the etcd of this node: " + strings.Join(found.Endpoints, ", ") + "."}
	}
	return n, nil
}

// unreadableNodeNotes warns if this host seems to be a control-plane node whose settings this user cannot read.
func unreadableNodeNotes() []string {
	_, err := staticpod.Read(host.Root, staticpod.Find(host.Root, "kube-apiserver"))
	if !errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return []string{"# This user cannot read the settings of this node, so the pods use kubeadm's defaults.",
		"# For an external etcd or another certificatesDir, run the command as root."}
}

// checkOnEveryNode refuses a certificate that is named after this node, as with Kubespray. A pod does not start on a node that
// lacks one of its files.
func checkOnEveryNode(found etcdclient.Config, setup *etcdflags.Setup) error {
	if slices.Contains(etcdclient.KubeadmCertificates(host.CertificatesDir()), found.Cert) {
		return nil
	}

	hostname, _ := os.Hostname() // an unknown name is skipped
	hostname, _, _ = strings.Cut(hostname, ".")

	own := etcdflags.BetweenMembers(setup.Value("name"), etcdflags.Values(setup.Flags, "initial-advertise-peer-urls"), "", nil).From
	own.Host = hostname
	toOtherNode := etcdflags.Renaming{From: own, To: etcdflags.Names{Address: "ADDRESS", Member: "MEMBER", Host: "HOST"}}

	for _, file := range []string{found.Cert, found.Key} {
		if name := filepath.Base(file); toOtherNode.Path(name) != name {
			return fail.WithHint(fail.Usagef("%s is named after this node, so the other control-plane nodes may not have it", file),
				"write a configuration whose certFile and keyFile come from a Secret, and pass it with --config\n"+
					"or install the chart with the values of %s: see docs/kubernetes.md", advice.Command("etcdha init --print values"))
		}
	}
	return nil
}

// endpointsForEveryNode returns endpoints that do not depend on this node. A loopback URL reaches each node's own member, so it is
// preferred. If this node's member has none, the endpoints include the other members.
func endpointsForEveryNode(ctx context.Context, c *cmdline.Call, found etcdclient.Config, setup *etcdflags.Setup) []string {
	var urls []string
	for _, endpoint := range found.Endpoints {
		urls = append(urls, found.URL(endpoint))
	}

	if len(urls) == 1 && etcdclient.OnLoopback(urls[0]) {
		return urls
	}
	own := slices.IndexFunc(urls, func(url string) bool { return host.LeadsHere(ctx, url) })
	if own < 0 || setup.Value("listen-client-urls") == "" {
		return urls
	}

	// Some control-plane nodes may have no member, unless etcd runs as their static pod.
	ofMember, _ := host.FindEtcd(nil, setup, host.CertificatesDir())
	loopback := ofMember.Endpoints[0]
	isStacked := setup.Image != "" && host.IsNotHTTPS(loopback) == host.IsNotHTTPS(urls[own])
	if isStacked && etcdclient.OnLoopback(loopback) {
		return []string{loopback}
	}

	others := host.MembersIn(ctx, c.Log, setup.DataDir(), urls[own]).URLs
	urls = append(urls, slices.DeleteFunc(others, etcdclient.OnLoopback)...)
	slices.Sort(urls)
	return slices.Compact(urls)
}

// yaml returns the lines of a cluster in the configuration that describe the connection.
func (n nodeEtcd) yaml() string {
	var quoted []string
	for _, url := range n.Endpoints {
		quoted = append(quoted, config.Quote(url))
	}
	lines := []string{"  endpoints: [" + strings.Join(quoted, ", ") + "]"}
	if len(quoted) == 1 && etcdclient.OnLoopback(n.Endpoints[0]) {
		lines = append(lines, "  local: "+quoted[0])
	}

	var tls []string
	for _, setting := range [][2]string{{"caFile", n.CACert}, {"certFile", n.Cert}, {"keyFile", n.Key}} {
		if key, file := setting[0], setting[1]; file != "" {
			tls = append(tls, "    "+key+": "+config.Quote(file))
		}
	}
	if slices.ContainsFunc(n.Endpoints, host.IsNotHTTPS) {
		tls = append(tls, "    insecureTransport: true")
	}
	if len(tls) > 0 {
		lines = slices.Concat(lines, []string{"  tls:"}, tls)
	}
	return strings.Join(lines, "\n")
}
