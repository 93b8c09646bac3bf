package restore

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

var largeMiB = flag.Int("large-mib", 300, "MiB of data in TestRehearsalOfEverythingHard_long; etcd's default quota is 2048")

// TestRehearsalOfEverythingHard_long rehearses a backup with authentication, leases of 5 s, a NOSPACE alarm and
// much data. Then it flips one stored byte.
func TestRehearsalOfEverythingHard_long(t *testing.T) {
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	fillMiB(t, c, *largeMiB)
	c.PutShortLived(t, "/registry/events/e-", 100)
	c.EnableAuth(t)
	c.RaiseNoSpace(t)
	dir := t.TempDir()
	store := filepath.Join(dir, "backups")
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", "--store", store, "--spool-dir", dir)...)
	if err := c.Close(); err != nil { // its disk space is needed
		t.Fatal(err)
	}

	out := e2etest.MustEtcdha(t, "restore", "rehearse", "latest", "--store", store, "--spool-dir", dir, "--members", "1")
	for _, want := range []string{"ok    boot", "ok    leases", "1 inherited from the snapshot (NOSPACE), disarmed", "ok    hash",
		"ok    keys", "ok    write"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing in the output of the rehearsal:\n%s", want, out)
		}
	}
	status := e2etest.MustEtcdha(t, "snapshot", "status", "latest", "--store", store, "--spool-dir", dir)
	for _, want := range []string{"leases            1", "NOSPACE of member", "authentication    on"} {
		if !strings.Contains(status, want) {
			t.Errorf("%q is missing in the status:\n%s", want, status)
		}
	}

	object := e2etest.OnlyFile(t, store, "db.zst")
	fi, err := os.Stat(object)
	if err != nil {
		t.Fatal(err)
	}
	if err := e2etest.FlipByte(object, fi.Size()/2); err != nil {
		t.Fatal(err)
	}
	stdout, _, code := e2etest.Etcdha(t, "restore", "rehearse", "latest", "--store", store, "--spool-dir", dir)
	e2etest.ExpectExit(t, code, 10, stdout)
	expect.Contains(t, stdout, "FAIL  stored bytes")
	expect.Omits(t, stdout, "restore ")
	if left, _ := filepath.Glob(filepath.Join(dir, "*throwaway*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// fillMiB writes values of 1 MiB, several at a time. They are cheap to compress: only the size of the db counts.
func fillMiB(t *testing.T, c *e2etest.Cluster, mib int) {
	t.Helper()
	value := "k8s\x00" + strings.Repeat("large", 1<<20/5)
	group, ctx := errgroup.WithContext(t.Context())
	group.SetLimit(4)

	for i := range mib {
		group.Go(func() error {
			var err error
			for range 3 { // a busy host may elect another leader meanwhile
				if _, err = c.Client.Put(ctx, fmt.Sprintf("/registry/configmaps/ns-%d/large-%d", i%16, i), value); err == nil {
					break
				}
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
}

// TestKilledRehearsal_long kills etcdha with SIGKILL during a rehearsal, with the built-in etcd and with another
// one. No process is left.
func TestKilledRehearsal_long(t *testing.T) {
	t.Parallel()
	need.Linux(t) // /proc
	c := e2etest.StartCluster(t, "37", 1)
	c.Fill(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "s.db")
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", file)...)

	for name, etcd := range map[string][]string{"embedded": nil, "stock": {"--etcd", e2etest.Tool("etcd37/etcd")}} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.Command(e2etest.Tool("etcdha"), e2etest.With(etcd, "restore", "rehearse", file, "--keep", "--spool-dir", dir)...)
			stdout, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			lines := bufio.NewScanner(stdout)
			readUpTo(t, lines, "Press Ctrl-C to delete it")
			if keys := e2etest.MustRun(t, "sh", "-c", printedCommand(lines)); !strings.Contains(keys, "/registry/") {
				t.Errorf("the printed etcdctl line gives %q", keys)
			}
			left, _ := filepath.Glob(filepath.Join(dir, "etcdha-throwaway-*"))
			if len(left) != 1 {
				t.Fatalf("the temporary cluster is not in %s: %v", dir, left)
			}
			members := processesNaming(t, left[0])
			if len(members) != 3 {
				t.Fatalf("%d members run, expected 3", len(members))
			}
			if err := cmd.Process.Kill(); err != nil {
				t.Fatal(err)
			}
			_ = cmd.Wait()
			wait.Until(t, "no member runs", func(context.Context) error {
				pids := processesNaming(t, left[0])
				return wait.That(len(pids) == 0, "the processes %v run", pids)
			})
			e2etest.MustEtcdha(t, e2etest.With(etcd, "restore", "rehearse", file, "--members", "1", "--spool-dir", dir)...)
			if _, err := os.Stat(left[0]); err == nil {
				t.Errorf("%s was not removed by the next rehearsal", left[0])
			}
		})
	}
}

// readUpTo reads the output of a process up to the line that contains a text.
func readUpTo(t *testing.T, lines *bufio.Scanner, text string) {
	t.Helper()
	var seen []string
	for lines.Scan() {
		if strings.Contains(lines.Text(), text) {
			return
		}
		seen = append(seen, lines.Text())
	}
	t.Fatalf("the output has ended without %q:\n%s", text, strings.Join(seen, "\n"))
}

// printedCommand returns the etcdctl command that --keep prints.
func printedCommand(lines *bufio.Scanner) string {
	command := ""
	for lines.Scan() && !strings.Contains(lines.Text(), "--limit") {
		command += lines.Text() + "\n"
	}
	return "PATH=" + e2etest.Tool("etcd37") + ":$PATH\n" + command + lines.Text()
}

// processesNaming returns the processes whose command line names dir.
func processesNaming(t *testing.T, dir string) (pids []string) {
	t.Helper()
	files, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err == nil && strings.Contains(string(data), dir) {
			pids = append(pids, filepath.Base(filepath.Dir(file)))
		}
	}
	return pids
}

// TestKilledFileSave_long kills saves at random moments. The old file stays, and no incomplete file or backup is
// visible.
func TestKilledFileSave_long(t *testing.T) {
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	c.Fill(t)
	dir := t.TempDir()
	file, store := filepath.Join(dir, "s.db"), filepath.Join(dir, "backups")
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", file, "--store", store)...)

	rnd := rand.New(rand.NewPCG(3, 4))
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGINT} {
		for range 10 {
			cmd := exec.Command(e2etest.Tool("etcdha"), e2etest.With(c.Flags(), "snapshot", "save", file, "--store", store)...)
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			// This is not a wait: it selects the moment of the kill.
			time.Sleep(time.Duration(rnd.IntN(120)) * time.Millisecond)
			_ = cmd.Process.Signal(signal)
			_ = cmd.Wait()
		}
		left, _ := filepath.Glob(filepath.Join(dir, ".*"))
		for _, name := range left { // Linux cannot link over a file, so a complete one has a second name for a moment
			if signal != syscall.SIGKILL {
				t.Errorf("%s has left behind %s", signal, name)
				continue
			}
			if _, stderr, code := e2etest.Etcdha(t, "snapshot", "verify", name); code != 0 {
				t.Errorf("%s has left behind the incomplete file %s:\n%s", signal, name, stderr)
			}
			expect.NoError(t, os.Remove(name))
		}
	}

	e2etest.MustEtcdha(t, "snapshot", "verify", file)
	var backups []struct{ ID string }
	e2etest.Unmarshal(t, e2etest.MustEtcdha(t, "snapshot", "list", "--store", store, "-w", "json"), &backups)
	for _, b := range backups {
		e2etest.MustEtcdha(t, "snapshot", "verify", b.ID, "--store", store)
	}
}

// TestDiskFull_long runs commands on file systems of a few MiB. Each fails with the reason, keeps existing files,
// and leaves nothing.
func TestDiskFull_long(t *testing.T) {
	need.UserNamespaces(t, "test-long")
	c := e2etest.StartCluster(t, "37", 1)
	rnd := rand.New(rand.NewPCG(5, 6))
	for i := range 12 {
		if _, err := c.Client.Put(t.Context(), fmt.Sprintf("/large/%d", i), e2etest.Noise(rnd, 1<<20)); err != nil {
			t.Fatal(err)
		}
	}

	good := filepath.Join(t.TempDir(), "good.db")
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", good)...)

	small := func(t *testing.T, script string, args ...string) (string, int) {
		t.Helper()
		// With its own mount namespace, nothing has to be unmounted.
		mount := t.TempDir()
		shell := `mount -t tmpfs -o size=8m,mode=700 tmpfs "$0" && ` +
			`cd "$0" && ` + script + `; code=$?; echo "left:" $(find . -mindepth 1); exit $code`
		stdout, stderr, code := e2etest.Run(t, "unshare",
			e2etest.With([]string{"--mount", "--map-root-user", "sh", "-c", shell, mount}, args...)...)
		return stdout + stderr, code
	}

	flags := strings.Join(c.Flags(), " ")
	binary := e2etest.Tool("etcdha")
	const failed, unavailable = 1, 12
	for _, test := range []struct {
		name, script, want, left string
		code                     int
	}{
		{"no room for the spool", binary + " snapshot save --store /tmp --spool-dir . " + flags, "no room in", "left:\n", failed},
		{"no room for the file", "echo old > s.db; " + binary + " snapshot save s.db " + flags, "no room in", "left: ./s.db\n", failed},
		{"a store that fills up", binary + " snapshot save --store s --spool-dir " +
			filepath.Dir(good) + " " + flags, "no space left on device", "", unavailable},
		{"no room for a data directory", binary + " restore " + good + " --data-dir d", "no room in d: ", "left:\n", failed},
		{"a rehearsal without room", binary + " restore rehearse " + good + " --spool-dir .", "no room in", "left:\n", failed},
	} {
		t.Run(test.name, func(t *testing.T) {
			out, code := small(t, test.script)
			e2etest.ExpectExit(t, code, test.code, out)
			expect.Contains(t, out, test.want, test.left)
			if _, left, _ := strings.Cut(out, "left:"); strings.Contains(strings.SplitN(left, "\n", 2)[0], "db.zst") {
				t.Errorf("incomplete files are left:\n%s", out)
			}
		})
	}
}
