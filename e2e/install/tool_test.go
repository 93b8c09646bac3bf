//go:build linux

package install

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
	"github.com/etcdha/etcdha/internal/testing/pasted"
)

// go install gives the tool of the archive, over an older one, and that takes a verified backup. The test compiles, so it
// does not run beside the others.
func TestGoInstall(t *testing.T) {
	settings, err := output("go", "env", "GOROOT", "GOMODCACHE", "GOCACHE", "GOFLAGS")
	expect.NoError(t, err)
	env := strings.Split(settings+"\n", "\n")
	h := boot(t, "goroot="+env[0], "modules="+env[1], "cache="+env[2], "checkout="+work+"/"+newer)
	h.env = append(h.env, "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/run/test/goroot/bin", "GOMODCACHE=/run/test/modules",
		"GOCACHE=/run/test/cache", "GOFLAGS="+env[3], "GOPROXY=file:///run/test/published/proxy", "GOSUMDB=off")
	h.kubeadm()
	typed := lines(t, "go install", 4)
	h.must("cd /run/test/checkout\n" + typed[0])
	printed := h.must(pasted.Script(typed[1]), `^Backup \S+ in file:///var/backups/etcd$`, `(?s)`+verified+`.*`+verified)
	for _, example := range manual.Examples(t, "docs/install.md") {
		example.Check(t, printed)
	}
	h.must(typed[2]+"complete -p etcdha", `^ +etcdha snapshot save$`, "-F _etcdha etcdha$")
	h.must("ldd /usr/local/bin/etcdha || true", "not a dynamic executable")

	h.copyBuilt("archive")
	h.must(`tar -xzf "$FILE" -C /usr/local/bin etcdha`)
	h.must(releaseLines(t)[2]+"etcdha version", "^etcdha v"+regexp.QuoteMeta(newer)+"$")
	h.download("archive", newer)
	h.must(`tar -xzf "$FILE"
for line in version man 'completion bash' 'snapshot list --store /var/backups/etcd -w json'; do
  etcdha $line >installed; ./etcdha $line | diff - installed
done`)

	h.must(typed[3] + "! command -v etcdha")
}

// The released binary takes a verified backup in a root that has nothing else, as in the image.
func TestImage(t *testing.T) {
	t.Parallel()
	docker, err := os.ReadFile("testdata/docker.sh")
	expect.NoError(t, err)
	h := boot(t)
	h.kubeadm()
	h.download("archive", newer)
	h.env = append(h.env, "IMAGE=etcdha")
	h.must(`install -d -m 1777 /var/lib/images/etcdha/tmp; tar -xzf "$FILE" -C /var/lib/images/etcdha etcdha`)
	h.must(string(docker)+pasted.Script(lines(t, "Image", 1)...),
		`^Backup \S+ in file:///var/backups/etcd$`, `(?s)`+verified+`.*`+verified)
}
