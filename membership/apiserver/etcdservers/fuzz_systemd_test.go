package etcdservers

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdha/etcdha/internal/node/systemdunit"
)

// An environment file is refused, or changed so that it has the new list.
func FuzzEnvironmentFile(f *testing.F) {
	for _, h := range environmentHosts(f) {
		f.Add(h.files["etc/default/kube-apiserver"].Data)
	}
	f.Add([]byte("A='--etcd-servers=https://a:1'\"b\" c \\\n d\n# x\\\nB=1"))
	f.Fuzz(func(t *testing.T, data []byte) {
		all, _ := systemdunit.Assignments(string(data))
		for _, a := range all {
			if !strings.HasPrefix(string(data)[a.At:], a.Raw) {
				t.Fatalf("%q is not at %d", a.Raw, a.At)
			}
		}
		fuzzRead(t, fstest.MapFS{"etc/default/kube-apiserver": {Data: data}}, "/etc/default/kube-apiserver")
	})
}

// A unit is refused, or changed so that it has the new list.
func FuzzUnit(f *testing.F) {
	for _, h := range hosts(f, "unit") {
		f.Add(h.files[h.read[0][1:]].Data, []byte("ETCD=https://10.0.0.1:2379\nOPTS=\"--etcd-servers=https://10.0.0.1:2379 --v=2\"\n"))
	}
	f.Fuzz(func(t *testing.T, unit, environment []byte) {
		host := fstest.MapFS{unitPath[1:]: {Data: unit}}
		for _, name := range []string{"etc/kubernetes/apiserver", "etc/kubernetes/etcd.env", "etc/default/kube-apiserver"} {
			host[name] = &fstest.MapFile{Data: environment}
		}
		fuzzRead(t, host, unitPath)
	})
}

func fuzzRead(t *testing.T, host fstest.MapFS, name string) {
	f, err := Read(host, name)
	if err != nil {
		return
	}

	target := []string{"https://10.99.0.1:2379", "https://[fd00::1]:2379"}
	after, err := f.With(target)
	if err != nil {
		return
	}

	host[f.Path[1:]] = &fstest.MapFile{Data: after}
	again, err := Read(host, name)
	if err != nil {
		t.Fatalf("%q became %q, which cannot be read: %v", f.Data(), after, err)
	}
	if !slices.Equal(again.Servers, target) {
		t.Fatalf("%q became %q: got the servers %q, want %q", f.Data(), after, again.Servers, target)
	}
	if again.Path != f.Path {
		t.Fatalf("%q became %q: got the path %s, want %s", f.Data(), after, again.Path, f.Path)
	}
	if err := checkOnlyListDiffers(string(f.Data()), string(after), f.Servers, target); err != nil {
		t.Fatalf("%q became %q: %v", f.Data(), after, err)
	}
}
