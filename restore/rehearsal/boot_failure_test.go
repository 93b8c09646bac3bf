package rehearsal_test

import (
	"os/exec"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/throwaway"
)

// withValue returns a change of a db that stores one value.
func withValue(bucket backend.Bucket, key []byte, value string) func(backend.Backend) {
	return func(be backend.Backend) {
		dbtest.Write(be, func(tx backend.UnsafeReadWriter) {
			tx.UnsafeCreateBucket(bucket)
			tx.UnsafePut(bucket, key, []byte(value))
		})
	}
}

// mustGiveNoVerdict rehearses a snapshot that has to end with a problem of the host, and returns that error.
func (s *stage) mustGiveNoVerdict(db []byte) error {
	s.Helper()
	checks, logs, err := s.run(same(s, db))

	expect.ErrorIs(s, err, throwaway.ErrHost)
	expect.ErrorIs(s, checks.Err(), nil)
	expect.Equal(s, "logs", logs, nil)
	return err
}

func TestDataThatStopsEtcdFailsTheBoot(t *testing.T) {
	t.Parallel()
	fatal := dbtest.Alter(t, newSnapshot(t, true), withValue(schema.AuthUsers, []byte("root"), "\xff"))

	detail, log := newStage(t, 3).mustFailAt(same(t, fatal), "boot")

	expect.Contains(t, detail, "has exited")
	expect.Contains(t, log, "authpb.User")
}

func TestCommandThatDoesNotStartIsNotAVerdict(t *testing.T) {
	t.Parallel()
	good := newSnapshot(t, true)
	sh := must.Get(exec.LookPath("sh"))
	tests := map[string]struct {
		command []string
		want    string
	}{
		"is missing":           {[]string{"/nonexistent/etcd"}, "no such file"},
		"exits without output": {[]string{sh, "-c", "exit 1"}, "exit status 1"},
		"refuses its flags":    {[]string{sh, "-c", `echo "no such flag: $0" >&2; exit 2`}, "no such flag: --config-file="},
		"prints its help":      {[]string{sh, "-c", "echo usage"}, "has exited: usage"},
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t, 3)
			s.options.Command = test.command

			expect.Contains(t, s.mustGiveNoVerdict(good), test.want)
		})
	}
}

func TestCommandThatNeverServesIsNotAVerdict(t *testing.T) {
	t.Parallel()
	s := newStage(t, 3)
	s.options.Command = []string{self(), silentCommand, s.pids}
	s.options.BootTimeout = time.Second

	expect.Contains(t, s.mustGiveNoVerdict(newSnapshot(t, true)), "wait for a leader")
}

func TestEtcdThatIsTooOldIsAWrongSetting(t *testing.T) {
	t.Parallel()
	future := dbtest.Alter(t, newSnapshot(t, true), withValue(schema.Meta, schema.MetaStorageVersionName, "3.99.0"))

	err := newStage(t, 1).mustGiveNoVerdict(future)

	expect.ErrorIs(t, err, fail.ErrUsage)
	expect.Contains(t, err, "cannot start with data from etcd 3.99")
}
