package restore

import (
	"fmt"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/manual"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/pasted"
)

// byHand returns the shell script in docs/recover-by-hand.md.
func byHand(t *testing.T) string {
	t.Helper()
	page, err := manual.Read("docs/recover-by-hand.md")
	if err != nil {
		t.Fatal(err)
	}
	var blocks []string
	for _, block := range page {
		if block.Language == "sh" {
			blocks = append(blocks, block.Text)
		}
	}
	if len(blocks) == 0 {
		t.Fatal("the page has no commands")
	}
	return pasted.Script(blocks...)
}

// recoverByHand runs the script in a directory. The script must not use etcdha, so one that always fails hides any that is installed.
func recoverByHand(t *testing.T, dir string) (output string, ok bool) {
	t.Helper()
	first := t.TempDir()
	if err := os.Symlink("/bin/false", filepath.Join(first, "etcdha")); err != nil {
		t.Fatal(err)
	}
	path := strings.Join([]string{first, e2etest.Tool("etcd37"), os.Getenv("PATH")}, string(os.PathListSeparator))

	cmd := exec.CommandContext(t.Context(), "sh", "-c", byHand(t))
	cmd.Dir, cmd.Env = dir, []string{"PATH=" + path, "HOME=" + dir, "TMPDIR=" + t.TempDir()}
	out, err := cmd.CombinedOutput()
	return string(out), err == nil
}

// sealings are the ways to store a backup, with the name of each data object.
var sealings = []struct {
	name, data string
	flags      func(k e2etest.Keyring) []string
}{
	{"zstd in age", "db.zst.age", func(k e2etest.Keyring) []string {
		return []string{"--encrypt-to=" + k.Recipient, "--with-files=" + k.Verify}
	}},
	{"zstd", "db.zst", func(e2etest.Keyring) []string { return []string{e2etest.Plain} }},
	{"age", "db.age", func(k e2etest.Keyring) []string { return []string{"--compress=none", "--encrypt-to=" + k.Recipient} }},
	{"plain", "db", func(e2etest.Keyring) []string { return []string{"--compress=none", e2etest.Plain} }},
}

// TestRecoverByHand_long runs the script for each way to store a backup, from a directory and from a bucket. etcd
// starts with the result, and has the same keys.
func TestRecoverByHand_long(t *testing.T) {
	t.Parallel()
	need.Linux(t)
	need.Programs(t, "age", "openssl", "sha256sum", "zstd")
	c := e2etest.StartCluster(t, "37", 1)
	c.FillPlain(t, 300)
	want := e2etest.AllKeys(t, c.Client)

	keys, server := e2etest.NewKeyring(t), e2etest.StartS3(t)
	server.MakeBucket(t, "by-hand")
	shown, err := manual.Blocks("docs/recover-by-hand.md", "2. Check the stored bytes", "text")
	if err != nil {
		t.Fatal(err)
	}

	for _, sealing := range sealings {
		for _, signed := range []bool{false, true} {
			name := strings.ReplaceAll(sealing.name, " ", "-") + map[bool]string{true: "-signed"}[signed]
			t.Run(name, func(t *testing.T) {
				store := t.TempDir()
				flags := append(sealing.flags(keys), "--store="+store, "--store="+server.URL("by-hand", name).String())
				if signed {
					flags = append(flags, "--sign-key="+keys.Sign)
				}
				e2etest.MustEtcdha(t, e2etest.With(c.Flags(), append([]string{"snapshot", "save"}, flags...)...)...)
				bucket := t.TempDir()
				e2etest.Download(t, server, "by-hand", name, bucket)
				for _, dir := range []string{store, bucket} {
					dir = filepath.Dir(e2etest.OnlyFile(t, dir, "manifest.json"))
					if _, err := os.Stat(filepath.Join(dir, sealing.data)); err != nil {
						t.Error(err)
					}
					keys.CopyTo(t, dir, signed)
					out, ok := recoverByHand(t, dir)
					if !ok {
						t.Fatalf("the script fails:\n%s", out)
					}
					checkRestored(t, filepath.Join(dir, "restored"), want)
					if sealing.data == "db.zst.age" {
						e2etest.ExpectAll(t, out, shown...)
						e2etest.MustRun(t, "cmp", keys.Verify, filepath.Join(dir, "files", keys.Verify))
					}
				}
			})
		}
	}
}

