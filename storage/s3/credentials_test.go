package s3_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/s3"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// Explicit credentials take precedence over those of the environment.
func TestGivenCredentials(t *testing.T) {
	server := s3test.Start(t, need.Built(t, "versitygw"))
	server.MakeBucket(t, "backups")
	right := [2]string{server.AccessKey, server.SecretKey}
	wrong := [2]string{server.AccessKey, "a secret of somebody else"}

	for _, c := range []struct {
		name               string
		given, environment [2]string
		works              bool
	}{
		{"given", right, wrong, true},
		{"given, and nothing in the environment", right, [2]string{}, true},
		{"given are wrong ones", wrong, right, false},
		{"in the environment", [2]string{}, right, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv("AWS_ACCESS_KEY_ID", c.environment[0])
			t.Setenv("AWS_SECRET_ACCESS_KEY", c.environment[1])
			o := s3.Opener{Now: time.Now, AccessKey: c.given[0], SecretKey: c.given[1]}
			store, err := o.Open(t.Context(), server.URL("backups", "etcd"), false)
			if err != nil {
				t.Fatal(err)
			}

			for _, err = range store.List(t.Context(), "") {
			}
			if (err == nil) != c.works {
				t.Errorf("list: %v", err)
			}
			if err != nil {
				expect.Omits(t, err, wrong[1], right[1])
			}
		})
	}
}

// Without credentials, the error says so, and does not list what the SDK tried.
func TestNoCredentials(t *testing.T) {
	server := s3test.Start(t, need.Built(t, "versitygw"))
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	store, err := s3.Opener{Now: time.Now}.Open(t.Context(), server.URL("backups", "etcd"), false)
	if err != nil {
		t.Fatal(err)
	}
	for _, err = range store.List(t.Context(), "production/") {
	}
	expect.ErrorIs(t, err, storage.ErrUnavailable)
	expect.Equal(t, "error", fmt.Sprint(err), "store unavailable: no AWS credentials were found")
	if !strings.HasPrefix(fail.Hint(err).Text, "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY") {
		t.Errorf("hint: %s", fail.Hint(err))
	}
}

// The values of a Secret that was made with echo or from a file end with a line break.
func TestTrailingNewlinesInVariablesAreIgnored(t *testing.T) {
	server := startServer(t)
	for _, end := range []string{"\n", "\r\n"} {
		for name, value := range map[string]string{
			"AWS_ACCESS_KEY_ID": server.AccessKey, "AWS_SECRET_ACCESS_KEY": server.SecretKey, "AWS_SESSION_TOKEN": "",
			"AWS_REGION": "us-east-1", "AWS_ENDPOINT_URL_S3": server.Endpoint, "AWS_CA_BUNDLE": server.CAFile,
		} {
			t.Setenv(name, value+end)
		}
		if key := s3.Kind.Credentials.Getenv("accessKey"); key != server.AccessKey {
			t.Errorf("init would store the key %q", key)
		}
		u, err := storage.ParseURL("s3://backups/etcd?path-style=true" + end)
		expect.NoError(t, err)
		expect.NoError(t, listError(t, open(t, u)))

		given := s3.Opener{Now: time.Now, AccessKey: server.AccessKey + end, SecretKey: server.SecretKey + end, SessionToken: end}
		s, err := given.Open(t.Context(), server.URL(bucket, "etcd", "region=us-east-1"+end, "endpoint="+server.Endpoint+end), false)
		expect.NoError(t, err)
		expect.NoError(t, listError(t, s))
	}
}
