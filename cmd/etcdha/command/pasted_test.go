package command

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// Text from a web page has spaces, dashes and quotes that only look right. An error says where they are, and shows no password.
func TestPastedText(t *testing.T) {
	file := filepath.Join(t.TempDir(), "target.yaml")
	if err := os.WriteFile(file, []byte("# it’s ours\nmembers:\n-\u00a0name: m1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	archive := filepath.Join(t.TempDir(), "data.tgz")
	if err := os.WriteFile(archive, []byte("\x1f\x8b\x08\x00\xc2\xa0"), 0o600); err != nil {
		t.Fatal(err)
	}

	usage := fail.WithHint(fail.Usagef("wrong"), "as before")
	for _, c := range []struct {
		name, variable string
		err            error
		args           []string
		want           string
	}{
		{"a command line", "", usage, []string{"etcdha", "member", "status", "--password=hunter2\u00a0--hash"},
			"argument 4 on the command line contains a no-break space, perhaps pasted from a web page\nas before"},
		{"a dash", "", errors.New("failed"), []string{"etcdha", "\u2013-hash"},
			"argument 2 on the command line contains a long dash, perhaps pasted from a web page"},
		{"a variable", "https://a:1,\u00a0https://b:1", usage, []string{"etcdha"},
			"ETCDCTL_ENDPOINTS has a no-break space, perhaps pasted from a web page\nas before"},
		{"a file", "", usage, []string{"etcdha", "--target=" + file},
			file + " has a no-break space in line 3, perhaps pasted from a web page\nas before"},
		{"a file of a command that fails for another reason", "", errors.New("failed"), []string{"etcdha", "--target", file}, ""},
		{"a binary file with the bytes of a no-break space", "", usage, []string{"etcdha", archive}, "as before"},
		{"nothing", "", usage, []string{"etcdha", "member", "status"}, "as before"},
	} {
		t.Setenv("ETCDCTL_ENDPOINTS", c.variable)
		err := explainPasted(t.Context(), c.err, c.args)

		expect.Equal(t, c.name+": hint", fail.Hint(err), c.want)
		expect.Equal(t, c.name+": error", err.Error(), c.err.Error())
		expect.Equal(t, c.name+": is a usage error", errors.Is(err, fail.ErrUsage), errors.Is(c.err, fail.ErrUsage))
		if strings.Contains(fail.Hint(err), "hunter") {
			t.Errorf("%s: the hint contains the password", c.name)
		}
	}

	if err := explainPasted(t.Context(), nil, []string{"etcdha", "a\u00a0b"}); err != nil {
		t.Error(err)
	}
}