// checkRestored starts etcd with the restored data, and compares the keys.
func checkRestored(t *testing.T, data string, want map[string]string) {
	t.Helper()
	const peer = "https://127.0.0.1:2380" // the URL in the script; nothing listens there
	url := "http://" + e2etest.FreeAddress(t)

	e2etest.StartEtcd(t, filepath.Dir(data), []string{
		"--data-dir=" + data, "--name=m1", "--initial-cluster=m1=" + peer, "--initial-advertise-peer-urls=" + peer,
		"--listen-peer-urls=http://" + e2etest.FreeAddress(t), "--listen-client-urls=" + url, "--advertise-client-urls=" + url,
		"--unsafe-no-fsync", "--heartbeat-interval=50", "--election-timeout=500",
	})
	client := e2etest.Connect(t, url)
	e2etest.UntilItServes(t, client)

	got := e2etest.AllKeys(t, client)
	if len(got) != len(want) {
		t.Errorf("%d keys are restored, %d were saved", len(got), len(want))
	}
	for key, value := range want {
		if got[key] != value {
			t.Fatalf("%s has another value", key)
		}
	}

	status, err := client.Status(t.Context(), url)
	if err != nil || status.Header.Revision <= 1_000_000_000 {
		t.Errorf("revision %v is not bumped: %v", status, err)
	}
}

// TestRecoverByHandRefusesDamage_long changes a byte of each object, and the keys. The script stops before it has
// restored anything.
func TestRecoverByHandRefusesDamage_long(t *testing.T) {
	t.Parallel()
	need.Linux(t)
	need.Programs(t, "age", "openssl", "sha256sum", "zstd")
	c := e2etest.StartCluster(t, "37", 1)
	c.FillPlain(t, 50)
	keys, wrong := e2etest.NewKeyring(t), e2etest.NewKeyring(t)

	refused := 0
	for _, sealing := range sealings {
		store := t.TempDir()
		e2etest.MustEtcdha(t,
			e2etest.With(c.Flags(), append(sealing.flags(keys), "snapshot", "save", "--store="+store, "--sign-key="+keys.Sign)...)...)
		dir := filepath.Dir(e2etest.OnlyFile(t, store, "manifest.json"))
		keys.CopyTo(t, dir, true)
		sound := filepath.Join(t.TempDir(), "backup")
		e2etest.MustRun(t, "cp", "-r", dir, sound)
		if out, ok := recoverByHand(t, sound); !ok {
			t.Fatalf("%s: the script fails without damage:\n%s", sealing.name, out)
		}
		refuse := func(what string, spoil func(dir string) error) {
			t.Helper()
			spoiled := filepath.Join(t.TempDir(), "backup")
			e2etest.MustRun(t, "cp", "-r", dir, spoiled)
			if err := spoil(spoiled); err != nil {
				t.Fatal(err)
			}
			out, ok := recoverByHand(t, spoiled)
			if _, err := os.Stat(filepath.Join(spoiled, "restored")); ok || err == nil {
				t.Errorf("%s, %s: restored despite the damage:\n%s", sealing.name, what, out)
			}
			refused++
		}
		for _, object := range []string{"manifest.json", "manifest.sig", sealing.data} {
			size := e2etest.FileSize(t, filepath.Join(dir, object))
			for at := range places(size, size/4) {
				refuse(fmt.Sprintf("byte %d of %s", at, object), func(dir string) error { return e2etest.FlipByte(filepath.Join(dir, object), at) })
			}
			refuse(object+" cut off", func(dir string) error { return os.Truncate(filepath.Join(dir, object), size-1) })
			refuse(object+" gone", func(dir string) error { return os.Remove(filepath.Join(dir, object)) })
		}
		refuse("signed by another", func(dir string) error { return os.Rename(copied(t, wrong.Verify), filepath.Join(dir, "verify.pem")) })
		if strings.HasSuffix(sealing.data, ".age") {
			refuse("another's key", func(dir string) error { return os.Rename(copied(t, wrong.Identity), filepath.Join(dir, "key.txt")) })
		}
	}

	t.Logf("%d damaged backups were refused", refused)
}

// copied is a copy of a file, in a directory of its own.
func copied(t *testing.T, file string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), filepath.Base(file))
	e2etest.MustRun(t, "cp", file, to)
	return to
}

// places are every step-th byte of size, and the last one.
func places(size, step int64) iter.Seq[int64] {
	return func(yield func(int64) bool) {
		for at := int64(0); at < size-1; at += step {
			if !yield(at) {
				return
			}
		}
		yield(size - 1)
	}
}
