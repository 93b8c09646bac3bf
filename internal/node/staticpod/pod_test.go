package staticpod

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestPathResolvesToTheInnermostVolumeMount(t *testing.T) {
	p, err := Parse("/a.yaml", []byte(`spec:
  volumes: [{name: disk, hostPath: {path: /srv}}, {name: memory, emptyDir: {}}]
  containers:
  - volumeMounts:
    - {name: disk, mountPath: /d/}
    - {name: disk, mountPath: /d/key, subPath: keys/one}
    - {name: memory, mountPath: /d/tmp, subPath: tmp}`))
	expect.NoError(t, err)
	for name, want := range map[string]string{"/d": "/srv", "/d/a": "/srv/a", "/d/key": "/srv/keys/one", "/d/tmp/a": "", "/da": "", "d": ""} {
		if got, _ := p.Containers[0].Mounts.OnHost(name); got != want {
			t.Errorf("%s is at %q, want %q", name, got, want)
		}
	}
}

func TestFindPrefersTheActiveManifestUnlessItIsEmpty(t *testing.T) {
	for text, want := range map[string]string{"kind: Pod": InPlace("etcd"), "\n": Aside("etcd")} {
		host := fstest.MapFS{InPlace("etcd")[1:]: {Data: []byte(text)}, Aside("etcd")[1:]: {Data: []byte("kind: Pod")}}
		if got := Find(host, "etcd"); got != want {
			t.Errorf("with %q in place: %s", text, got)
		}
	}
}

func TestEachManifestOfKubeletIsListedOnce(t *testing.T) {
	root := t.TempDir()
	files := fstest.MapFS{Dir[1:] + "/etcd.yaml": {}, "pods/api.yaml": {}, "pods/.hidden": {}, "var/lib/kubelet/config.yaml": {}}
	expect.NoError(t, os.CopyFS(root, files))
	expect.NoError(t, os.Symlink(Dir[1:], root+"/link"))
	for dir, want := range map[string]string{"/link": InPlace("etcd"), "/pods/": InPlace("etcd") + " /pods/api.yaml"} {
		expect.NoError(t, os.WriteFile(root+"/var/lib/kubelet/config.yaml", []byte("staticPodPath: "+dir), 0o600))
		if got, err := Files(os.DirFS(root)); err != nil || strings.Join(got, " ") != want {
			t.Errorf("with %s: %v, %v", dir, got, err)
		}
	}
}
