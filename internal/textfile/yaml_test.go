package textfile_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/textfile"
)

func TestYAMLThatWouldExhaustMemoryIsRefused(t *testing.T) {
	const (
		values  = "more than 100000 values"
		bytes   = "larger than 2 MiB"
		aliases = "with its aliases expanded, the file "
	)
	repeat := strings.Repeat

	nested := "a0: &a0 [x, x]\n"
	for i := 1; i < 60; i++ {
		nested += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", i, i-1)
	}

	for name, c := range map[string]struct{ text, want string }{
		"a long text":              {repeat("a", 3<<20), bytes},
		"many items":               {"[" + repeat("{},", 600_000) + "]", values},
		"a few items too many":     {repeat("- a\n", 100_001), values},
		"many keys":                {"{" + repeat("a,", 60_000) + "}", values},
		"many documents":           {repeat("---\na\n", 60_000), values},
		"many items, and an error": {"[" + repeat("a,", 900_000), values},
		"aliases of a list":        {"- &a [" + repeat("x,", 1000) + "]\n" + repeat("- *a\n", 1000), aliases + "has " + values},
		"aliases of a long value":  {"- &a " + repeat("x", 1<<20) + "\n" + repeat("- *a\n", 3), aliases + "is " + bytes},
		"aliases of aliases":       {nested, aliases + "has " + values},
		"an alias of itself":       {"&a [*a]", aliases + "has " + values},

		// Kubernetes accepts a comment directly after a quote.
		"aliases in invalid YAML":    {"b: \"b\"#comment\n" + nested, "invalid YAML in line 1"},
		"many items in invalid YAML": {"- \"b\"#comment\n" + repeat("- a\n", 100_001), "invalid YAML in line 1"},
	} {
		t.Run(name, func(t *testing.T) { expect.Contains(t, textfile.CheckYAML([]byte(c.text)), c.want) })
	}
}

func TestOrdinaryYAMLPassesTheLimits(t *testing.T) {
	for _, text := range []string{
		"", "a: [unclosed", `a: "b"#comment`, "a: &a {b: c}\nd: *a\n",
		strings.Repeat("- {name: cp-1, peerURLs: [\"https://10.0.0.1:2380\"]}  # a comment\n", 10_000),
	} {
		expect.NoError(t, textfile.CheckYAML([]byte(text)))
	}
}

func TestAKubeconfigCanBeAsLargeAsATextFile(t *testing.T) {
	check := func(text string) error {
		name := filepath.Join(t.TempDir(), "config")
		expect.NoError(t, os.WriteFile(name, []byte(text), 0o600))
		return textfile.CheckKubeconfigs(name)
	}
	user := "- user: {client-key-data: " + strings.Repeat("A", 6000) + "}\n"

	expect.NoError(t, check(strings.Repeat(user, 600)))
	expect.Contains(t, check(strings.Repeat(user, 3000)), "larger than 16 MiB")
	expect.Contains(t, check("- &a\n  "+user+strings.Repeat("- *a\n", 3000)), "aliases expanded", "larger than 16 MiB")
	expect.Contains(t, check(strings.Repeat("- a\n", 100_001)), "more than 100000 values")
}
