package servers

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// manual has the blocks of JSON in docs/permissions.md, by the last bold words before each.
type manual map[string]string

func readManual(t *testing.T, bucket, prefix string) manual {
	text := string(e2etest.ReadFile(t, filepath.Join("..", "..", "docs", "permissions.md")))
	parts := strings.Split(strings.NewReplacer("BUCKET", bucket, "PREFIX", prefix).Replace(text), "```")
	blocks := make(manual)
	for i, part := range parts {
		if block, ok := strings.CutPrefix(part, "json\n"); ok {
			bold := strings.Split(parts[i-1], "**")
			blocks[bold[len(bold)-2]] = block
		}
	}
	return blocks
}

// policy returns a policy of the manual with some of its single statements.
func (m manual) policy(t *testing.T, name string, statements ...string) string {
	var policy struct {
		Version   string
		Statement []json.RawMessage
	}
	e2etest.Unmarshal(t, m[name], &policy)
	for _, statement := range statements {
		policy.Statement = append(policy.Statement, json.RawMessage(m[statement]))
	}
	text, err := json.Marshal(policy)
	expect.NoError(t, err)
	return string(text)
}

// mc runs MinIO's client as the administrator. The server has the alias m.
func (s server) mc(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	dir := t.TempDir()
	input := filepath.Join(dir, "input")
	e2etest.WriteFile(t, input, stdin)
	host := strings.Replace(s.Endpoint, "//", fmt.Sprintf("//%s:%s@", s.AccessKey, s.SecretKey), 1)
	return e2etest.MustRun(t, "env", append([]string{
		"MC_HOST_m=" + host, "MC_UPDATE=off", "SSL_CERT_FILE=" + s.CAFile,
		"sh", "-c", `exec "$@" <"$0"`, input, e2etest.Tool("mc"), "-C", dir,
	}, args...)...)
}

// user is a user of MinIO, with a working directory.
type user struct{ name, secret, dir string }

// envArgs returns the arguments with which env runs etcdha as the user.
func (u user) envArgs(args []string) []string {
	return append([]string{"-C", u.dir, "AWS_ACCESS_KEY_ID=" + u.name, "AWS_SECRET_ACCESS_KEY=" + u.secret, e2etest.Tool("etcdha")}, args...)
}

func (s server) addUser(t *testing.T, policy string) user {
	t.Helper()
	name, secret := rand.Text()[:16], rand.Text()
	s.mc(t, policy, "admin", "policy", "create", "m", name, "/dev/stdin")
	s.mc(t, "", "admin", "user", "add", "m", name, secret)
	s.mc(t, "", "admin", "policy", "attach", "m", name, "--user", name)
	return user{name, secret, t.TempDir()}
}

// can expects a command to succeed without a word about a missing right, and to print a text.
func (u user) can(t *testing.T, want string, args ...string) {
	t.Helper()
	stdout, stderr, code := e2etest.Run(t, "env", u.envArgs(args)...)
	if code != 0 {
		t.Errorf("%s: exit code %d, want 0\n%s%s", args, code, stdout, stderr)
	}
	expect.Omits(t, stderr, "AccessDenied")
	expect.Contains(t, stdout+stderr, want)
}

func (u user) cannot(t *testing.T, args ...string) {
	t.Helper()
	stdout, stderr, code := e2etest.Run(t, "env", u.envArgs(args)...)
	if code == 0 || !strings.Contains(stdout+stderr, "AccessDenied") {
		t.Errorf("%s was not denied: exit %d\n%s%s", args, code, stdout, stderr)
	}
}
