package provision

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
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
	PeerURLs       []string // the peer URLs for a new member; nil if the host has no route to the cluster

	HasSystemd     bool
	RunsStaticPods bool
	Kubeadm        string // the kubeadm version; "" if kubeadm is not installed
	IsNode         bool   // kubeadm has set up the host as a Kubernetes node
	JoinFailed     bool   // the kubeadm join that [JoinNode] started has failed

	OtherPods []OtherPod // the static pods that kubeadm has not written

	Etcd   Etcd
	CAKeys []string // files that may hold the key of etcd's CA

	Servers   []string // the etcd servers of the host's kube-apiserver; nil if there is no apiserver
	IsStacked bool     // the apiserver uses only the etcd static pod on this host

	Program    string   // see [Service.Program]
	Clusters   int      // the number of clusters in the etcdha service's configuration
	Secrets    []string // the SHA-256 of each secret file of the etcdha service
	HasService bool     // the etcdha service is enabled
	StoreDirs  []string // see [Service.StoreDirs]
	KeptPaths  []string // the paths in [Service.Files], apart from those in the service's own directory
	KeptCAKey  string   // the file in CAKeys that the host's backups include, or ""

	ServiceClients    []ServiceClient
	HasPostponedAudit bool // see [Service.ScheduleAudit]

	Unfinished []unfinished.Work
}

// Has reports whether a name or an address is the host's, or that of the member whose data the host has.
func (r Report) Has(ctx context.Context, address string) bool {
	identity := host.Identity{Addresses: r.Addresses}
	if r.Etcd.Owner.Member != 0 && r.Etcd.CanListen {
		identity.PeerURLs = etcdflags.Values(r.Etcd.Flags, "initial-advertise-peer-urls")
	}
	return identity.IsAt(ctx, address)
}

// CheckReached returns an error unless a login to a destination has led to the host with the given address. A name can lead to
// another host, even to one of another cluster.
func (r Report) CheckReached(ctx context.Context, d remote.Destination, address string) error {
	if d.Host == address || r.Has(ctx, address) {
		return nil
	}
	return fail.WithHint(fmt.Errorf("ssh %s leads to %s, which has neither the address %s nor its member", d, r.Name, address),
		"name the host by that address, or correct the name in DNS or in your ssh configuration")
}

// Etcd describes the main etcd instance of a host.
type Etcd struct {
	File       string // the path of the systemd unit or static pod manifest, or ""
	Flags      []string
	Version    string        // the etcd version at the next start; "" if unknown
	Owner      datadir.Owner // the cluster and member that own the data; zero if there is no data
	CanListen  bool          // the host has the addresses at which etcd listens; a clone or a moved host may lack them
	IsRunning  bool
	NeedsGuard bool
	IsPod      bool
	Program    string // see [etcdflags.Setup.Program]

	Unmanageable *remote.Failure // see [host.CheckManageable]

	Refusal   *remote.Failure // why etcdha must not change the members of this etcd's cluster, or nil
	Warning   string          // set if the next run of an installer can undo a membership change
	Configure string          // how to change settings through the installer

	WarningCommands   []advice.Command `json:"warningCommands,omitempty"`
	ConfigureCommands []advice.Command `json:"configureCommands,omitempty"`
}

// WarningAdvice returns Warning with its commands.
func (e *Etcd) WarningAdvice() advice.Hint {
	return advice.Hint{Text: e.Warning, Commands: e.WarningCommands}
}

// ConfigureAdvice returns Configure with its commands.
func (e *Etcd) ConfigureAdvice() advice.Hint {
	return advice.Hint{Text: e.Configure, Commands: e.ConfigureCommands}
}

