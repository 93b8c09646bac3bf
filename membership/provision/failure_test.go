package provision

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
)

var local = &Local{Control: &host.Control{Now: func() time.Time { return time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC) }}}

// inNewHost changes to a directory with these files. Nobody can write below "lost", which is a dangling link.
func inNewHost(t *testing.T, files map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	expect.NoError(t, os.Symlink("missing", "lost"))
	for name, text := range files {
		expect.NoError(t, writeFile(name, []byte(text), 0o600))
	}
	set(t, &Program, "etcd")
	set(t, &PendingProgram, "etcd.new")
	set(t, &recordFile, "note.json")
	set(t, &joinConfig, "join.yaml")
}

func set[T any](t *testing.T, variable *T, value T) {
	old := *variable
	*variable = value
	t.Cleanup(func() { *variable = old })
}

// failingPrograms leaves only these programs in PATH. The result returns their command lines.
func failingPrograms(t *testing.T, names ...string) (ran func() string) {
	t.Helper()
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	for _, name := range names {
		script := "#!/bin/sh\necho " + name + ` "$@" >>"$PATH/log"` + "\nexit 1\n"
		expect.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(script), 0o700))
	}
	return func() string {
		log, _ := os.ReadFile(filepath.Join(dir, "log")) // it is missing if none has run
		return string(log)
	}
}

// tree returns the content of everything in the working directory, by name.
func tree(t *testing.T) map[string]string {
	t.Helper()
	all := make(map[string]string)
	expect.NoError(t, filepath.WalkDir(".", func(name string, _ fs.DirEntry, err error) error {
		data, _ := os.ReadFile(name) // a directory has none
		all[name] = string(data)
		return err
	}))
	return all
}

