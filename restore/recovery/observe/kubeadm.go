package observe

import (
	"context"
	"os"
	"os/exec"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"

	"github.com/etcdha/etcdha/internal/kubeobject"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

const kubeadmConfig = registry + "configmaps/kube-system/kubeadm-config"

func kubeadmOf() (k recovery.Kubeadm) {
	_, err := exec.LookPath("kubeadm")
	exists := func(names ...string) bool {
		return !slices.ContainsFunc(names, func(name string) bool { _, err := os.Stat(name); return err != nil })
	}
	dir := host.CertificatesDir()
	if dir != host.KubeadmPKI {
		k.CertificatesDir = dir
	}
	k.Program, k.CA = err == nil, exists(dir+"/ca.key")
	k.Authorities = k.CA && exists(dir+"/etcd/ca.key")
	hasEtcdClient := exists(dir+"/apiserver-etcd-client.crt") || !exists(dir+"/etcd/server.crt") // kubeadm writes both, or neither
	k.Certificates = exists(dir+"/apiserver.crt") && hasEtcdClient
	k.Kubelet = exists(host.KubeletKubeconfig, host.KubeletSettings)
	k.Embedded = exists(host.KubeletCertificate) && host.EmbeddedKubeletCertificate() != nil
	return k
}

// setKubeadmServers sets the endpoints of etcd.external by kubeadm's ConfigMap.
func setKubeadmServers(s *recovery.State, value []byte) {
	var config corev1.ConfigMap
	undecoded := kubeobject.Decode(value, &config)
	settings, err := (&host.KubeadmCluster{Configuration: config.Data["ClusterConfiguration"]}).Settings()
	s.KubeadmServers, s.KubeadmUnread = nil, undecoded != nil || err != nil
	if settings.External != nil {
		s.KubeadmServers = settings.External.Endpoints
	}
}

func askKubeadmServers(ctx context.Context, client clientv3.KV, s *recovery.State) {
	if found, err := client.Get(ctx, kubeadmConfig); err != nil {
		s.KubeadmUnread = true
	} else if len(found.Kvs) > 0 {
		setKubeadmServers(s, found.Kvs[0].Value)
	}
}

func readKubeadmServers(ctx context.Context, db *dbfile.File, s *recovery.State) error {
	return db.ForEachRecord(ctx, 0, func(r dbfile.Record) error {
		if string(r.Key) == kubeadmConfig {
			setKubeadmServers(s, r.Value)
		}
		return nil
	})
}
