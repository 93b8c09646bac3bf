package provision

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/quorum"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// Report is the state of a host.
type Report struct {
	Name, NodeName string
	Arch, Kernel   string
	Time           time.Time
	Addresses      []string
	PeerURLs       []string // that a new member would get; nil if the host has no route to the cluster

	HasSystemd     bool
	RunsStaticPods bool
	Kubeadm        string // its version; "" if it is not installed
	IsNode         bool   // kubeadm has made it a node
	JoinFailed     bool   // in [JoinNode]

	Etcd   Etcd
	CAKeys []string // files that may have the key of its CA

	Servers   []string // of its kube-apiserver; nil without one
	IsStacked bool     // that uses only the static pod of this host

	Etcdha     string   // what the installed etcdha prints as its version; "" without one
	Clusters   int      // in the configuration of the service
	Secrets    []string // the SHA-256 of its other files
	HasService bool     // it is enabled
	StoreDirs  []string // as in [Service]
	KeptCAKey  string   // the file among CAKeys that its backups include, or ""

	Unfinished []unfinished.Work
}

// Has reports whether a name or an address leads to the host.
func (r Report) Has(ctx context.Context, address string) bool {
	return host.IsAt(ctx, "ssh://"+net.JoinHostPort(address, "22"), r.Addresses)
}

// Etcd is the main etcd of a host.
type Etcd struct {
	File       string // its unit or manifest; "" without one
	Flags      []string
	Version    string        // with which it will start; "": not known
	Owner      datadir.Owner // of its data; zero without any
	NeedsGuard bool
	IsPod      bool
	Program    string // see [etcdflags.Setup.Program]

	Refusal   *remote.Failure // why etcdha may not change it
	Warning   string          // about an installer whose next run can undo a change
	Configure string          // how that installer changes settings
}

// look takes the peer URL of a member. It first waits for a kubeadm join that an interrupted command has started.
func (l *Local) look(ctx context.Context, near string) (r Report, err error) {
	if r.JoinFailed, err = l.awaitJoin(ctx, nil); err != nil {
		return r, err
	}
	r.Arch, r.Etcd = runtime.GOARCH, lookAtEtcd()
	r.Kernel, _ = output(ctx, "uname", "-r")
	r.Etcdha, _ = output(ctx, "etcdha", "version")
	r.Kubeadm, _ = kubeadm.Version(ctx)
	r.PeerURLs, _ = host.PeerURLLike(near)
	r.Name, _ = os.Hostname()
	r.NodeName, _ = host.NodeName()
	r.HasSystemd, r.IsNode = exists("/run/systemd/system"), exists(host.KubeletKubeconfig)
	r.RunsStaticPods = staticpod.IsWatched(os.DirFS("/")) && !host.IsStopped(ctx, "kubelet")
	if f := host.FindAPIServer(); f != nil {
		r.Servers, r.IsStacked = f.Servers, host.IsStacked(f) && !strings.HasSuffix(r.Etcd.File, ".service")
	}
	r.Clusters, r.Secrets = l.Service.Clusters, slices.Collect(maps.Values(l.Service.secrets()))
	r.HasService = r.Clusters > 0 && host.IsEnabled(ctx, serviceUnit)
	ca, _ := etcdflags.Value(r.Etcd.Flags, "trusted-ca-file")
	r.CAKeys, r.StoreDirs = keysOfCA(ca), l.Service.StoreDirs
	r.KeptCAKey = l.Service.firstKept(r.CAKeys)
	r.Unfinished = unfinished.OnHost(l.Control.Now(), false) // the caller has the lock
	r.Addresses, err = host.Addresses()
	r.Time = l.Control.Now()
	return r, err
}

func lookAtEtcd() Etcd {
	setup := etcdflags.OfHost("/")
	e := Etcd{
		File: setup.Path, Flags: onHost(setup, setup.Flags), Version: setup.Server().Version, Owner: setup.Owner(),
		NeedsGuard: host.NeedsGuard(setup), Refusal: remote.NewFailure(setup.Err), IsPod: setup.Image != "", Program: setup.Program(),
	}
	if setup.Installer != nil {
		e.Warning, e.Configure = setup.Installer.Members, setup.Installer.Configure
	}
	return e
}

// onHost returns each setting once, with the paths that its files have outside of a container.
func onHost(setup *etcdflags.Setup, flags []string) (settings []string) {
	for name, value := range etcdflags.Each(flags) {
		if strings.HasSuffix(name, "-file") || strings.HasSuffix(name, "-dir") {
			value = cmp.Or(setup.OnHost(value), value)
		}
		settings = append(settings, "--"+name+"="+value)
	}
	return settings
}

func (*Local) recordMembers(_ context.Context, r host.MemberRecord) (None, error) {
	return None{}, host.WriteMemberRecord(host.MemberRecordFile, r)
}

// listMembers reads the members from the db, for a cluster that does not answer.
func (*Local) listMembers(ctx context.Context, _ None) (all []membership.Listed, _ error) {
	for _, m := range host.ReadDB(ctx, slog.Default(), datadir.In(etcdflags.OfHost("/").DataDir()).DB).Members {
		all = append(all, membership.Listed{ID: quorum.ID(m.ID), Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs})
	}
	return all, nil
}
