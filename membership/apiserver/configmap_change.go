package apiserver

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
)

// clusterConfiguration returns kubeadm's ConfigMap and the text of its ClusterConfiguration. It returns [ErrNoKubeadm]
// if either is missing.
func (c *KubeClient) clusterConfiguration(ctx context.Context) (object map[string]any, text string, err error) {
	if err := c.do(ctx, http.MethodGet, kubeadmConfigPath, nil, &object); err != nil {
		if isStatus(err, http.StatusNotFound) {
			return nil, "", ErrNoKubeadm
		}
		return nil, "", withPermissionHint(fmt.Errorf("read %s: %w", kubeadmConfig, err))
	}

	data, _ := object["data"].(map[string]any)
	text, ok := data[kubeadmConfigKey].(string)
	if !ok {
		return nil, "", ErrNoKubeadm
	}
	return object, text, nil
}

// putClusterConfiguration writes the ConfigMap back with a new ClusterConfiguration. The object includes its
// resourceVersion, so the apiserver rejects the write if the ConfigMap has changed since it was read.
func (c *KubeClient) putClusterConfiguration(ctx context.Context, object map[string]any, text string) error {
	object["data"].(map[string]any)[kubeadmConfigKey] = text
	body, err := json.Marshal(object)
	if err != nil {
		return fmt.Errorf("change %s: %w", kubeadmConfig, err)
	}

	var changed map[string]any
	if err := c.do(ctx, http.MethodPut, kubeadmConfigPath, body, &changed); err != nil {
		return withPermissionHint(fmt.Errorf("change %s: %w", kubeadmConfig, err))
	}
	return nil
}

// ChangeClusterConfiguration applies an edit function to kubeadm's configuration in the cluster, and reports whether anything
// changed. After a conflict with a concurrent update, it calls the function again. It returns [ErrNoKubeadm] if the configuration
// does not exist.
func (c *KubeClient) ChangeClusterConfiguration(ctx context.Context, change func(string) (string, error)) (bool, error) {
	var conflict error
	for range maxUpdateAttempts {
		object, before, err := c.clusterConfiguration(ctx)
		if err != nil {
			return false, err
		}

		after, err := change(before)
		if err != nil || after == before {
			return false, err
		}

		conflict = c.putClusterConfiguration(ctx, object, after)
		if !isStatus(conflict, http.StatusConflict) {
			return conflict == nil, conflict
		}
	}
	return false, conflict
}
