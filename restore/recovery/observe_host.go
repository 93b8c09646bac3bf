package recovery

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/datadir"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/etcdflags"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/runbook"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Observe fills in what the host of this process shows. It changes nothing on the host.
func (h *Host) Observe(ctx context.Context) (err error) {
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
	h.Etcd = observeEtcd(ctx, setup)
	h.Free = freeAt(h.Etcd.DataDir)
	h.APIServer = observeAPIServer(ctx)
	h.Kubeadm = observeKubeadm()
	if err := host.CheckManifests("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"); err != nil {
		h.Invalid = err.Error()
	}
	h.Expired = expiredCertificates(setup)
	for _, dir := range []string{h.Etcd.DataDir, filepath.Join(h.Etcd.DataDir, runbook.Aside)} {
		_ = dbfile.View(datadir.In(dir).DB, func(db *dbfile.File) error { // without a db, something else may name them
			h.Others = append(h.Others, NeighboursIn(ctx, db)...)
			return nil
		})
	}
	h.Others = append(h.Others, neighboursOf(setup.Flags, h.APIServer.Servers)...)
	return nil
}

// LacksMembers reports whether the backup has a member whose address only its db can tell.
func (h *Host) LacksMembers() bool {
	return h.Backup != nil && h.Backup.Opens && slices.ContainsFunc(h.Backup.Members, func(name string) bool {
		return !slices.ContainsFunc(h.Others, func(n Neighbour) bool { return n.Member == name })
	})
}

// freeAt returns the free bytes on the disk of a directory, which may not exist yet.
func freeAt(dir string) int64 {
	free, err := diskspace.Free(dir)
	if err != nil && dir != "/" {
		return freeAt(filepath.Dir(dir))
	}
	return free
}

// neighboursOf returns the hosts that settings name. They can be those of long ago.
func neighboursOf(flags, servers []string) (all []Neighbour) {
	for _, member := range etcdflags.Values(flags, "initial-cluster") {
		name, url, _ := strings.Cut(member, "=")
		for _, host := range etcdclient.Hosts(url) {
			all = append(all, Neighbour{Address: host, Member: name, Setting: true})
		}
	}
	for _, address := range etcdclient.Hosts(servers...) {
		if !host.IsLocal("https://" + net.JoinHostPort(address, "2379")) {
			all = append(all, Neighbour{Address: address, Setting: true})
		}
	}
	return all
}

func observeAPIServer(ctx context.Context) (a APIServer) {
	f := host.FindAPIServer()
	if f == nil {
		return a
	}
	a.File, a.Servers = f.Path, f.Servers
	a.Stacked = host.IsStacked(f)
	a.Enabled = f.Form == "static-pod" && f.Path != host.StoppedAPIServer || host.APIServer(ctx)[0].Runs(ctx)
	a.Aside = a.Enabled && f.Path == host.StoppedAPIServer
	if a.Enabled {
		ctx, cancel := context.WithTimeout(ctx, busyTimeout)
		defer cancel()
		a.Ready = host.APIServerReady(ctx, f) == nil
	}
	return a
}

func observeKubeadm() (k Kubeadm) {
	_, err := exec.LookPath("kubeadm")
	exists := func(names ...string) bool {
		return !slices.ContainsFunc(names, func(name string) bool { _, err := os.Stat(name); return err != nil })
	}
	k.Program = err == nil
	k.Authorities = exists(host.KubeadmPKI+"/ca.key", host.KubeadmPKI+"/etcd/ca.key")
	k.Certificates = exists(host.KubeadmPKI+"/apiserver.crt", host.KubeadmPKI+"/apiserver-etcd-client.crt")
	k.Kubelet = exists(host.KubeletKubeconfig, host.KubeletSettings)
	k.Embedded = exists(host.KubeletCertificate) && host.EmbeddedKubeletCertificate() != nil
	return k
}

// expiredCertificates returns the certificates of this host that are not valid now.
func expiredCertificates(setup *etcdflags.Setup) (all []string) {
	kubelet, embedded := host.KubeletCertificate, host.EmbeddedKubeletCertificate()
	if embedded != nil { // kubelet starts with that one
		kubelet = host.KubeletKubeconfig
	}
	names := []string{kubelet, host.KubeadmPKI + "/apiserver.crt", host.KubeadmPKI + "/apiserver-etcd-client.crt"}
	for _, flag := range []string{"cert-file", "peer-cert-file"} {
		if name, set := etcdflags.Value(setup.Flags, flag); set {
			names = append(names, name)
		}
	}
	for _, name := range names {
		data, _ := os.ReadFile(name) // a missing file has no certificate
		if name == host.KubeletKubeconfig {
			data = embedded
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
