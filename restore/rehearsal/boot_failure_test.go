package rehearsal_test

import (
	"errors"
	"os"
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

// mustGiveNoVerdict rehearses a snapshot that has to end with an error of the given kind. It returns the kept logs and that error.
func (s *stage) mustGiveNoVerdict(db []byte, kind error) ([]string, error) {
	s.Helper()
	checks, logs, err := s.run(same(s, db))

	expect.ErrorIs(s, err, kind)
	expect.ErrorIs(s, checks.Err(), nil)
	return logs, err
}

func TestDataThatStopsEtcdFailsTheBoot(t *testing.T) {
	t.Parallel()
	fatal := dbtest.Alter(t, newSnapshot(t, true), withValue(schema.AuthUsers, []byte("root"), "\xff"))

	detail, log := newStage(t, 3).mustFailAt(same(t, fatal), "boot")

	expect.Contains(t, detail, "has exited")
	expect.Contains(t, log, "authpb.User")
}

// These failures may pass, so the daemon has to retry them.
func TestBootFailuresOfTheHost(t *testing.T) {
	t.Parallel()
	good := newSnapshot(t, true)
	sh := must.Get(exec.LookPath("sh"))

	// failsThen exits on restored data. Without data, it runs the given line. Its first argument names a file beside the data.
	failsThen := func(line string) []string {
		return []string{sh, "-c", `config=${0#*=}; if [ -d "${config%/*}/data" ]; then echo crash; exit 1; fi; ` + line}
	}
	tests := map[string]struct {
		command []string
		want    string
	}{
		"the command is missing":     {[]string{"/nonexistent/etcd"}, "no such file"},
		"it exits without output":    {[]string{sh, "-c", "exit 1"}, "exit status 1"},
		"the empty member is killed": {failsThen("kill -9 $$"), "was killed"},
		"its disk is full":           {failsThen("echo no space left on device"), "no space left"},
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t, 1)
			s.options.Command = test.command

			logs, err := s.mustGiveNoVerdict(good, throwaway.ErrHost)

			expect.Contains(t, err, test.want)
			expect.Equal(t, "is a usage error", errors.Is(err, fail.ErrUsage), false)
			expect.Equal(t, "logs", logs, nil)
		})
	}
}

func TestCommandThatNeverServesIsNotAVerdict(t *testing.T) {
	t.Parallel()
	s := newStage(t, 3)
	s.options.Command = []string{self(), silentCommand, s.pids}
	s.options.BootTimeout = time.Second

	_, err := s.mustGiveNoVerdict(newSnapshot(t, true), throwaway.ErrHost)

	expect.Contains(t, err, "wait for a leader")
}

func TestCommandThatAlwaysExitsIsAWrongSetting(t *testing.T) {
	t.Parallel()
	s := newStage(t, 1)
	s.options.Command = []string{must.Get(exec.LookPath("sh")), "-c", "echo no such flag; echo see the help; exit 2"}

	logs, err := s.mustGiveNoVerdict(newSnapshot(t, true), fail.ErrUsage)

	expect.Contains(t, err, "see the help")
	expect.Contains(t, string(must.Get(os.ReadFile(logs[0]))), "no such flag")
}

func TestEtcdThatIsTooOldIsAWrongSetting(t *testing.T) {
	t.Parallel()
	future := dbtest.Alter(t, newSnapshot(t, true), withValue(schema.Meta, schema.MetaStorageVersionName, "3.99.0"))

	_, err := newStage(t, 1).mustGiveNoVerdict(future, fail.ErrUsage)

	expect.Contains(t, err, "cannot start with data from etcd 3.99")
}
