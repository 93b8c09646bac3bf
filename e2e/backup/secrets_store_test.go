package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/storage/azblob/azblobtest"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// marker is the value of a Secret.
const marker = "correct-horse-battery-staple"

// TestFailedSavesLeaveNoPlaintext_long searches for a Secret in everything that killed and failed saves have written: stores,
// unfinished uploads, the spool and the temporary directory. The backups are not compressed, so only the
// encryption hides it.
func TestFailedSavesLeaveNoPlaintext_long(t *testing.T) {
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	c.FillPlain(t, 4500)
	for i := range 50 {
		key := fmt.Sprintf("/registry/secrets/ns/secret-%d", i)
		if _, err := c.Client.Put(t.Context(), key, "k8s\x00"+marker); err != nil {
			t.Fatal(err)
		}
	}
	server, keys := e2etest.StartS3(t), e2etest.NewKeyring(t)
	server.MakeBucket(t, "sealed")
	proxy := server.NewProxy(t)
	azurite := e2etest.StartAzurite(t)
	store, spool := filepath.Join(t.TempDir(), "store"), t.TempDir()
	saveWithin := func(timeout string) []string {
		return e2etest.With(c.Flags(), "snapshot", "save", "--store="+store,
			"--store="+proxy.URL("sealed", "x", "timeout="+timeout, "retries=3").String(),
			"--store="+azurite.URL("x"), "--spool-dir="+spool, "--compress=none", "--encrypt-to="+keys.Recipient)
	}
	save := saveWithin("1m")
	k := newKiller(t, 5)
	// Both servers keep parts of unfinished uploads beside the objects.
	places := []string{store, spool, k.tmp, filepath.Dir(server.CAFile), azurite.CA.Dir}

	k.undisturbed(save)
	searched := 0
	for k.kills < *kills {
		k.killed(save)
		searched += searchNothing(t, places)
	}
	writing := func(r *http.Request) bool { return r.Method == http.MethodPut || r.Method == http.MethodPost }
	for kind, timeout := range map[s3test.Kind]string{
		s3test.ResetRequest: "1m",
		s3test.ResetAfter:   "1m",
		s3test.Stall:        "5s",
		s3test.SlowDown:     "1m",
	} {
		proxy.Plan(s3test.Fault{Kind: kind, Times: -1, Match: writing})
		_, stderr, code := e2etest.Etcdha(t, saveWithin(timeout)...)
		if code != 12 {
			t.Errorf("%s: exit %d\n%s", kind, code, stderr)
		}
		searched += searchNothing(t, places)
	}
	k.report()
	t.Logf("%d files were searched", searched)

	// The search finds the Secret in an unencrypted backup.
	proxy.Plan()
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", e2etest.Plain, "--compress=none",
		"--store="+azurite.URL("plain"), "--store="+proxy.URL("sealed", "plain").String())...)
	if len(holding(t, filepath.Dir(server.CAFile))) == 0 || len(holding(t, azurite.CA.Dir)) == 0 {
		t.Error("the Secret was not found in an unencrypted backup")
	}
}

// searchNothing checks that no file contains the Secret, and returns the number of files.
func searchNothing(t *testing.T, places []string) int {
	t.Helper()
	found, searched := search(t, places...)
	if len(found) > 0 {
		t.Fatalf("the Secret is unencrypted in %v", found)
	}
	return searched
}

// holding returns the files that contain the Secret.
func holding(t *testing.T, dir string) []string {
	t.Helper()
	found, _ := search(t, dir)
	return found
}