// failsWithoutChange checks that a step fails with a message, and leaves the working directory as it was.
func failsWithoutChange(t *testing.T, message string, step func() error) {
	t.Helper()
	before := tree(t)
	expect.Contains(t, step(), message)
	if diff := cmp.Diff(before, tree(t)); diff != "" {
		t.Errorf("files changed after the failure (-before +after):\n%s", diff)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func TestCertificatesStayIfTheNewKeyIsMissing(t *testing.T) {
	inNewHost(t, map[string]string{"peer.crt": "working", "peer.key": "working"})
	c := Certificate{CertFile: "peer.crt", KeyFile: "peer.key", Issued: []byte("new")}
	failsWithoutChange(t, "peer.key.new", func() error { return c.install(".old") })
}

func TestKeyIsNotInstalledWithoutItsCertificate(t *testing.T) {
	inNewHost(t, map[string]string{"peer.key.new": "new"})
	c := Certificate{CertFile: "lost/peer.crt", KeyFile: "peer.key", Issued: []byte("new")}
	failsWithoutChange(t, "mkdir lost", func() error { return c.install(".old") })
}

func TestFilesOfAMemberEndAtTheFirstFailure(t *testing.T) {
	sound := Certificate{CertFile: "peer.crt", KeyFile: "peer.key", Issued: []byte("new")}
	keyless := Certificate{CertFile: "server.crt", KeyFile: "server.key", Issued: []byte("new")}
	for message, m := range map[string]Member{
		"mkdir lost":     {Shared: map[string][]byte{"lost/ca.crt": nil}, Certificates: []Certificate{sound}},
		"server.key.new": {Certificates: []Certificate{keyless, sound}},
	} {
		inNewHost(t, map[string]string{"peer.key.new": "new"})
		failsWithoutChange(t, message, func() error { return m.writeFiles(".old") })
	}
}

func TestProgramStaysIfTheUserCannotGetItsFiles(t *testing.T) {
	inNewHost(t, map[string]string{"etcd": "old", "etcd.new": "new"})
	failingPrograms(t, "chown")
	sum, err := sumOf("etcd.new")
	expect.NoError(t, err)
	m := Member{Setup: Setup{Binary: Program}, User: "2379", ProgramSum: sum, Certificates: []Certificate{{KeyFile: "peer.key"}}}
	failsWithoutChange(t, "chown 2379", func() error { return errorOf(local.install(t.Context(), m)) })
}

func TestPendingProgramIsRemovedEvenAfterAFailure(t *testing.T) {
	inNewHost(t, map[string]string{"etcd.new": "new"})
	sum, err := sumOf("etcd.new")
	expect.NoError(t, err)
	expect.Contains(t, Member{Setup: Setup{Binary: "lost/etcd"}, ProgramSum: sum}.installProgram(t.Context(), ".old"), "mkdir lost")
	if fileutil.Exist("etcd.new") {
		t.Error("the copy is still there")
	}
}

func TestFailedLinkIsNotRenamed(t *testing.T) {
	inNewHost(t, map[string]string{"etcd": "running", "etcd.previous.new/other": "in the way"})
	failsWithoutChange(t, "file exists", func() error { return linkAs("etcd", "etcd.previous") })
}

func TestImageIsNotMountedIfItCannotBePulled(t *testing.T) {
	inNewHost(t, nil)
	ran := failingPrograms(t, "ctr")
	socket := filepath.Join(t.TempDir(), "stopped.sock")
	set[fs.FS](t, &host.Root, fstest.MapFS{"etc/crictl.yaml": {Data: []byte("runtime-endpoint: " + socket)}})
	expect.Contains(t, extract(t.Context(), "etcd:3.7", "etcd"), socket)
	if strings.Contains(ran(), " mount ") {
		t.Errorf("ran:\n%s", ran())
	}
}

func TestImageIsNotPulledIfTheNewEtcdRefusesASetting(t *testing.T) {
	inNewHost(t, nil)
	const version = "echo etcd Version: 3.6.0\n"
	expect.NoError(t, os.WriteFile("running", []byte("#!/bin/sh\n"+version), 0o700))
	expect.NoError(t, os.WriteFile("staged", []byte("#!/bin/sh\ncase $* in *--enable-v2*) exit 2; esac\n"+version), 0o700))
	pulls := 0
	upgradeWith := func(flag string) error {
		pull := func(context.Context) error { pulls++; return nil }
		return Change{Upgrades: true}.checkAndPrepare(t.Context(), "./running", "./staged", []string{flag}, pull)
	}

	expect.Contains(t, upgradeWith("--enable-v2=true"), "would refuse or ignore --enable-v2")
	if pulls != 0 {
		t.Fatal("the image was pulled after the check had failed")
	}
	expect.NoError(t, upgradeWith("--name=m1"))
	if pulls != 1 {
		t.Errorf("got %d pulls after the check had passed, want 1", pulls)
	}
}

func TestPreviousProgramStaysIfACertificateCannotBeRead(t *testing.T) {
	inNewHost(t, map[string]string{"etcd": "installed", "etcd.previous": "previous"})
	c := Change{Upgrades: true, Certificates: []*Renewable{{Certificate: Certificate{CertFile: "peer.crt"}}}}
	n := changeRecord{Old: make(map[string][]byte), New: make(map[string][]byte)}
	failsWithoutChange(t, "peer.crt", func() error { return c.install(n, nil, "etcd") })
}

func TestNoteStaysIfTheNextCannotBeEncoded(t *testing.T) {
	inNewHost(t, map[string]string{"note.json": "the only copy of the old files"})
	var n changeRecord
	n.At = time.Date(10000, time.March, 1, 0, 0, 0, 0, time.UTC)
	failsWithoutChange(t, "year outside of range", n.write)
}

func TestRenewalEndsAtTheFirstFailure(t *testing.T) {
	const old, issued = "-----BEGIN CERTIFICATE-----old-----END CERTIFICATE-----", "-----BEGIN CERTIFICATE-----new-----END CERTIFICATE-----"
	inNewHost(t, map[string]string{"server.crt/other": "in the way", "peer.crt": old})
	all := []*Renewable{
		{Certificate: Certificate{CertFile: "server.crt", Issued: []byte(issued)}},
		{Certificate: Certificate{CertFile: "peer.crt", Issued: []byte(issued)}},
	}
	failsWithoutChange(t, "server.crt", func() error { return errorOf(local.renew(t.Context(), all)) })
}

func TestUnitsAreNotReloadedIfTheGuardCannotBeWritten(t *testing.T) {
	// The setup is read below the working directory, but written at the absolute path, whose directory is missing.
	variables := filepath.Join(t.TempDir(), "missing/etcd.env")
	inNewHost(t, map[string]string{
		"etc/systemd/system/etcd.service": "[Service]\nEnvironmentFile=" + variables + "\nExecStart=/usr/bin/etcd\n",
		variables[1:]:                     "ETCD_NAME=m1\nETCD_INITIAL_CLUSTER=m1=http://m1:2380\nETCD_INITIAL_CLUSTER_STATE=new\n",
	})
	ran, setup := failingPrograms(t, "systemctl"), etcdflags.OfHost(".")
	m := &membership.Member{Listed: membership.Listed{Name: "m1", PeerURLs: []string{host.DefaultPeerURL}}}
	if name, _, err := host.Guarded(setup, m); name != variables {
		t.Fatalf("the guard would write %q, outside of the test: %v", name, err)
	}
	expect.Contains(t, guard(t.Context(), setup), "write "+variables)
	if ran() != "" {
		t.Errorf("ran:\n%s", ran())
	}
}

func TestFileOfANodeStaysIfItCannotBeSetAside(t *testing.T) {
	inNewHost(t, map[string]string{"keys.yaml": "the only key", "keys.yaml" + local.suffix() + "/other": "in the way"})
	failingPrograms(t)
	j := Join{Node: Node{Files: []NodeFile{{Path: "keys.yaml", Content: []byte("another key")}}}}
	failsWithoutChange(t, "rename keys.yaml", func() error { return errorOf(local.prepareNode(t.Context(), j)) })
}

func TestNoEmptyConfigurationIsWrittenForKubeadm(t *testing.T) {
	j := Join{Name: "cp\x7f"} // YAML cannot have this character
	for name, c := range map[string]struct {
		message string
		step    func() error
	}{
		"invite":  {"kubectl get", func() error { return errorOf(local.invite(t.Context(), None{})) }},
		"prepare": {"control characters", func() error { return errorOf(local.prepareNode(t.Context(), j)) }},
		"join":    {"control characters", func() error { return errorOf(local.joinNode(t.Context(), j)) }},
	} {
		t.Run(name, func(t *testing.T) {
			inNewHost(t, nil)
			failingPrograms(t, "kubectl")
			failsWithoutChange(t, c.message, c.step)
		})
	}
}
