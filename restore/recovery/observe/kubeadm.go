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

// kubeadmServers returns the endpoints of etcd.external in kubeadm's ConfigMap, or none if that cannot be read.
func kubeadmServers(value []byte) []string {
	var config corev1.ConfigMap
	if kubeobject.Decode(value, &config) != nil {
		return nil
	}
	settings, err := (&host.KubeadmCluster{Configuration: config.Data["ClusterConfiguration"]}).Settings()
	if err != nil || settings.External == nil {
		return nil
	}
	return settings.External.Endpoints
}

func askKubeadmServers(ctx context.Context, client clientv3.KV) []string {
	found, err := client.Get(ctx, kubeadmConfig)
	if err != nil || len(found.Kvs) == 0 {
		return nil
	}
	return kubeadmServers(found.Kvs[0].Value)
}

func readKubeadmServers(ctx context.Context, db *dbfile.File, s *recovery.State) error {
	return db.ForEachRecord(ctx, 0, func(r dbfile.Record) error {
		if string(r.Key) == kubeadmConfig {
			s.KubeadmServers = kubeadmServers(r.Value)
		}
		return nil
	})
}