// search reads every file below dirs. A file may vanish meanwhile: the servers are running, and Azurite replaces its
// index every few seconds.
func search(t *testing.T, dirs ...string) (found []string, searched int) {
	t.Helper()
	for _, dir := range dirs {
		err := filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
			var content []byte
			if err == nil && d.Type().IsRegular() {
				if content, err = os.ReadFile(name); err == nil {
					searched++
				}
			}
			if bytes.Contains(content, []byte(marker)) {
				found = append(found, name)
			}
			if name != dir && errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return found, searched
}

// TestCredentialsAreNotShown_long lets every command that uses S3 or Azure fail in every way. Its output contains no
// credentials.
func TestCredentialsAreNotShown_long(t *testing.T) {
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	server := e2etest.StartS3(t)
	server.MakeBucket(t, "shown")
	store := server.URL("shown", "x").String()
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", e2etest.Plain, "--store="+store)...)

	const wrong = "wrong-and-still-a-secret"
	azurite := e2etest.StartAzurite(t)
	wrongSAS := []string{"AZURE_STORAGE_KEY=", "AZURE_STORAGE_SAS_TOKEN=sv=2025-11-05&sr=c&sp=rl&sig=" + wrong}
	wrongSecret := []string{
		"AZURE_STORAGE_KEY=",
		"AZURE_CLIENT_SECRET=" + wrong,
		"AZURE_AUTHORITY_HOST=" + azblobtest.StartEntra(t, azurite.CA).URL,
	}

	for _, trouble := range []struct {
		name, store string
		env         []string
	}{
		{"no such bucket", server.URL("no-such-bucket", "x").String(), nil},
		{"wrong secret key", store, []string{"AWS_SECRET_ACCESS_KEY=" + wrong}},
		{"wrong session token", store, []string{"AWS_SESSION_TOKEN=" + wrong}},
		{"wrong access key", store, []string{"AWS_ACCESS_KEY_ID=nobody"}},
		{"no such profile", server.URL("shown", "x", "profile=nobody").String(), nil},
		{"no trust", "s3://shown/x?path-style=true&endpoint=" + server.Endpoint, nil},
		{"nobody there", "s3://shown/x?endpoint=https://127.0.0.1:1&retries=1", nil},
		{"no answer", "s3://shown/x?endpoint=https://" + e2etest.SilentServer(t) + "&retries=1&timeout=1s", nil},
		{"credentials in the URL", "s3://" + server.AccessKey + ":" + server.SecretKey + "@shown/x", nil},
		{"credentials as settings", "s3://shown/x?secret-key=" + server.SecretKey, nil},
		{"no such container", strings.Replace(azurite.URL("x"), azblobtest.Container, "missing", 1), nil},
		{"malformed account key", azurite.URL("x"), []string{"AZURE_STORAGE_KEY=" + wrong}},
		{"malformed connection string", azurite.URL("x"), []string{"AZURE_STORAGE_CONNECTION_STRING=AccountKey=" + wrong}},
		{"wrong SAS", azurite.URL("x"), wrongSAS},
		{"SAS, and nobody there", "azblob://shown/x?endpoint=https://127.0.0.1:1&retries=1", wrongSAS},
		{"SAS, and no trust", "azblob://shown/x?endpoint=" + azurite.Endpoint, wrongSAS},
		{"wrong client secret", azurite.URL("x", "tenant-id="+azblobtest.Tenant, "client-id=app"), wrongSecret},
		{"SAS in the URL", "azblob://shown/x?sv=2025-11-05&sig=" + wrong, nil},
	} {
		for _, command := range [][]string{
			e2etest.With(c.Flags(), "snapshot", "save", e2etest.Plain),
			{"snapshot", "list"}, {"snapshot", "verify", "latest"}, {"snapshot", "get", "latest", "x.db"},
			{"snapshot", "copy", "--all", "--to=" + t.TempDir()}, {"snapshot", "prune", "--keep-last=1", "--apply"}, {"snapshot", "hold", "latest"},
			{"storage", "check"},
		} {
			cmd := exec.CommandContext(t.Context(), e2etest.Tool("etcdha"), append(command, "--store="+trouble.store)...)
			cmd.Env, cmd.Dir = append(os.Environ(), trouble.env...), t.TempDir()
			out, err := cmd.CombinedOutput()
			if err == nil {
				t.Errorf("%s: %v succeeds", trouble.name, command)
			}
			for _, secret := range []string{server.SecretKey, azblobtest.Key, wrong} {
				if strings.Contains(string(out), secret) {
					t.Errorf("%s: %v prints the secret %q:\n%s", trouble.name, command, secret, out)
				}
			}
			if !strings.Contains(string(out), "etcdha: ") {
				t.Errorf("%s: %v prints no error message:\n%s", trouble.name, command, out)
			}
		}
	}
}

// TestCredentialsAreNotInTheProcessList reads the command line of a process that waits.
func TestCredentialsAreNotInTheProcessList(t *testing.T) {
	need.Linux(t) // /proc
	server := e2etest.StartS3(t)
	server.MakeBucket(t, "listed")
	proxy := server.NewProxy(t)
	proxy.Plan(s3test.Fault{Kind: s3test.Stall, Times: -1})

	cmd := exec.CommandContext(t.Context(), e2etest.Tool("etcdha"), "snapshot", "list", "--store="+proxy.URL("listed", "x").String())
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
	wait.Until(t, "it asks for a listing", func(context.Context) error {
		n := len(proxy.Requests())
		return wait.That(n > 0, "the proxy has got %d requests from process %d", n, cmd.Process.Pid)
	})

	line, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(cmd.Process.Pid), "cmdline"))
	if err != nil || !strings.Contains(string(line), "s3://listed") {
		t.Fatalf("arguments are %q: %v", line, err)
	}
	for _, secret := range []string{server.SecretKey, server.AccessKey} {
		if strings.Contains(string(line), secret) {
			t.Errorf("arguments are %q", line)
		}
	}
}
