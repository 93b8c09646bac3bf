//go:build linux

package install

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// The versions that the tests install. The older one is a checkout after a pre-release, whose packages have other names. The newer
// one is a signed release.
const (
	older = "1.2.3-rc.1+git20260102030405"
	newer = "1.2.3"
)

// publish builds both versions into work/published, each in a repository of its own.
func publish() error {
	addKey, err := blocks("releases.md", "The signing key")
	if err != nil {
		return err
	}
	build, err := blocks("install.md", "Build the packages")
	if err != nil {
		return err
	}

	if _, err := output("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", filepath.Join(work, "key")); err != nil {
		return err
	}

	done := make(chan error)
	for version, keyLines := range map[string]string{older: "", newer: addKey[0]} {
		go func() {
			_, err := output("sh", "testdata/publish.sh", tree, work, version, build[0], keyLines)
			done <- err
		}()
	}
	return errors.Join(<-done, <-done)
}

// choose sets VERSION and FILE for a form, such as "deb", as install.md says.
func (h *host) choose(form, version string) {
	h.t.Helper()
	page, err := os.ReadFile(filepath.Join(tree, "docs/install.md"))
	expect.NoError(h.t, err)
	row := regexp.MustCompile(`(?m)^\| ` + form + " \\| `(.*)` \\| `(.*)` \\|$").FindStringSubmatch(string(page))
	if row == nil {
		h.t.Fatalf("install.md names no file for %s", form)
	}
	file := map[string]string{"amd64": row[1], "arm64": row[2]}[runtime.GOARCH]
	h.env = append(h.env, "VERSION="+version, "FILE="+strings.ReplaceAll(file, "${VERSION}", version))
}

// copyBuilt copies a file of the older version to the host.
func (h *host) copyBuilt(form string) {
	h.t.Helper()
	h.choose(form, older)
	h.must(`cp "/run/test/published/built/$FILE" .`)
}

// releaseLines returns the blocks of releases.md that download a release, verify it, and install it with the go command.
func releaseLines(t *testing.T) []string {
	t.Helper()
	typed, err := blocks("releases.md", "Check a published release")
	expect.NoError(t, err)
	return typed
}

// fetch downloads a file of a release. It returns the lines that verify it.
func (h *host) fetch(form, version string) (verify string) {
	h.t.Helper()
	h.choose(form, version)
	typed := releaseLines(h.t)
	h.must(strings.ReplaceAll(typed[0], "https://", "file:///run/test/published/"))
	return typed[1]
}

// download fetches and verifies a file.
func (h *host) download(form, version string) {
	h.t.Helper()
	h.must(h.fetch(form, version), `^Good "file" signature`, `^etcdha.*: OK$`)
}

// The lines that verify a download fail for a changed file, changed checksums, another signer, and a file that is not listed.
func TestChangedDownloadsAreRefused(t *testing.T) {
	t.Parallel()
	h := boot(t)
	const change, list = `echo >>"$FILE"; `, `sha256sum "$FILE" >SHA256SUMS; `
	for _, c := range []struct{ change, want string }{
		{change, ": FAILED"},
		{change + list, "Could not verify signature"},
		{
			change + list + `rm SHA256SUMS.sig; ssh-keygen -q -t ed25519 -N '' -f other; ssh-keygen -Y sign -f other -n file SHA256SUMS`,
			"Could not verify signature",
		},
		{`cp "$FILE" other.deb; FILE=other.deb`, "no properly formatted checksum lines"},
	} {
		verify := h.fetch("deb", newer)
		out, err := h.try(c.change + "\n" + verify)
		t.Log("after", c.change)
		if err == nil {
			t.Errorf("the download was accepted:\n%s", out)
		}
		expect.Contains(t, out, c.want)
		expect.Omits(t, out, ": OK")
	}
}

// A maintainer cannot sign a release with a key that users do not trust.
func TestUnlistedKeyDoesNotSign(t *testing.T) {
	t.Parallel()
	_, err := output("sh", "-ec", `cd "$1"; cp "$2"/allowed_signers .; echo sums >SHA256SUMS
ssh-keygen -q -t ed25519 -N '' -f other; SIGNING_KEY=other "$2"/deploy/release/sign.sh SHA256SUMS`,
		"sh", t.TempDir(), filepath.Join(work, newer))
	if !strings.Contains(fmt.Sprint(err), "allowed_signers does not list other") {
		t.Errorf("got %v", err)
	}
}
