package cri_test

import (
	"testing"
	"testing/fstest"

	"github.com/etcdha/etcdha/internal/node/cri"
)

func TestSocket(t *testing.T) {
	const flags, instance, config = "var/lib/kubelet/kubeadm-flags.env", "var/lib/kubelet/instance-config.yaml", "var/lib/kubelet/config.yaml"
	for _, c := range []struct {
		name  string
		files map[string]string
		want  string
	}{
		{"a flag before the configuration", map[string]string{
			flags:  `KUBELET_KUBEADM_ARGS="--container-runtime-endpoint=unix:///var/run/crio/crio.sock --pod-infra-container-image=pause"`,
			config: "containerRuntimeEndpoint: unix:///other.sock\n",
		}, "/var/run/crio/crio.sock"},
		{
			"the instance, with CRLF",
			map[string]string{flags: `KUBELET_KUBEADM_ARGS=""`, instance: "containerRuntimeEndpoint: \"unix:///run/own.sock\"\r\n"},
			"/run/own.sock",
		},
		{"an empty key and a comment", map[string]string{
			config: "containerRuntimeEndpoint: \"\"\n# containerRuntimeEndpoint: unix:///old.sock\n" +
				"staticPodPath: /etc/kubernetes/manifests\n",
			"etc/crictl.yaml": "image-endpoint: unix:///images.sock\nruntime-endpoint: /run/k3s/containerd.sock\n",
		}, "/run/k3s/containerd.sock"},
		{"only the socket", map[string]string{"run/crio/crio.sock": ""}, "/run/crio/crio.sock"},
		{"no runtime", nil, ""},
	} {
		root := fstest.MapFS{}
		for name, text := range c.files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := cri.Socket(root); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestChooseBetweenTwoRuntimes(t *testing.T) {
	const containerd, docker = "/run/containerd/containerd.sock", "/run/cri-dockerd.sock"
	for _, c := range []struct {
		name, crictl string
		runtimes     []string
		want         string // "": an error
	}{
		{"the host before the old Nodes", docker, []string{"containerd"}, docker},
		{"the old Nodes", "", []string{"docker"}, docker},
		{"an outdated setting", "/run/dockershim.sock", []string{"containerd"}, containerd},
		{"old Nodes with both", "", []string{"docker", "containerd"}, ""},
		{"no evidence", "", nil, ""},
	} {
		root := fstest.MapFS{containerd[1:]: {}, docker[1:]: {}, "etc/crictl.yaml": {Data: []byte("runtime-endpoint: " + c.crictl)}}
		if got, err := cri.Choose(root, c.runtimes); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s: got %q, %v, want %q", c.name, got, err, c.want)
		}
	}
	if got, err := cri.Choose(fstest.MapFS{containerd[1:]: {}}, []string{"docker"}); got != "" || err != nil {
		t.Errorf("with one socket: %q, %v", got, err)
	}
}
