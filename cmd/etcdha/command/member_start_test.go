package command

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/host"
)

// Two new members are two documents: a reader of one would take the last image and flags for both.
func TestEachNewMemberIsADocument(t *testing.T) {
	told := newTeller(t).tell(`| m1 leader

> file target.yaml members:\n- {name: m1, peerURLs: [https://192.0.2.1:2380]}\n` +
		`- {name: m2, peerURLs: [https://192.0.2.12:2380]}\n- {name: m3, peerURLs: [https://192.0.2.13:2380]}
> somebody starts it in 4s
$ etcdha member apply --target target.yaml --render static-pod
`)
	var stdout strings.Builder
	for line := range strings.Lines(told) {
		if text, ok := strings.CutPrefix(line, "    "); ok || line == "\n" {
			stdout.WriteString(text)
		}
	}
	documents := strings.Split(stdout.String(), "\n---\n")
	if len(documents) != 2 {
		t.Fatalf("%d documents, expected 2:\n%s", len(documents), told)
	}
	for i, name := range []string{"m2", "m3"} {
		var pod corev1.Pod
		if err := yaml.UnmarshalStrict([]byte(documents[i]), &pod); err != nil {
			t.Fatalf("%v:\n%s", err, documents[i])
		}
		if len(pod.Spec.Containers) != 1 || !slices.Contains(pod.Spec.Containers[0].Command, "--name="+name) {
			t.Errorf("no pod of %s:\n%s", name, documents[i])
		}
	}
}

// The host of a lost member has its manifest aside while the command runs. --out writes a new one as soon as etcd has to start, also if
// the command was interrupted after that.
func TestOutStartsANewMember(t *testing.T) {
	tell := newTeller(t)
	if err := os.WriteFile("etcd.yaml", []byte("the old one"), 0o640); err != nil {
		t.Fatal(err)
	}

	const replace = "$ etcdha member replace m2 m2 --peer-urls=https://192.0.2.2:2380 --render=static-pod --out=etcd.yaml"
	for _, story := range []string{
		"| m1 leader\n| m2 stopped\n| m3\n\n> somebody starts it in 4s\n" + replace,
		"| m1 leader\n| m2 learner stopped\n| m3\n\n" + replace + " --wait=2s",
	} {
		told := tell.tell(story)
		t.Log(told)

		written, err := os.ReadFile("etcd.yaml")
		expect.NoError(t, err)
		info, err := os.Stat("etcd.yaml")
		expect.NoError(t, err)
		if info.Mode().Perm() != 0o640 {
			t.Fatalf("etcd.yaml has the mode %v, want 0640", info.Mode())
		}

		var pod corev1.Pod
		expect.NoError(t, yaml.UnmarshalStrict(written, &pod))
		if len(pod.Spec.Containers) != 1 {
			t.Fatalf("got %d containers, want 1: %+v", len(pod.Spec.Containers), pod.Spec.Containers)
		}
		if command := pod.Spec.Containers[0].Command; !slices.Contains(command, "--initial-cluster-state=existing") {
			t.Errorf("got the command %q, want --initial-cluster-state=existing in it", command)
		}
		if strings.Contains(told, "apiVersion") || !strings.Contains(told, "etcd.yaml contains the configuration for starting member m2") {
			t.Errorf("stdout has the manifest, or nothing says where it is:\n%s", told)
		}

		if err := os.Remove("etcd.yaml"); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile("etcd.yaml", nil, 0o640); err != nil {
			t.Fatal(err)
		}
	}

	told := tell.tell("| m1 leader\n\n$ etcdha member add m2 --peer-urls=https://192.0.2.2:2380 --out=etcd.yaml")
	if !strings.Contains(told, "--out requires --render") {
		t.Error(told)
	}
}

// An etcd that something else runs is not waited for without end.
func TestJoinEndsWhileAnotherEtcdRuns(t *testing.T) {
	tell := newTeller(t)
	tell.tell("| m1 leader")
	dir := t.TempDir()
	tell.writeData(dir, "m1")
	tell.openData(dir)
	s := host.Service{Setup: new(etcdflags.Setup), IsForeign: true, DataDir: dir, Control: host.Control{Now: cmdline.Now}}
	if err := s.Stop(t.Context()); !errors.Is(err, fail.ErrUnsafe) || !strings.Contains(fail.Hint(err).Text, "stop etcd by hand") {
		t.Errorf("%v: %s", err, fail.Hint(err))
	}
}
