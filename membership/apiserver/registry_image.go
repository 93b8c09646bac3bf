package apiserver

import (
	"cmp"
	"context"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/kubeobject"
)

// EtcdImage returns the container image for a new member that runs the given etcd version, such as "3.6.5". It takes
// the image from the existing members' static pods, and prefers a tag with that version. If there are no such pods, it
// uses kubeadm's configuration. It returns "" if etcd stores neither source.
func (r *EtcdRegistry) EtcdImage(ctx context.Context, version string) (string, error) {
	var pods, config *clientv3.GetResponse
	if err := r.do(ctx, func(ctx context.Context, kv clientv3.KV) (err error) {
		pods, err = kv.Get(ctx, r.prefix+"pods/kube-system/etcd-", clientv3.WithPrefix())
		if err == nil {
			config, err = kv.Get(ctx, r.prefix+"configmaps/kube-system/kubeadm-config")
		}
		return err
	}); err != nil {
		return "", err
	}

	if image := imageOfPods(pods.Kvs, version); image != "" || len(config.Kvs) == 0 {
		return image, nil
	}
	return imageOfKubeadm(config.Kvs[0].Value, version), nil
}

func imageOfPods(kvs []*mvccpb.KeyValue, version string) (image string) {
	for _, kv := range kvs {
		var pod corev1.Pod
		err := kubeobject.Decode(kv.Value, &pod)
		if err != nil || len(pod.Spec.Containers) == 0 {
			continue
		}
		if _, static := pod.Annotations[corev1.MirrorPodAnnotationKey]; !static || pod.Name != "etcd-"+pod.Spec.NodeName {
			continue
		}

		podImage := pod.Spec.Containers[0].Image
		if strings.Contains(podImage, ":"+version) || strings.Contains(podImage, ":v"+version) {
			return podImage
		}
		image = cmp.Or(image, podImage)
	}
	return image
}

// imageOfKubeadm returns the etcd image that kubeadm would use with the given ConfigMap. It mirrors GetEtcdImage in
// Kubernetes' cmd/kubeadm/app/images. kubeadm's default tag is the version followed by "-0".
func imageOfKubeadm(object []byte, version string) string {
	var configMap corev1.ConfigMap
	if err := kubeobject.Decode(object, &configMap); err != nil {
		return ""
	}

	var config struct {
		ImageRepository string
		Etcd            struct {
			Local *struct{ ImageRepository, ImageTag string }
		}
	}
	err := yaml.Unmarshal([]byte(configMap.Data["ClusterConfiguration"]), &config)
	if err != nil || config.Etcd.Local == nil {
		return ""
	}

	local := config.Etcd.Local
	return cmp.Or(local.ImageRepository, config.ImageRepository, "registry.k8s.io") + "/etcd:" + cmp.Or(local.ImageTag, version+"-0")
}
