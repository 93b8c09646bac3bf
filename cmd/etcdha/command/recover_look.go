package command

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"

	clusterstatus "github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/datadir"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/etcdflags"
	"github.com/etcdha/etcdha/internal/kubeobject"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/restore/runbook"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// lookCommand is what recover runs on each host.
func lookCommand() *cli.Command {
	o := new(lookAtHostOptions)
	return &cli.Command{
		Name: "look", Hidden: true, Usage: "print what this host shows, for recover",
		Flags:  append([]cli.Flag{&cli.BoolFlag{Name: "tried", Destination: &o.tried, Usage: "record that a recovery would succeed"}}, o.store.flags()...),
		Action: action(lookAtHost, o),
	}
}

// lookAtHostOptions are the flags of recover look.
type lookAtHostOptions struct {
	tried bool
	store storeOptions
}

// recordTried adds the record for which the audit looks.
func recordTried(ctx context.Context, c *call, o *storeOptions) error {
	catalog, err := o.openCatalogToRead(ctx, c)
	if err != nil {
		return err
	}
	at := now().UTC().Truncate(time.Second)
	return catalog.AddJobRecord(ctx, snapshot.JobRecord{Job: string(clusterstatus.RecoveryTried), Slot: at},
		clusterstatus.Record{Format: snapshot.Format, Cluster: catalog.Cluster, Job: clusterstatus.RecoveryTried, Slot: at, Started: at, Finished: at, Passed: true, Etcdha: c.version})
}

func lookAtHost(ctx context.Context, c *call, o *lookAtHostOptions) error {
	if o.tried {
		return recordTried(ctx, c, &o.store)
	}
	h := &recovery.Host{Clock: now()}
	var catalog *snapshot.Catalog
	var backups []*snapshot.Backup
	var err error
	if len(o.store.urls.Value()) > 0 { // before the members, which can then not be older
		if catalog, backups, err = findBackups(ctx, c, &o.store); err == nil {
			h.Backup, err = describeBackup(ctx, catalog, backups)
		}
		if err != nil {
			h.BackupErr = err.Error()
		}
	}
	if err := observeHost(ctx, h); err != nil {
		return err
	}
	if lacksMembers(h) {
		if in, err := new(lookOptions).openHistory(ctx, c, source.FromBackup(catalog, backups[0], now)); err == nil {
			h.Others = append(h.Others, neighboursIn(ctx, in.DB)...)
			_ = in.close()
		}
	}
	_, err = formJSON.print(c.stdout, h)
	return err
}

// findBackups returns the newest trusted backup in the only store, and all later ones.
func findBackups(ctx context.Context, c *call, o *storeOptions) (*snapshot.Catalog, []*snapshot.Backup, error) {
	catalog, err := o.openCatalogToRead(ctx, c)
	if err != nil {
		return nil, nil, err
	}
	since, err := catalog.SinceTrusted(ctx)
	if err == nil && len(since) == 0 {
		err = errors.New("the store has no backup of this cluster")
	}
	return catalog, since, err
}

// describeBackup describes the newest trusted backup. backups has it first, and then all later ones.
func describeBackup(ctx context.Context, catalog *snapshot.Catalog, backups []*snapshot.Backup) (*recovery.Backup, error) {
	b := backups[0]
	cluster, err := strconv.ParseUint(b.Cluster.ID, 16, 64)
	if err != nil {
		return nil, err
	}
	found := &recovery.Backup{
		ID: b.ID, Name: catalog.Cluster, Cluster: cluster, Started: b.Started, Revision: b.Revision, Size: b.DB.Size,
		Last: salvage.Position{Term: b.RaftTerm, Index: b.RaftIndex}, Opens: true, Files: b.Files != nil, Log: logAfter(ctx, catalog, backups),
	}
	for _, m := range b.Members {
		found.Members = append(found.Members, m.Name)
	}
	if b.Encryption != nil {
		found.Keys = b.Encryption.Recipients
		found.Opens, err = catalog.Decrypts(ctx, b)
	}
	return found, err
}

