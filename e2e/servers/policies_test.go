package servers

import (
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/storage/s3"
)

var lockForAMonth = []string{"lock-mode=COMPLIANCE", "lock-for=30d"}

// policiesOnMinIO runs each policy with the jobs that it is for.
func (s server) policiesOnMinIO(t *testing.T) {
	need.Linux(t) // env -C
	need.Built(t, "mc")
	m := readManual(t, locked, "roles")
	expectKeys(t, "the policies of the manual", slices.Sorted(maps.Keys(m)),
		"Bucket policy", "Four rights", "KMS key", "Lifecycle rule", "On Amazon", "On MinIO", "Pruner", "Reader", "Writer", "capture")

	setPolicy := func(policy string) error {
		_, err := s.Client().PutBucketPolicy(t.Context(), &sdk.PutBucketPolicyInput{Bucket: new(locked), Policy: &policy})
		return err
	}
	if setPolicy(m.policy(t, "Bucket policy", "On Amazon")) == nil {
		t.Error("the manual says that MinIO refuses the statement for Amazon")
	}
	expect.NoError(t, setPolicy(m["Bucket policy"]))

	s.mc(t, m["Lifecycle rule"], "ilm", "rule", "import", "m/"+locked)
	e2etest.ExpectAll(t, s.mc(t, "", "ilm", "rule", "export", "m/"+locked), `"NoncurrentDays":30`)

	t.Run("roles", func(t *testing.T) { s.roles(t, m) })
	t.Run("init", s.policyOfInit)
	t.Run("four rights", s.fourRights)
}

// capture stores a change. A capture tests its right to delete segments when it starts.
func (u user) capture(c *e2etest.Capture, args ...string) {
	c.Process = e2etest.StartProcess(c.T, exec.Command("env", u.envArgs(args)...))
	wait.Until(c.T, "the capture works", c.Process.Saying("msg=capturing"))
	c.Put("/captured", "yes")
	c.Stop()
	if c.Process.Says("AccessDenied") {
		c.T.Error("the capture lacks a right")
	}
}

func (s server) roles(t *testing.T, m manual) {
	writer, reader := s.addUser(t, m.policy(t, "Writer", "On MinIO")), s.addUser(t, m.policy(t, "Reader", "On MinIO"))
	pruner := s.addUser(t, m["Pruner"])
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Store = s.URL(locked, "roles").String()
	writer.can(t, "Backup", c.WriteArgs("snapshot", "save")...)
	reader.cannot(t, c.WriteArgs("snapshot", "save")...)
	pruner.cannot(t, c.WriteArgs("snapshot", "save")...)
	c.Store = s.URL(locked, "roles", lockForAMonth...).String()
	writer.can(t, "cannot delete objects, which is fine if they are only used to save backups", "storage", "check", c.Store)
	for range 2 {
		c.Put("/saved", "again")
		writer.can(t, "Backup", c.WriteArgs("snapshot", "save")...)
	}
	s.addUser(t, m.policy(t, "Writer", "On MinIO", "capture")).capture(c, c.WriteArgs("snapshot", "capture")...)
	ids, copies := e2etest.BackupIDs(t, c.Store), t.TempDir()

	reader.can(t, ids[2], c.ReadArgs("snapshot", "verify", "latest")...)
	reader.can(t, "Restored and compared", c.ReadArgs("restore", "rehearse", "latest", "--members=1")...)
	reader.can(t, "Restored", c.ReadArgs("restore", "now", "--data-dir", filepath.Join(t.TempDir(), "etcd"))...)

	prune := []string{"snapshot", "prune", "--keep-last=1", "--apply", "--store", c.Store}
	writer.cannot(t, prune...)
	pruner.can(t, ids[0], prune...)
	expectKeys(t, "the locked backups", e2etest.BackupIDs(t, c.Store), ids[1:]...)
	reader.can(t, ids[0], c.ReadArgs("snapshot", "copy", ids[0], "--deleted", "--to", copies)...)
	writer.can(t, ids[0], "snapshot", "copy", "--all", "--store", copies, "--to", c.Store)
	expectKeys(t, "the backups after the prune was undone", e2etest.BackupIDs(t, c.Store), ids...)
	s.cannotExtendFurther(t, writer, "roles")
}

func (s server) policyOfInit(t *testing.T) {
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	config := filepath.Join(t.TempDir(), "config.yaml")
	c.Store = s.URL(locked, "init", lockForAMonth...).String()
	daemon := s.addUser(t, e2etest.MustEtcdha(t, "init", "--config", config, "--store", c.Store, "--print", "policy"))
	daemon.can(t, "Backup", e2etest.With(c.Flags(), "snapshot", "save", e2etest.Plain, "--store", s.URL(locked, "init").String())...)
	c.Put("/saved", "again")
	daemon.can(t, "restored and compared", e2etest.With(c.Flags(), "init", "--config", config, "--store", c.Store, "--cluster=default")...)
	edit := func(pairs ...string) {
		e2etest.WriteFile(t, config, strings.NewReplacer(pairs...).Replace(string(e2etest.ReadFile(t, config))))
	}
	job := func(name string) []string {
		return []string{"daemon", "--config", config, "--leader-elect=false", "--once", name}
	}
	daemon.can(t, "in main, verified", job("snapshot")...)
	for _, name := range []string{"verify-sample", "verify"} {
		daemon.can(t, "main: ", job(name)...)
	}
	c.OpenFlags = []string{"--identity", filepath.Join(daemon.dir, "etcdha-recovery-key.txt")}
	daemon.capture(c, "snapshot", "capture", "--config", config, "--interval=100ms")

	edit("# extendLocks", "extendLocks", "keep: {", "keep: {last: 1, moments: 0} # ", "keepAllBefore:", "# ")
	daemon.can(t, "1 backup removed", job("prune")...)
	edit("lock-for=30d", "lock-for=730h")
	daemon.can(t, " extended", job("prune")...)
	s.cannotExtendFurther(t, daemon, "init")
}

func (s server) cannotExtendFurther(t *testing.T, u user, prefix string) {
	opener := s3.Opener{Now: time.Now, AccessKey: u.name, SecretKey: u.secret}
	store, err := opener.Open(t.Context(), s.URL(locked, "", "lock-mode=COMPLIANCE", "lock-for=40d"), false)
	expect.NoError(t, err)
	err = store.(*s3.Store).ExtendLock(t.Context(), s.keys(t, locked, prefix)[0])
	e2etest.ExpectAll(t, fmt.Sprint(err), "AccessDenied")
}
