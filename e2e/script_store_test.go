package e2e

import (
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// cmdResum corrects the SHA-256 of an edited record, as anybody can who may write to a store.
func cmdResum(ts *testscript.TestScript, neg bool, args []string) {
	for _, pattern := range args {
		file := one(ts, pattern)
		data, err := os.ReadFile(file)
		ts.Check(err)
		ts.Check(os.WriteFile(file, e2etest.WithChecksum(data), 0o600))
	}
}

// sharedS3 returns the server that all scripts share, which the first one starts.
func sharedS3(t *testing.T) func() *s3test.Server {
	return sync.OnceValue(func() *s3test.Server { return s3test.Start(t, e2etest.Tool("versitygw")) })
}

// s3PutCommand returns the command s3put.
func s3PutCommand(t *testing.T, server func() *s3test.Server) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, neg bool, args []string) {
		if neg || len(args) != 3 {
			ts.Fatalf("usage: s3put BUCKET KEY FILE")
		}
		e2etest.Upload(t, server(), args[0], args[1], ts.MkAbs(args[2]))
	}
}

// s3Command returns the command s3.
func s3Command(t *testing.T, server func() *s3test.Server) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, neg bool, args []string) {
		lock := len(args) == 2 && args[1] == "lock"
		isValid := len(args) == 1 || lock
		if neg || !isValid {
			ts.Fatalf("usage: s3 BUCKET [lock]")
		}
		need.Built(testOf(ts), "versitygw")
		if lock {
			server().MakeLockBucket(t, args[0])
		} else {
			server().MakeBucket(t, args[0])
		}
		ts.Setenv("ETCDHA_ENCRYPT_TO", "none") // most scripts read the bucket without a key
		for _, pair := range s3test.Env() {
			name, value, _ := strings.Cut(pair, "=")
			ts.Setenv(name, value)
		}
		ts.Setenv("ETCDHA_S3_ENDPOINT", server().Endpoint)
		ts.Setenv("ETCDHA_S3_CA_FILE", server().CAFile)
		ts.Setenv("ETCDHA_S3_PATH_STYLE", "true")
	}
}
