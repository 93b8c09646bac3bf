package apiserver

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// These constants locate the ClusterConfiguration from which kubeadm generates its manifests.
const (
	kubeadmConfig     = "ConfigMap kube-system/kubeadm-config"
	kubeadmConfigPath = "/api/v1/namespaces/kube-system/configmaps/kubeadm-config"
	kubeadmConfigKey  = "ClusterConfiguration"
)

var (
	// ErrNoKubeadm means that the cluster was not set up by kubeadm, so that no kubeadm
	// upgrade will rewrite its manifests.
	ErrNoKubeadm = errors.New("the cluster has no " + kubeadmConfig)

	// ErrKubeadmStacked means that kubeadm's configuration describes a stacked etcd.
	ErrKubeadmStacked = errors.New(
		kubeadmConfig + " says that etcd is stacked, so kubeadm upgrade would point this apiserver at 127.0.0.1 again")

	// ErrKubeadmExternal means that kubeadm's configuration describes an external etcd.
	ErrKubeadmExternal = errors.New(
		kubeadmConfig + " says that etcd is external, so kubeadm upgrade would point this apiserver at the external endpoints again")

	// ErrKubeadmLoopback means that a server list was not written to kubeadm's configuration, because it has a loopback
	// address that other hosts cannot use.
	ErrKubeadmLoopback = errors.New(kubeadmConfig + " was not changed, because this host's list of etcd servers has a loopback address. " +
		"All hosts share that configuration, and the other hosts cannot use the address")
)

// topologyHint returns the hint for [ErrKubeadmStacked] or [ErrKubeadmExternal]. kubeadm's configuration says whether etcd is
// stacked or external, and all hosts share that configuration. Changing the server list of a single apiserver therefore leaves
// that setting alone.
func topologyHint(wanted string) advice.Hint {
	return advice.Commandf("etcdha apiserver rewire --topology %[1]s  # after each kubeadm upgrade on this host, run this again. "+
		"Or change kubeadm's configuration for all hosts: etcdha apiserver kubeadm --topology %[1]s", wanted).Hint()
}

// loopbackHint is the hint for [ErrKubeadmLoopback].
var loopbackHint = advice.Hintf("%s: make sure that etcd.external.endpoints lists all members", EditKubeadmConfig)

// EditKubeadmConfig opens kubeadm's configuration in an editor.
const EditKubeadmConfig advice.Command = "kubectl -n kube-system edit configmap kubeadm-config"

// ConfigMap is kubeadm's configuration in the cluster.
type ConfigMap struct {
	// File is the parsed ClusterConfiguration, which lists the endpoints of the external etcd.
	File *etcdservers.File

	object map[string]any
}

// KubeadmConfig reads kubeadm's configuration. It returns [ErrNoKubeadm] if the configuration does not exist, and
// [ErrKubeadmStacked] if it describes no external etcd.
func (c *KubeClient) KubeadmConfig(ctx context.Context) (*ConfigMap, error) {
	object, text, err := c.clusterConfiguration(ctx)
	if err != nil {
		return nil, err
	}

	var config struct{ Etcd struct{ External any } }
	if err := yaml.Unmarshal([]byte(text), &config); err != nil {
		return nil, fmt.Errorf("%s: %w", kubeadmConfig, err)
	}
	if config.Etcd.External == nil {
		return nil, fail.WithHint(ErrKubeadmStacked, "%s", topologyHint("external"))
	}

	m := &ConfigMap{object: object}
	m.File, err = etcdservers.ReadKubeadm(kubeadmConfig, []byte(text))
	if err != nil {
		return nil, err
	}
	return m, nil
}

// CheckKubeadmStacked returns [ErrKubeadmExternal] if kubeadm's configuration describes an external etcd. In that case,
// kubeadm upgrade would switch an apiserver that uses its local (stacked) member back to the external servers.
func (c *KubeClient) CheckKubeadmStacked(ctx context.Context) error {
	_, err := c.KubeadmConfig(ctx)
	switch {
	case errors.Is(err, ErrNoKubeadm), errors.Is(err, ErrKubeadmStacked):
		return nil
	case err != nil:
		return err
	}
	return fail.WithHint(ErrKubeadmExternal, "%s", topologyHint("stacked"))
}

// maxUpdateAttempts limits the attempts to update the ConfigMap when they conflict with concurrent changes.
const maxUpdateAttempts = 5

// UpdateKubeadmConfig writes the endpoints of the external etcd to kubeadm's configuration, so that kubeadm upgrade
// uses them in its manifests. It reports whether anything changed.
//
// It does nothing if there is no configuration, or if only the order of the URLs differs. It returns
// [ErrKubeadmLoopback] if the list has a loopback address.
func (c *KubeClient) UpdateKubeadmConfig(ctx context.Context, servers []string) (bool, error) {
	var err error
	for range maxUpdateAttempts {
		var m *ConfigMap
		m, err = c.KubeadmConfig(ctx)
		if err != nil {
			if errors.Is(err, ErrNoKubeadm) {
				return false, nil
			}
			return false, err
		}

		if SameServers(m.File.Servers, servers) {
			return false, nil
		}
		if slices.ContainsFunc(servers, func(s string) bool { return parseServer(s).isLoopback() }) {
			return false, fail.WithHint(ErrKubeadmLoopback, "%s", loopbackHint)
		}

		text, refused := m.File.With(servers)
		if refused != nil {
			return false, refused
		}
		err = c.putClusterConfiguration(ctx, m.object, string(text))
		if !isStatus(err, http.StatusConflict) {
			return err == nil, err
		}
	}
	return false, err
}

func isStatus(err error, code int) bool {
	status, ok := errors.AsType[*statusError](err)
	return ok && status.code == code
}

// withPermissionHint adds a hint to an error about missing permissions.
func withPermissionHint(err error) error {
	if isStatus(err, http.StatusForbidden) || isStatus(err, http.StatusUnauthorized) {
		return fail.WithHint(err, "use a kubeconfig with permission to get and update that ConfigMap, such as kubeadm's admin.conf")
	}
	return err
}
