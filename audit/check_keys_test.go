package audit

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestKeyFilesHaveThePathsOfTheHost(t *testing.T) {
	source := corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/home/ops/enc"}}
	pod := &corev1.Pod{Spec: corev1.PodSpec{Volumes: []corev1.Volume{{Name: "enc", VolumeSource: source}}}}
	c := component{
		args:   []string{"--client-ca-file=/pki/ca.crt", "--encryption-provider-config=/enc/e.yaml"},
		mounts: mountsOf(pod, &corev1.Container{VolumeMounts: []corev1.VolumeMount{{Name: "enc", MountPath: "/enc/"}}}),
	}
	if got := c.keyFiles(); !slices.Equal(got, []string{"/pki/ca.crt", "/home/ops/enc/e.yaml"}) {
		t.Error(got)
	}
}
