package daemon

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// A file that hangs, as on a dead mount, delays its reader only for a limited time, and counts as unchanged.
// It is read when it answers again.
func TestFileThatHangs(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "secret") // opening a FIFO waits for a writer
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	w := &configWatch{path: pipe, files: fileReader{now: time.Now}, sums: map[string]contentSum{pipe: {1}}}
	w.files.startRead(pipe).started = time.Now().Add(-fileWait)

	for range 3 {
		if _, err := w.files.read(pipe); !errors.Is(err, errHangs) || fail.Hint(err).IsZero() {
			t.Errorf("error: %v", err)
		}
		if w.changed() {
			t.Error("the hanging file counts as changed")
		}
	}

	pending := w.files.startRead(pipe)
	write, err := os.OpenFile(pipe, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := write.WriteString("hunter2"); err != nil {
		t.Fatal(err)
	}
	write.Close()
	if data, err := pending.Wait(t.Context(), 0, nil); string(data) != "hunter2" || err != nil {
		t.Errorf("in the end: %q, %v", data, err)
	}
}

// A mount whose server is gone is detached and mounted again. A read of the old one hangs for ever, and the new one is read.
func TestFileIsMountedAgain(t *testing.T) {
	name := filepath.Join(t.TempDir(), "config.yaml")
	if err := syscall.Mkfifo(name, 0o600); err != nil {
		t.Fatal(err)
	}

	clock := time.Now()
	w := &configWatch{path: name, files: fileReader{now: func() time.Time { return clock }}, sums: map[string]contentSum{name: {1}}}
	w.files.startRead(name)
	var server *os.File // keeps silent
	wait.Until(t, "the read has begun, so that there can be a writer", func(context.Context) (err error) {
		server, err = os.OpenFile(name, os.O_WRONLY|syscall.O_NONBLOCK, 0)
		if err != nil && !errors.Is(err, syscall.ENXIO) {
			return wait.Final(err)
		}
		return err
	})
	defer server.Close()

	clock = clock.Add(fileWait)
	if w.changed() {
		t.Error("the hanging file counts as changed")
	}

	if err := os.Rename(name, name+".detached"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte("clusters: []"), 0o600); err != nil {
		t.Fatal(err)
	}
	clock = clock.Add(fileWait)
	if !w.changed() {
		t.Error("the file is not read again")
	}
}

// Whoever has repaired a mount does not have to wait.
func TestReloadReadsAFileThatHangs(t *testing.T) {
	clock := time.Now()
	f := fileReader{
		now:     func() time.Time { return clock },
		pending: map[string]*pendingRead{"config.yaml": {started: clock, retryAfter: time.Hour}},
	}
	before := f.startRead("config.yaml")
	f.forget()
	if f.startRead("config.yaml") == before {
		t.Error("the old read is used")
	}
}

// The daemon reloads its configuration when the file, a secret or a key of a worker has changed. A cluster
// with changed keys counts as changed.
func TestConfigWatch(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	write("config.yaml", `
stores:
  s3: {url: "s3://backups/etcd?region=eu-central-1", accessKey: A, secretKeyFile: secret}
defaults:
  endpoints_are: none
`)
	w := &configWatch{path: filepath.Join(dir, "config.yaml"), files: fileReader{now: time.Now}}
	if _, err := w.read(); err == nil {
		t.Fatal("an invalid file was accepted")
	}
	if w.changed() {
		t.Error("an unchanged invalid file counts as changed")
	}

	write("secret", "one\n")
	write("s3-ca.crt", "")
	write("recipients", "age1lggyhqrw2nlhcxprm67z43rta597azn8gknawjehu9d9dl0jq3yqqvfafg\n")
	write("config.yaml", `
stores:
  s3: {url: "s3://backups/etcd?region=eu-central-1&ca-file=s3-ca.crt", accessKey: A, secretKeyFile: secret}
clusters:
- name: one
  endpoints: [https://127.0.0.1:2379]
  stores: [s3]
  encryption: {recipientsFiles: [recipients]}
  jobs: {snapshot: {schedule: "@hourly"}}
- name: two
  endpoints: [https://127.0.0.1:2379]
  stores: [s3]
  jobs: {snapshot: {schedule: "@hourly"}}
`)

	for _, name := range []string{"config.yaml", "secret", "s3-ca.crt", "recipients"} {
		before, err := w.read()
		if err != nil {
			t.Fatal(err)
		}
		if w.changed() {
			t.Errorf("a change was reported before %s was changed", name)
		}

		old, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		write(name, string(old)+"# more\n")
		if !w.changed() {
			t.Errorf("the change of %s was not noticed", name)
		}

		after, err := w.read()
		if err != nil {
			t.Fatal(err)
		}
		if keys := before.Clusters[0].Files != after.Clusters[0].Files; keys != (name == "recipients") {
			t.Errorf("%s has changed: other keys: %t", name, keys)
		}
		if before.Clusters[1].Files != after.Clusters[1].Files {
			t.Errorf("%s has changed, and a cluster without keys counts as changed", name)
		}
	}
}
