// Package observe builds the local host's report for a recovery. Anything that cannot be inspected is reported with the
// error, never as absent. The package does not modify the host, except to pull missing images on request.
package observe

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/unfinished"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Host returns the report of this host, without the backup. login holds the configured etcd user and certificates, or is nil.
func Host(ctx context.Context, q recovery.Query, login *etcdclient.Config, now func() time.Time) (_ *recovery.Host, err error) {
	h := &recovery.Host{Clock: now(), Kubeadm: kubeadmOf(), MemberRecord: host.ReadMemberRecord(host.MemberRecordFile)}
	unfinished.ReadRoster(h.Clock, &h.Roster)

	h.Name, err = os.Hostname()
	if err != nil {
		return nil, err
	}

	h.Addresses, err = host.Addresses()
	if err != nil {
		return nil, err
	}
	h.Addresses = slices.DeleteFunc(h.Addresses, func(address string) bool { return !net.ParseIP(address).IsGlobalUnicast() })

	_ = json.Unmarshal(readIfAny(recovery.RollbackFile), &h.RolledBack) // most hosts do not have this file

	setup := etcdflags.OfHost("/")
	apiServer := host.FindAPIServer()
	own := clientOf(setup, apiServer)
	client := clientsOf(own, login)
	if q.After == recovery.Restore {
		e := settingsOf(setup)
		q.Data = readRestoredData(ctx, e.DataDir, e.WALDir)
	}

	var parts fail.Group
	parts.Go(func() { h.Etcd = etcdOf(ctx, setup, client, q.Data) })
	parts.Go(func() { h.Events = eventsOf(ctx) })
	parts.Go(func() { h.APIServer = apiServerOf(ctx, apiServer, client, q.After == recovery.StartBoth) })
	parts.Go(func() { h.Serving = queryServers(ctx, client, q.ClientURLs) })
	parts.Go(func() {
		h.Links = queryAll(q.PeerURLs, func(url string) recovery.Link { return probePeer(ctx, setup, url) })
	})
	parts.Wait()

	client.compareVoters(ctx, h, now)
	if h.Etcd.Serving == nil && h.APIServer.Ready && h.Kubeadm.Kubelet { // a node with an external etcd
		h.Etcd.Unmarked = client.lacksLabelAt(ctx, h.APIServer.Servers)
	}

	// The recovery holds this host's lock, so no other etcdha command can be running. Any command that has not finished was
	// therefore interrupted.
	h.Unfinished = unfinished.OnHost(h.Clock, false)
	if q.Prepare {
		h.Unprepared = remote.NewFailure(prepare(ctx))
	}
	h.Etcd.AddressErr = remote.NewFailure(host.CheckAddresses(setup))
	h.EtcdCAs = Fingerprints(own.CACert)
	h.KubernetesCAs = Fingerprints(host.CertificatesDir() + "/ca.crt")
	h.MissingFiles = host.MissingFiles(q.KeptFiles)
	h.Certificates = invalidCertificates(setup, &h.Etcd)
	h.Hints = hints(ctx, setup, h)

	if h.Etcd.WALDir != "" {
		_, h.Etcd.WALFree = freeAt(h.Etcd.WALDir)
	}
	dir, free := freeAt(cmp.Or(h.Etcd.DataDir, datadir.Default))
	h.Workspace = filepath.Join(dir, ".etcdha-recover")
	h.Free = free
	return h, nil
}

// freeAt returns a directory or its nearest parent that exists, and the free bytes there.
func freeAt(dir string) (existing string, free int64) {
	free, err := diskspace.Free(dir)
	if err != nil && dir != "/" {
		return freeAt(filepath.Dir(dir))
	}
	return dir, free
}

// prepare checks the manifests and images that kube-apiserver and etcd need to restart.
func prepare(ctx context.Context) error {
	for _, p := range append(host.APIServer(ctx), host.Etcd()) {
		if err := p.Prepare(ctx); err != nil {
			return err
		}
	}
	return nil
}

