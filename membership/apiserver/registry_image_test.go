package apiserver

import (
	"encoding/json"
	"fmt"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	corev1 "k8s.io/api/core/v1"
)

func TestImageOfTheOtherMembers(t *testing.T) {
	pod := func(name, annotation, image string) *mvccpb.KeyValue {
		return &mvccpb.KeyValue{
			Value: fmt.Appendf(nil,
				`{"metadata": {"name": %q, "annotations": {%q: "1"}}, "spec": {"nodeName": "cp1", "containers": [{"image": %q}]}}`,
				name, annotation, image),
		}
	}
	pods := []*mvccpb.KeyValue{
		{Value: []byte("k8s:enc:aescbc:v1:key:...")},
		pod("etcd-cp1", "not-static", "app/etcd:3.6.5"),
		pod("etcd-events-cp1", corev1.MirrorPodAnnotationKey, "events/etcd:3.6.5"),
		pod("etcd-cp1", corev1.MirrorPodAnnotationKey, "mirror.example/etcd:3.6.4-0"),
		pod("etcd-cp1", corev1.MirrorPodAnnotationKey, "mirror.example/etcd:3.6.5-1"),
	}
	for version, want := range map[string]string{"3.6.5": "mirror.example/etcd:3.6.5-1", "3.7.4": "mirror.example/etcd:3.6.4-0"} {
		if got := imageOfPods(pods, version); got != want {
			t.Errorf("%s: got %q, want %q", version, got, want)
		}
	}
}

func TestImageOfKubeadm(t *testing.T) {
	for config, want := range map[string]string{
		"imageRepository: mirror.example/k8s\netcd: {local: {dataDir: /var/lib/etcd}}":                       "mirror.example/k8s/etcd:3.6.5-0",
		"imageRepository: mirror.example\netcd: {local: {imageRepository: own.example, imageTag: v3.6.5-7}}": "own.example/etcd:v3.6.5-7",
		"etcd: {external: {endpoints: ['https://10.0.0.1:2379']}}":                                           "",
	} {
		object, err := json.Marshal(corev1.ConfigMap{Data: map[string]string{"ClusterConfiguration": config}})
		if got := imageOfKubeadm(object, "3.6.5"); err != nil || got != want {
			t.Errorf("%q: got %q, %v, want %q", config, got, err, want)
		}
	}
}