// logAfter returns how far the log leads from the first of the backups.
func logAfter(ctx context.Context, catalog *snapshot.Catalog, backups []*snapshot.Backup) recovery.Log {
	b := backups[0]
	log := recovery.Log{Revision: b.Revision, Until: b.Started}
	h, err := replay.Of(ctx, catalog, b)
	if err != nil {
		log.Unread = err.Error()
		return log
	}
	for _, p := range h.Periods() {
		log.Revision, log.Until = p.Last, p.Until
	}
	if _, err := h.Now(); err != nil {
		log.Damage = err.Error()
	}
	if i := slices.IndexFunc(backups, func(later *snapshot.Backup) bool {
		return later.Cluster.Lineage == b.Cluster.Lineage && !later.Trusted()
	}); i >= 0 {
		log.Suspicion = "backup " + backups[i].ID + " " + backups[i].Suspicious
	}
	return log
}

// freeAt returns the free bytes on the disk of a directory, which may not exist yet.
func freeAt(dir string) int64 {
	free, err := diskspace.Free(dir)
	if err != nil && dir != "/" {
		return freeAt(filepath.Dir(dir))
	}
	return free
}

// lookAtEtcd returns how this host runs etcd, which data it has, and whether it serves.
func lookAtEtcd(ctx context.Context, setup *etcdflags.Setup) recovery.Etcd {
	value := func(name string) string { value, _ := etcdflags.Value(setup.Flags, name); return value }
	e := recovery.Etcd{
		Name: value("name"), PeerURLs: etcdflags.Values(setup.Flags, "initial-advertise-peer-urls"), ClientURLs: etcdflags.Values(setup.Flags, "advertise-client-urls"),
		DataDir: cmp.Or(host.PathOnHost(setup, value("data-dir")), datadir.Default), WALDir: host.PathOnHost(setup, value("wal-dir")),
	}
	if setup.Path != "" { // as etcd has them by default
		e.Name = cmp.Or(e.Name, host.DefaultName)
		e.PeerURLs, e.ClientURLs = orDefault(e.PeerURLs, host.DefaultPeerURL), orDefault(e.ClientURLs, "http://localhost:2379")
	}
	switch {
	case setup.Path == "":
	case setup.Image != "":
		e.Service, e.Enabled = membership.RenderStaticPod, setup.Path == etcdflags.Manifest && !host.IsStopped(ctx, "kubelet")
	default:
		e.Service, e.Enabled = membership.RenderSystemd, !host.IsStopped(ctx, "etcd")
	}
	files := datadir.In(e.DataDir)
	if _, err := os.Stat(e.WALDir); err == nil {
		files.WAL = e.WALDir
	}
	used := datadir.InUse(files.DB)
	e.Enabled = e.Enabled || used
	e.Data = dataIn(ctx, files, used)
	e.Kept = dataIn(ctx, datadir.In(filepath.Join(e.DataDir, runbook.Aside)), false)
	if e.Enabled {
		serving(ctx, setup.Flags, &e)
	}
	return e
}

func orDefault(values []string, other string) []string {
	if len(values) == 0 {
		return []string{other}
	}
	return values
}

// dataIn returns what the files of a member have, or nil if there are none.
func dataIn(ctx context.Context, files datadir.Files, used bool) *recovery.Data {
	owner, err := files.Owner()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	d := &recovery.Data{State: recovery.State{Cluster: owner.Cluster, Member: owner.Member}}
	lived := time.Time{}
	if err == nil {
		err = host.WithDB(files.DB, func(db *dbfile.File) error {
			content, err := db.Content(ctx)
			if err != nil {
				return err
			}
			last, err := db.LastRevision(ctx)
			if err != nil {
				return err
			}
			d.Members, d.Revision = content.Members, max(last, content.CompactRevision)
			d.Born, lived = bornIn(ctx, db), livedIn(ctx, db, last)
			d.Last, d.Written, err = salvage.LastEntry(files.WAL, content.RaftIndex)
			d.Pending = int64(max(d.Last.Index, content.RaftIndex) - content.RaftIndex)
			return err
		})
	}
	d.Busy = err != nil && used
	if err != nil && !used {
		d.Damage = err.Error()
	}
	if !lived.IsZero() { // without a quorum, a member still writes to its log that it wants to lead
		d.Written = lived
	}
	return d
}

// busyTimeout is how long an etcd or a kube-apiserver may take to answer on a host under load.
const busyTimeout = 5 * time.Second

// electionTimeout is how long a member may take to answer at all, and to get a leader if it has none.
const electionTimeout = 2 * time.Second

