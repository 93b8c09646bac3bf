package observe

import (
	"bytes"
	"context"
	"maps"
	"os"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"

	"github.com/etcdha/etcdha/internal/kubeobject"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

const kubeadmConfig = registry + "configmaps/kube-system/kubeadm-config"

func kubeadmOf() (k recovery.Kubeadm) {
	exists := func(names ...string) bool {
		for _, name := range names {
			if _, err := os.Stat(name); err != nil {
				return false
			}
		}
		return true
	}

	dir := host.CertificatesDir()
	if dir != host.KubeadmPKI {
		k.CertificatesDir = dir
	}

	k.Program = kubeadm.IsInstalled()
	k.CA = exists(dir + "/ca.key")
	k.Authorities = k.CA && exists(dir+"/etcd/ca.key")
	k.LacksShared = !exists(dir+"/sa.key", dir+"/front-proxy-ca.crt")

	// kubeadm writes apiserver-etcd-client.crt and etcd/server.crt together, or writes neither. The client certificate
	// therefore counts as missing only if the server certificate exists.
	hasEtcdClient := exists(dir+"/apiserver-etcd-client.crt") || !exists(dir+"/etcd/server.crt")
	k.Certificates = exists(dir+"/apiserver.crt") && hasEtcdClient

	k.Kubelet = exists(host.KubeletKubeconfig, host.KubeletSettings)
	k.Embedded = exists(host.KubeletCertificate) && host.EmbeddedKubeletCertificate() != nil
	return k
}

// setKubeadmServers sets s.KubeadmServers and the related fields from the encoded kubeadm-config ConfigMap.
func setKubeadmServers(s *recovery.State, value []byte) {
	if kubeobject.Decode(value, new(corev1.ConfigMap)) != nil {
		keys := kubernetes.KeysIn(readIfAny(host.EncryptionFile(host.FindAPIServer())))
		value, _ = keys.Decrypt([]byte(kubeadmConfig), value) // a failure returns nil, which fails to decode below
	}

	var config corev1.ConfigMap
	undecoded := kubeobject.Decode(value, &config)
	settings, err := (&host.KubeadmCluster{Configuration: config.Data["ClusterConfiguration"]}).Settings()

	s.KubeadmServers = nil
	s.KubeadmUnread = undecoded != nil || err != nil
	if !s.KubeadmUnread {
		s.CertificatesDir = settings.CertificatesDir
	}
	if settings.External != nil {
		s.KubeadmServers = settings.External.Endpoints
	}
}

func queryKubeadmServers(ctx context.Context, client clientv3.KV, s *recovery.State) {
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

// decryptKubeadm finds the host file that decrypts kubeadm's settings, and reads the settings. It checks both
// kubeadm-config and kubelet-config, because only one of them may be encrypted: after encryption is enabled, a ConfigMap
// stays unencrypted until it is next written.
func decryptKubeadm(ctx context.Context, c *recovery.Content, db *dbfile.File, files map[string][]byte) error {
	return db.ForEachRecord(ctx, 0, func(r dbfile.Record) error {
		isKubeadm := string(r.Key) == kubeadmConfig
		if !isKubeadm && string(r.Key) != registry+"configmaps/kube-system/kubelet-config" {
			return nil
		}

		for _, name := range slices.Sorted(maps.Keys(files)) {
			plain, err := kubernetes.KeysIn(files[name]).Decrypt(r.Key, r.Value)
			if err == nil && !bytes.Equal(plain, r.Value) {
				c.KubeadmKeys = name
			}
			if err == nil && isKubeadm {
				setKubeadmServers(&c.State, plain)
			}
		}
		return nil
	})
}
