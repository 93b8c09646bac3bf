package apiserver

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// A change runs through its stages, and ends when the new process is ready. The old one still reports ready
// for 30 s.
func TestRewire(t *testing.T) {
	n := newNode(t, three)
	if err := n.site().Rewire(t.Context(), n.file(), five); err != nil {
		t.Fatal(err)
	}
	n.wantFile(five)
	n.wantServing(five)
	n.wantNothingLeft()
	if n.Restarts != 1 || n.Locked != "" {
		t.Errorf("%d restarts, locked by %q", n.Restarts, n.Locked)
	}
	wantStages(t, n.stages,
		"check the etcd servers", "= they belong to cluster c1", "wait for the lock", "= locked", "look for another",
		"= 192.0.2.11:6443 is ready",
		"keep a copy", "= "+n.copies(), "write "+n.path(), "= written",
		"wait for kube-apiserver to run with "+strings.Join(five, ","), "= ready after ")
	wantStages(t, n.waits, "process 4712 is still running with a different --etcd-servers list", "kube-apiserver is not ready yet")

	// The copy is the old file, readable only by its owner.
	copies, err := filepath.Glob(filepath.Join(n.copies(), "*Z"))
	expect.NoError(t, err)
	if len(copies) != 1 {
		t.Fatalf("got the copies %+v, want 1", copies)
	}
	if want := "%2Fmanifests%2Fkube-apiserver.yaml.20260301T120100.000000000Z"; !strings.HasSuffix(copies[0], want) {
		t.Fatalf("got the copy %q, want the suffix %q", copies[0], want)
	}
	if info, err := os.Stat(copies[0]); err != nil || info.Mode() != 0o600 {
		t.Errorf("mode of the copy: %v, %v", info.Mode(), err)
	}
	if info, err := os.Stat(n.copies()); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("mode of the directory: %v, %v", info.Mode(), err)
	}
}

func wantStages(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("stages:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestSameServersChangeNothing(t *testing.T) {
	n := newNode(t, three)
	other := []string{"https://10.0.0.3:2379/", three[0], "HTTPS://10.0.0.2:2379"}
	if err := n.site().Rewire(t.Context(), n.file(), other); err != nil {
		t.Error(err)
	}
	n.wantFile(three)
	if n.Restarts != 0 || len(n.stages) != 0 {
		t.Errorf("%d restarts, stages %q", n.Restarts, n.stages)
	}
}

// Somebody has changed the list in a unit, and not restarted the apiserver. kubelet would do that by itself.
func TestChangedWithoutRestart(t *testing.T) {
	n := newNode(t, three)
	unit := filepath.Join(n.Dir, "kube-apiserver.service")
	text := "[Service]\nExecStart=/usr/bin/kube-apiserver --advertise-address=192.0.2.10 " +
		"--secure-port=6443 --etcd-servers=" + strings.Join(five, ",") + "\n"
	if err := os.WriteFile(unit, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := etcdservers.Read(os.DirFS("/"), unit)
	if err != nil {
		t.Fatal(err)
	}
	s := n.site()

	for _, err := range []error{s.Rewire(t.Context(), f, five), s.Try(t.Context(), f, five)} {
		expect.ErrorIs(t, err, ErrOldList)
		expect.Equal(t, "error", fmt.Sprint(err),
			unit+" already lists these servers, but process 4712 is still running with a different --etcd-servers list")
		if want := "systemctl restart kube-apiserver.service"; !strings.HasSuffix(fail.Hint(err).Text, want) {
			t.Errorf("got the hint %q, want the suffix %q", fail.Hint(err), want)
		}
	}

	n.rewrite(five)
	n.pass(2 * time.Minute)
	if err := errors.Join(s.Rewire(t.Context(), f, five), s.Try(t.Context(), f, five)); err != nil {
		t.Errorf("after a restart: %v", err)
	}
}

// Rewire also waits for an apiserver that did not run before.
func TestApiserverDidNotRun(t *testing.T) {
	n := newNode(t, three)
	n.Running = nil
	if err := n.site().Rewire(t.Context(), n.file(), five); err != nil {
		t.Error(err)
	}
	n.wantServing(five)
}

func TestPrevious(t *testing.T) {
	n := newNode(t, three)
	s := n.site()
	if _, err := s.Previous(n.file()); !errors.Is(err, fail.ErrUsage) ||
		!strings.Contains(err.Error(), "no copy of "+n.path()+" whose server list differs from the current one") {
		t.Errorf("without a copy: %v", err)
	}
	original := n.file().Data()
	if err := s.Rewire(t.Context(), n.file(), five); err != nil {
		t.Fatal(err)
	}
	servers, err := s.Previous(n.file())
	if err != nil || !slices.Equal(servers, three) {
		t.Fatalf("%q, %v", servers, err)
	}
	if err := s.Rewire(t.Context(), n.file(), servers); err != nil {
		t.Fatal(err)
	}
	if now := n.file().Data(); string(now) != string(original) {
		t.Errorf("the file is\n%s", now)
	}
	n.wantServing(three)

	// An upgrade has changed the file since, and its changes stay.
	if err := os.WriteFile(n.path(), []byte(strings.Replace(string(original), "v1.36.3", "v1.37.0", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	if servers, err = s.Previous(n.file()); err != nil || !slices.Equal(servers, five) {
		t.Fatalf("%q, %v", servers, err)
	}
	if err := s.Rewire(t.Context(), n.file(), servers); err != nil {
		t.Fatal(err)
	}
	if f := n.file(); !strings.Contains(string(f.Data()), "v1.37.0") || !slices.Equal(f.Servers, five) {
		t.Errorf("the file is\n%s", f.Data())
	}
}

func TestTenCopiesAreKept(t *testing.T) {
	n := newNode(t, three)
	for i := range 15 {
		servers := five
		if i%2 == 1 {
			servers = three
		}
		if err := n.site().Rewire(t.Context(), n.file(), servers); err != nil {
			t.Fatal(err)
		}
	}
	names, err := copies{dir: n.copies(), file: n.path()}.list()
	expect.ErrorIs(t, err, nil)
	expect.Equal(t, "number of copies", len(names), keptCopies)
	if !slices.IsSortedFunc(names, func(a, b string) int { return strings.Compare(b, a) }) {
		t.Errorf("got the copies %q, want the newest first", names)
	}
}

// kubeadm's configuration is written without waiting for a process.
func TestWriteOnly(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "kubeadm.yaml")
	text := "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\netcd:\n" +
		"  external:\n    endpoints: # in order\n    - https://10.0.0.1:2379\n"
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}

	n := newNode(t, three)
	s := n.site()
	s.Cluster, s.Host, s.Dialer = nil, nil, nil
	f, err := etcdservers.Read(os.DirFS("/"), path)
	if err != nil {
		t.Fatal(err)
	}

	if err := s.Rewire(t.Context(), f, three[:2]); err != nil {
		t.Fatal(err)
	}
	now, err := os.ReadFile(path)
	if want := text + "    - https://10.0.0.2:2379\n"; string(now) != want || err != nil {
		t.Errorf("%v\n%s", err, now)
	}

	if err := s.Rewire(t.Context(), f, three); !errors.Is(err, ErrChanged) {
		t.Errorf("a second change after one read: %v", err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o644 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	if servers, err := s.Previous(f); err == nil {
		t.Errorf("the old file has the list %q", servers)
	}
}