// serving adds the state of the cluster by its member on this host, if that has a quorum.
func serving(ctx context.Context, flags []string, e *recovery.Etcd) {
	config, source := host.FindEtcd(nil, flags, host.KubeadmPKI)
	if source == "" {
		config.Endpoints = []string{"http://" + host.DefaultEndpoint}
	}
	config.CommandTimeout = electionTimeout
	if config.Answers(ctx, config.Endpoints[0]) != nil {
		return
	}
	client, err := config.Dial(config.Endpoints[0])
	if err != nil {
		return
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, busyTimeout)
	defer cancel()
	status, err := client.Status(ctx, config.Endpoints[0])
	if err != nil {
		return
	}
	if status.Leader == 0 { // wait only for one election
		ctx, cancel = context.WithTimeout(ctx, electionTimeout)
		defer cancel()
	}
	list, err := client.MemberList(ctx) // linearizable, so that it needs a quorum
	if err != nil {
		return
	}
	e.Learner = status.IsLearner
	e.Serves = &recovery.State{Cluster: status.Header.ClusterId, Member: status.Header.MemberId, Revision: status.Header.Revision}
	for _, m := range list.Members {
		e.Serves.Members = append(e.Serves.Members, dbfile.Member{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, IsLearner: m.IsLearner})
	}
	if found, err := client.Get(ctx, systemNamespace, clientv3.WithSerializable()); err == nil && len(found.Kvs) > 0 {
		e.Serves.Born = createdAt(found.Kvs[0].Value)
	}
	if alarms, err := client.AlarmList(ctx); err == nil && len(alarms.Alarms) > 0 {
		e.Alarm = alarms.Alarms[0].Alarm.String()
	}
}

// systemNamespace is as old as Kubernetes in its cluster.
const systemNamespace = apiserver.DefaultEtcdPrefix + "/namespaces/kube-system"

func createdAt(value []byte) time.Time {
	var namespace corev1.Namespace
	if kubeobject.Decode(value, &namespace) != nil {
		return time.Time{}
	}
	return namespace.CreationTimestamp.Time
}

// errEnough ends an iteration.
var errEnough = errors.New("enough was read")

// bornIn returns when Kubernetes was installed in the cluster of a db. It was among the first things that the cluster has written.
func bornIn(ctx context.Context, db *dbfile.File) (born time.Time) {
	first, isKubernetes := 100_000, false
	_ = db.ForEachRecord(ctx, 0, func(r dbfile.Record) error { // an unreadable db has no time
		if string(r.Key) == systemNamespace && !r.Tombstone {
			born = createdAt(r.Value)
			return errEnough
		}
		isKubernetes = isKubernetes || strings.HasPrefix(string(r.Key), apiserver.DefaultEtcdPrefix+"/")
		if first--; first <= 0 && !isKubernetes {
			return errEnough
		}
		return nil
	})
	return born
}

// livedIn returns the newest time that a db has: that of a lease of Kubernetes, which are renewed all the time.
func livedIn(ctx context.Context, db *dbfile.File, revision int64) (newest time.Time) {
	const last = 5000
	_ = db.ForEachRecord(ctx, max(0, revision-last), func(r dbfile.Record) error { // an unreadable db has no time
		var lease coordinationv1.Lease
		if strings.Contains(string(r.Key), "/leases/") && kubeobject.Decode(r.Value, &lease) == nil && lease.Spec.RenewTime != nil && lease.Spec.RenewTime.After(newest) {
			newest = lease.Spec.RenewTime.Time
		}
		return nil
	})
	return newest
}

// neighboursIn returns the hosts of the control plane by a db: those of members, and those of kube-apiservers, which renew a key every 10 seconds.
func neighboursIn(ctx context.Context, db *dbfile.File) (all []recovery.Neighbour) {
	content, err := db.Content(ctx)
	if err != nil {
		return nil
	}
	for _, m := range content.Members {
		for _, host := range etcdclient.Hosts(m.PeerURLs...) {
			all = append(all, recovery.Neighbour{Address: host, Member: m.Name})
		}
	}
	last, err := db.LastRevision(ctx)
	if err != nil {
		return all
	}
	const newest = 50_000
	_ = db.ForEachRecord(ctx, max(0, last-newest), func(r dbfile.Record) error { // the rest of an unreadable db has none
		address, found := strings.CutPrefix(string(r.Key), apiserver.DefaultEtcdPrefix+"/masterleases/")
		if !found {
			return nil
		}
		i := slices.IndexFunc(all, func(n recovery.Neighbour) bool { return n.Address == address })
		if i < 0 {
			i, all = len(all), append(all, recovery.Neighbour{Address: address})
		}
		all[i].APIServer = true
		return nil
	})
	return all
}