// hints returns the members that may belong to the cluster, judging by this host's files. They come from the host's etcd and
// kube-apiserver settings, and from the most recent of the old data directories that etcdha has renamed and kept.
func hints(ctx context.Context, setup *etcdflags.Setup, h *recovery.Host) (all []dbfile.Member) {
	if old := h.Etcd.OldData; len(old) > 0 {
		all = host.ReadDB(ctx, slog.New(slog.DiscardHandler), filepath.Join(old[len(old)-1], "snap", "db")).Members
	}

	for _, member := range etcdflags.Values(setup.Flags, "initial-cluster") {
		name, url, _ := strings.Cut(member, "=")
		clients := host.OtherClientURLs(slices.Concat(setup.Flags, []string{"--initial-cluster=" + member}))
		all = append(all, dbfile.Member{Name: name, PeerURLs: []string{url}, ClientURLs: clients})
	}

	if domain := setup.Value("discovery-srv"); domain != "" {
		for _, url := range etcdclient.DiscoverPeers(ctx, domain, setup.Value("discovery-srv-name")) {
			all = append(all, dbfile.Member{PeerURLs: []string{url}})
		}
	}

	var servers []string
	for _, urls := range h.APIServer.DownOverrides {
		servers = append(servers, urls...)
	}
	servers = append(servers, h.APIServer.Servers...)
	for _, url := range servers {
		if !host.IsLocal(url) {
			all = append(all, dbfile.Member{ClientURLs: []string{url}})
		}
	}
	return all
}

// apiServerOf describes this host's kube-apiserver. If isNew is set, kube-apiserver has just started, and the readiness
// probe is skipped. The probe would block for seconds, and delay the next member's join.
func apiServerOf(ctx context.Context, f *etcdservers.File, client clients, isNew bool) (a recovery.APIServer) {
	if f == nil {
		return a
	}

	program := host.OnlyAPIServer(ctx)
	a.File = f.Path
	a.Servers = f.Servers
	a.Stacked = host.IsStacked(f)
	a.Runs = program.HasProcess(ctx)
	a.Enabled = f.Form == "static-pod" && f.Path != host.StoppedAPIServer || program.Runs(ctx)
	a.Aside = a.Enabled && f.Path == host.StoppedAPIServer
	a.Address, _ = f.Value("--advertise-address")
	a.KeysFile, a.Keys = keysOf(f)

	if a.Runs && !isNew {
		err := checkReady(ctx, client[0], f.Servers, func(ctx context.Context) error { return host.APIServerReady(ctx, f) })
		a.Ready = err == nil
		if err != nil {
			a.Unready = err.Error()
		}
	}

	if overrides, _ := f.Value("--etcd-servers-overrides"); overrides != "" && !a.Ready {
		a.DownOverrides = downOverrides(ctx, client, overrides, f.Servers)
	}
	return a
}

// noEtcdTimeout is the timeout of the readiness probe if all etcd servers refuse connections. In that state,
// kube-apiserver accepts the probe but does not answer.
const noEtcdTimeout = 100 * time.Millisecond

// checkReady runs the readiness probe of a kube-apiserver. It gives up early if all etcd servers refuse connections.
func checkReady(ctx context.Context, config etcdclient.Config, servers []string, probe func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout/2)
	defer cancel()

	mayServe := func(url string) bool {
		link, _ := get(ctx, config, url, "/version")
		return link.State != recovery.Closed
	}
	defer time.AfterFunc(noEtcdTimeout, func() {
		if !slices.ContainsFunc(servers, mayServe) {
			cancel()
		}
	}).Stop()

	return probe(ctx)
}

// downOverrides returns the entries of --etcd-servers-overrides whose servers are all down. overrides has the form
// GROUP/RESOURCE#URL;URL,...
func downOverrides(ctx context.Context, client clients, overrides string, main []string) map[string][]string {
	down := make(map[string][]string)
	for override := range strings.SplitSeq(overrides, ",") {
		resource, list, _ := strings.Cut(override, "#")
		servers := strings.Split(list, ";")
		states := queryServers(ctx, client, servers)
		if !slices.ContainsFunc(servers, func(url string) bool { return states[url] != nil || slices.Contains(main, url) }) {
			down[resource] = servers
		}
	}
	return down
}
