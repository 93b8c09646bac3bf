package staticpod

import (
	"testing"
	"testing/fstest"
)

func TestKubeletIsReadFromItsUnit(t *testing.T) {
	for flags, want := range map[string]Kubelet{
		"--config=" + KubeletSettings: {}, // the package is installed, and kubeadm has not run
		"--config=/etc/alone.conf":    {Dir, "unix:///a.sock"},
		"$ARGS":                       {Dir, "unix:///a.sock"},
		"--pod-manifest-path " + Dir:  {PodPath: Dir},

		"$ARGS --pod-manifest-path=/pods --container-runtime-endpoint=/b.sock": {"/pods", "/b.sock"},
	} {
		host := fstest.MapFS{
			"usr/lib/systemd/system/kubelet.service": {
				Data: []byte("[Service]\nEnvironment=ARGS=--config=/etc/alone.conf\nExecStart=/bin/kubelet\n"),
			},
			"etc/systemd/system/kubelet.service.d/etcd.conf": {Data: []byte("[Service]\nExecStart=\nExecStart=/bin/kubelet " + flags)},

			"etc/alone.conf": {Data: []byte("staticPodPath: " + Dir + "/\ncontainerRuntimeEndpoint: unix:///a.sock\n")},
		}

		if got := ReadKubelet(host); got != want || IsWatched(host) != (want.PodPath == Dir) {
			t.Errorf("%s: got %+v, want %+v; watched: %v", flags, got, want, IsWatched(host))
		}
	}
}
