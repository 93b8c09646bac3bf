package rehearsal_test

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/snapshot"
)

// The tests of e2e/controlplane have a real kube-apiserver. Here, this test binary is one that can be wrong: it returns the
// answers in a file, by path.

// serveAnswers runs the stand-in for a kube-apiserver.
func serveAnswers(file string, flags []string) {
	values := make(map[string]string)
	for _, flag := range flags {
		name, value, _ := strings.Cut(flag, "=")
		values[name] = value
	}

	var answers map[string]json.RawMessage
	must.Do(json.Unmarshal(must.Get(os.ReadFile(file)), &answers))

	pair := must.Get(tls.LoadX509KeyPair(values["--tls-cert-file"], values["--tls-private-key-file"]))
	l := must.Get(net.Listen("tcp", values["--bind-address"]+":"+values["--secure-port"]))
	l = tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{pair}})
	must.Do(http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, ok := answers[r.URL.Path]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
			answer = json.RawMessage(`{"code":404,"message":"not found"}`)
		}
		must.Get(w.Write(answer))
	})))
}

// answers are those for the objects of [newSnapshot].
func answers(pods, leases int) map[string]any {
	list := func(n int) any { return map[string]any{"items": make([]struct{}, n)} }
	resource := func(name string) any {
		return map[string]any{
			"resources": []any{map[string]any{"name": name, "verbs": []string{"get", "list"}}, map[string]any{"name": name + "/status"}},
		}
	}
	return map[string]any{
		"/readyz": "ok", "/version": map[string]string{"gitVersion": "v1.36.0"},
		"/api/v1": resource("pods"), "/api/v1/pods": list(pods),
		"/apis/coordination.k8s.io":           map[string]any{"versions": []any{map[string]string{"groupVersion": "coordination.k8s.io/v1"}}},
		"/apis/coordination.k8s.io/v1":        resource("leases"),
		"/apis/coordination.k8s.io/v1/leases": list(leases),
	}
}

func (s *stage) serves(answers map[string]any) {
	file := filepath.Join(s.TempDir(), "answers.json")
	must.Do(os.WriteFile(file, must.Get(json.Marshal(answers)), 0o600))
	s.options.KubeAPIServer = []string{self(), apiserverCommand, s.pids, file}
}

func TestEveryObjectHasToBeServed(t *testing.T) {
	rounds.FullOnly(t)
	const pods = podCount - 2 // two are deleted
	snap := same(t, newSnapshot(t, true))

	t.Run("all", func(t *testing.T) {
		s := newStage(t, 1)
		s.serves(answers(pods, 1))
		checks := s.mustPass(snap)
		for name, want := range map[string]string{
			"kube-apiserver": "v1.36.0 serves", "objects": fmt.Sprintf("served by the API: %d, resource types: 2", pods+1), "readyz": "ok",
		} {
			if got := detail(t, checks, name); got != want {
				t.Errorf("%s: %q, want %q", name, got, want)
			}
		}
	})

	t.Run("one is missing", func(t *testing.T) {
		s := newStage(t, 1)
		s.serves(answers(pods-1, 1))
		detail, _ := s.mustFailAt(snap, "objects")
		if detail != fmt.Sprintf("pods: the API serves %d objects, but the snapshot has %d", pods-1, pods) {
			t.Errorf("detail %q", detail)
		}
	})

	without := answers(pods, 1)
	delete(without, "/apis/coordination.k8s.io")
	t.Run("a type that it does not know", func(t *testing.T) {
		s := newStage(t, 1)
		s.serves(without)
		checks := s.mustPass(snap)
		last := checks[len(checks)-1]
		expect.Equal(t, "last check", last.Name, "other objects")
		expect.Equal(t, "verdict", last.Verdict, snapshot.NotComparable)
		if want := "this kube-apiserver does not serve leases.coordination.k8s.io (1)"; !strings.HasSuffix(last.Detail, want) {
			t.Errorf("got the detail %q, want it to end with %q", last.Detail, want)
		}
	})

	t.Run("a type whose definition is there", func(t *testing.T) {
		s := newStage(t, 1)
		without["/apis/apiextensions.k8s.io/v1/customresourcedefinitions/leases.coordination.k8s.io"] = struct{}{}
		s.serves(without)
		detail, _ := s.mustFailAt(snap, "objects")
		if detail != "leases.coordination.k8s.io: the API does not serve this resource, although the snapshot contains its CRD" {
			t.Errorf("detail %q", detail)
		}
	})
}

// A kube-apiserver that cannot read encrypted values says nothing about the backup.
func TestEncryptedValuesNeedTheirKeys(t *testing.T) {
	snap := same(t, newSnapshot(t, true))
	snap.Report.Values.Encrypted = map[string]int64{"aescbc:v1:first": 3}
	s := newStage(t, 1)
	s.serves(answers(0, 0))
	checks, _, err := s.run(snap)
	expect.ErrorIs(t, err, fail.ErrUsage)
	expect.Contains(t, err, "with aescbc:v1:first")
	expect.Contains(t, fail.Hint(err), "--encryption-provider-config")
	expect.Equal(t, "checks", checks, nil)
	if n := len(s.started()); n != 0 {
		t.Errorf("%d processes ran", n)
	}
}