// inspect returns the state of this host. The argument is the peer URL of an existing member. This host's peer URLs are derived
// from that URL. inspect first waits for any kubeadm join that an interrupted command has started.
func (l *Local) inspect(ctx context.Context, near string) (r Report, err error) {
	r.JoinFailed, err = l.awaitJoin(ctx, nil)
	if err != nil {
		return r, err
	}

	r.Arch = runtime.GOARCH
	r.Etcd = localEtcd()
	r.Kernel, _ = output(ctx, "uname", "-r")
	r.Kubeadm, _ = kubeadm.Version(ctx)
	r.PeerURLs, _ = host.PeerURLLike(near)
	r.Name, _ = os.Hostname()
	r.NodeName, _ = host.NodeName()

	r.HasSystemd = fileutil.Exist("/run/systemd/system")
	r.IsNode = fileutil.Exist(host.KubeletKubeconfig)
	r.RunsStaticPods = staticpod.IsWatched(os.DirFS("/")) && !host.IsStopped(ctx, "kubelet")
	if f := host.FindAPIServer(); f != nil {
		r.Servers = f.Servers
		r.IsStacked = host.IsStacked(f) && !strings.HasSuffix(r.Etcd.File, ".service")
	}

	r.OtherPods = otherPods()

	own, _ := host.OwnConnection()
	r.ServiceClients = l.Service.ownClients(own)
	r.Program = l.Service.Program
	r.Clusters = l.Service.Clusters
	r.Secrets = slices.Collect(maps.Values(l.Service.secrets()))
	r.HasService = r.Clusters > 0 && host.IsEnabled(ctx, serviceUnit)
	ca, _ := etcdflags.Value(r.Etcd.Flags, "trusted-ca-file")
	r.CAKeys = keysOfCA(ca)
	r.StoreDirs = l.Service.StoreDirs
	r.KeptPaths = l.Service.keptPaths()
	r.KeptCAKey = l.Service.firstBackedUp(r.CAKeys)
	r.HasPostponedAudit = l.Service.ScheduleAudit != nil

	r.Unfinished = unfinished.OnHost(l.Control.Now(), false) // the calling command holds the host's lock
	r.Addresses, err = host.Addresses()
	r.Time = l.Control.Now()
	return r, err
}

func localEtcd() Etcd {
	setup := etcdflags.OfHost("/")
	e := Etcd{
		File: setup.Path, Flags: onHost(setup.Flags, setup.OnHost), Version: setup.Server().Version, Owner: setup.Owner(),
		NeedsGuard: host.NeedsGuard(setup), Refusal: remote.NewFailure(setup.Err), IsPod: setup.Image != "", Program: setup.Program(),
		CanListen: host.CheckAddresses(setup) == nil,
	}
	e.IsRunning = etcdflags.ProcessOf(e.Owner, func() *etcdflags.Setup { return setup }) != 0
	e.Unmanageable = remote.NewFailure(host.CheckManageable(setup))
	if setup.Installer != nil {
		e.Warning, e.WarningCommands = setup.Installer.Members.Text, setup.Installer.Members.Commands
		e.Configure, e.ConfigureCommands = setup.Installer.Configure.Text, setup.Installer.Configure.Commands
	}
	return e
}

// inRuntimeStorage matches a path in a named volume, or in a container's own layer, of docker, podman or containerd. A new member
// must not keep its data there, because the runtime deletes what none of its containers uses.
var inRuntimeStorage = regexp.MustCompile(`/volumes/.+/_data(/|$)|/[0-9a-f]{64}/(merged|rootfs)/`)

// onHost returns flags without duplicates, and with container paths translated to host paths. translate returns "" for an
// unknown path.
func onHost(flags []string, translate func(string) string) (settings []string) {
	for name, value := range etcdflags.Each(flags) {
		if strings.HasSuffix(name, "-file") || strings.HasSuffix(name, "-dir") {
			value = cmp.Or(translate(value), value)
		}
		if isData := name == "data-dir" || name == "wal-dir"; isData && inRuntimeStorage.MatchString(value) {
			value = filepath.Join("/var/lib/etcd", strings.TrimSuffix(name, "-dir"))
		}
		settings = append(settings, "--"+name+"="+value)
	}
	return settings
}

func (*Local) recordMembers(_ context.Context, r host.MemberRecord) (None, error) {
	return None{}, host.WriteMemberRecord(host.MemberRecordFile, r)
}

// listMembers reads the member list from the local db file. It is used when the cluster does not respond.
func (*Local) listMembers(ctx context.Context, _ None) (all []membership.Listed, _ error) {
	for _, m := range host.ReadDB(ctx, slog.Default(), datadir.In(etcdflags.OfHost("/").DataDir()).DB).Members {
		all = append(all, membership.Listed{ID: quorum.ID(m.ID), Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs})
	}
	return all, nil
}
