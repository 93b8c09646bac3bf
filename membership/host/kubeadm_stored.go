package host

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/etcdha/etcdha/internal/kubeobject"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

const (
	// ControlPlaneRole is the key of the label and of the taint that kubeadm gives a control-plane node.
	ControlPlaneRole = kubeobject.ControlPlaneRole

	// endpointAnnotation is where kubeadm records the address and the port of a kube-apiserver, on its Pod.
	endpointAnnotation = "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint"
)

// KubeadmCluster holds the information about a kubeadm setup that is stored in the cluster itself.
type KubeadmCluster struct {
	Configuration string           // the ClusterConfiguration, or "" if kubeadm did not set up the cluster
	Kubelet       string           // the KubeletConfiguration, or ""
	APIServers    []netip.AddrPort // kube-apiserver endpoints, the most recently changed Pod first
	Runtimes      []string         // the container runtimes of the control-plane nodes, such as containerd
	Untainted     bool             // the cluster has control-plane nodes, and none has the control-plane taint

	// Encryption has the encryption settings of the kube-apiserver Pods, in the order of APIServers.
	Encryption []KubeadmEncryption
}

// ReadKubeadmCluster reads the kubeadm setup from a db at a revision. prefix is kube-apiserver's --etcd-prefix, and
// decrypt decrypts values that are encrypted at rest.
func ReadKubeadmCluster(
	ctx context.Context, db *dbfile.File, revision int64, prefix string, decrypt func(key, value []byte) ([]byte, error),
) (*KubeadmCluster, error) {
	c := new(KubeadmCluster)
	tainted := false
	err := db.ForEachLiveAt(ctx, revision, func(r dbfile.Record) (err error) {
		decode := func(object any) error {
			value, err := decrypt(r.Key, r.Value)
			if err == nil {
				err = kubeobject.Decode(value, object)
			}
			if err != nil {
				return fmt.Errorf("read %s: %w", r.Key, err)
			}
			return nil
		}

		var config corev1.ConfigMap
		switch key, _ := strings.CutPrefix(string(r.Key), strings.TrimSuffix(prefix, "/")+"/"); {
		case key == "configmaps/kube-system/kubeadm-config":
			err = decode(&config)
			c.Configuration = config.Data["ClusterConfiguration"]
		case key == "configmaps/kube-system/kubelet-config":
			err = decode(&config)
			c.Kubelet = config.Data["kubelet"]
		case strings.HasPrefix(key, "pods/kube-system/kube-apiserver-"):
			var pod corev1.Pod
			err = decode(&pod)
			c.Encryption = append(encryptionOf(&pod), c.Encryption...)
			if endpoint, invalid := netip.ParseAddrPort(pod.Annotations[endpointAnnotation]); invalid == nil {
				c.APIServers = slices.Insert(c.APIServers, 0, endpoint)
			}
		case strings.HasPrefix(key, "minions/"):
			var node corev1.Node
			err = decode(&node)
			if _, marked := node.Labels[ControlPlaneRole]; marked {
				tainted = tainted || slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == ControlPlaneRole })
				c.Untainted = !tainted
				c.addRuntime(&node)
			}
		}
		return err
	})
	return c, err
}

func (c *KubeadmCluster) addRuntime(node *corev1.Node) {
	if name, _, ok := strings.Cut(node.Status.NodeInfo.ContainerRuntimeVersion, "://"); ok && !slices.Contains(c.Runtimes, name) {
		c.Runtimes = append(c.Runtimes, name)
	}
}