// neighboursOf returns the hosts that settings name. They can be those of long ago.
func neighboursOf(flags, servers []string) (all []recovery.Neighbour) {
	for _, member := range etcdflags.Values(flags, "initial-cluster") {
		name, url, _ := strings.Cut(member, "=")
		for _, host := range etcdclient.Hosts(url) {
			all = append(all, recovery.Neighbour{Address: host, Member: name, Setting: true})
		}
	}
	for _, address := range etcdclient.Hosts(servers...) {
		if !host.IsLocal("https://" + net.JoinHostPort(address, "2379")) {
			all = append(all, recovery.Neighbour{Address: address, Setting: true})
		}
	}
	return all
}

func lookAtAPIServer(ctx context.Context) (a recovery.APIServer) {
	f := host.FindAPIServer()
	if f == nil {
		return a
	}
	a.File, a.Servers = f.Path, f.Servers
	a.Stacked = !slices.ContainsFunc(f.Servers, func(url string) bool { return !host.IsLocal(url) })
	a.Enabled = f.Form == "static-pod" && f.Path != host.StoppedAPIServer || restore.CheckNoAPIServer(ctx, "") != nil
	if a.Enabled {
		ctx, cancel := context.WithTimeout(ctx, busyTimeout)
		defer cancel()
		a.Ready = apiserver.NewProber(f).Ready(ctx, apiserver.OwnAddress(f)) == nil
	}
	return a
}

func lookForKubeadm() (k recovery.Kubeadm) {
	_, err := exec.LookPath("kubeadm")
	exists := func(name string) bool { _, err := os.Stat(filepath.Join(host.KubeadmPKI, name)); return err == nil }
	k.Program = err == nil
	k.Authorities = exists("ca.key") && exists("etcd/ca.key")
	k.Certificates = exists("apiserver.crt") && exists("apiserver-etcd-client.crt")
	return k
}

// expired returns the certificates of this host that are not valid now.
func expired(setup *etcdflags.Setup) (all []string) {
	names := []string{"/var/lib/kubelet/pki/kubelet-client-current.pem", host.KubeadmPKI + "/apiserver.crt", host.KubeadmPKI + "/apiserver-etcd-client.crt"}
	for _, flag := range []string{"cert-file", "peer-cert-file"} {
		if name, set := etcdflags.Value(setup.Flags, flag); set {
			names = append(names, name)
		}
	}
	for _, name := range names {
		data, err := os.ReadFile(name)
		if err != nil {
			continue
		}
		for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
			if block.Type != "CERTIFICATE" {
				continue
			}
			if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
				if why := etcdclient.OutOfDate(cert); why != "" {
					all = append(all, name+" "+why)
				}
			}
			break // CAs follow
		}
	}
	return all
}

// observeHost fills in what the host of this process shows. It changes nothing on the host.
func observeHost(ctx context.Context, h *recovery.Host) (err error) {
	if h.Name, err = os.Hostname(); err != nil {
		return err
	}
	own, err := host.Addresses()
	if err != nil {
		return err
	}
	h.Addresses = slices.DeleteFunc(own, func(address string) bool {
		ip := net.ParseIP(address)
		return ip == nil || ip.IsLoopback() || ip.IsLinkLocalUnicast()
	})
	setup := etcdflags.OfHost("/")
	h.Etcd = lookAtEtcd(ctx, setup)
	h.Free = freeAt(h.Etcd.DataDir)
	h.APIServer = lookAtAPIServer(ctx)
	h.Kubeadm = lookForKubeadm()
	h.Expired = expired(setup)
	for _, dir := range []string{h.Etcd.DataDir, filepath.Join(h.Etcd.DataDir, runbook.Aside)} {
		_ = host.WithDB(datadir.In(dir).DB, func(db *dbfile.File) error { // without a db, something else may name them
			h.Others = append(h.Others, neighboursIn(ctx, db)...)
			return nil
		})
	}
	h.Others = append(h.Others, neighboursOf(setup.Flags, h.APIServer.Servers)...)
	return nil
}

// lacksMembers reports whether the backup has a member whose address only its db can tell.
func lacksMembers(h *recovery.Host) bool {
	return h.Backup != nil && h.Backup.Opens && slices.ContainsFunc(h.Backup.Members, func(name string) bool {
		return !slices.ContainsFunc(h.Others, func(n recovery.Neighbour) bool { return n.Member == name })
	})
}
