package apiserver

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// Copies of several files are in one directory, and are listed newest first, even if the clock was set back.
func TestCopies(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "copies")
	at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.FixedZone("", 3600))
	c := copies{dir: dir, file: "/etc/kubernetes/manifests/kube-apiserver.yaml"}
	other := copies{dir: dir, file: "/etc/kubernetes/manifests/kube-apiserver"}
	long := copies{dir: dir, file: "/" + strings.Repeat("directory/", 40) + "kube-apiserver.yaml"}

	keep := func(c copies, text string, at time.Time, want string) {
		t.Helper()
		name, err := c.save([]byte(text), at)
		if err != nil || !strings.HasSuffix(name, want) {
			t.Fatalf("kept as %s, %v; want %s", name, err, want)
		}
		if data, err := c.read(name); string(data) != text || err != nil {
			t.Errorf("it holds %q, %v", data, err)
		}
	}

	keep(c, "1", at, "%2Fetc%2Fkubernetes%2Fmanifests%2Fkube-apiserver.yaml.20260301T110000.000000000Z")
	keep(c, "1", at.Add(time.Hour), "T110000.000000000Z") // it exists already
	keep(c, "2", at, "T110000.000000001Z")
	keep(c, "3", at.Add(-time.Hour), "T110000.000000002Z")
	keep(c, "1", at.Add(time.Hour), "T120000.000000000Z")
	keep(other, "x", at, "kube-apiserver.20260301T110000.000000000Z")
	keep(long, "y", at, "directory%2Fkube-apiserver.yaml.20260301T110000.000000000Z")

	names, err := c.list()
	expect.NoError(t, err)
	if len(names) != 4 {
		t.Fatalf("got the copies %+v, want 4", names)
	}
	if want := "T120000.000000000Z"; !strings.HasSuffix(names[0], want) {
		t.Errorf("got %q, want the suffix %q", names[0], want)
	}
	if want := "T110000.000000000Z"; !strings.HasSuffix(names[3], want) {
		t.Errorf("got %q, want the suffix %q", names[3], want)
	}

	for _, c := range []copies{other, long} {
		if names, err := c.list(); err != nil || len(names) != 1 {
			t.Errorf("%s: %q, %v", c.file, names, err)
		}
	}
	if name := filepath.Base(long.journalPath()); len(name) > 255 {
		t.Errorf("the name of the record has %d bytes", len(name))
	}
}

// A record that cannot be read is an error.
func TestUnreadableRecord(t *testing.T) {
	c := copies{dir: t.TempDir(), file: "/etc/kubernetes/manifests/kube-apiserver.yaml"}
	if _, ok, err := c.readRecord(); ok || err != nil {
		t.Errorf("none: %v, %v", ok, err)
	}

	want := record{File: c.file, Copy: "copy", Stage: stagePrepared, From: three, To: five, Processes: []identity{{4711, 99}}}
	if err := c.writeRecord(want); err != nil {
		t.Fatal(err)
	}
	got, ok, err := c.readRecord()
	expect.ErrorIs(t, err, nil)
	expect.Equal(t, "has a record", ok, true)
	expect.Equal(t, "new servers", got.To, five)
	expect.Equal(t, "processes", got.Processes, want.Processes)

	for _, text := range []string{"{", `{"file": "/another"}`} {
		if err := os.WriteFile(c.journalPath(), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, ok, err := c.readRecord()
		expect.Equal(t, text+" is a record", ok, false)
		if !strings.Contains(fmt.Sprint(err), c.journalPath()) {
			t.Errorf("%s: got the error %v, want one that names %s", text, err, c.journalPath())
		}
	}
}
