package systemdunit

import (
	"slices"
	"strings"
	"testing"
)

// Parsing words never panics, and quoted words parse as themselves.
func FuzzWords(f *testing.F) {
	for _, seed := range []string{`a b`, `"a b" 'c'd`, `\x41\u00e4\101\q`, "a\\", `"open`, "a\tb\n", `$A ${B} $$ %n %% %H`, "\xff\x00"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data string) {
		for _, rules := range []wordRules{commandWords, assignmentWords, variableWords} {
			all, err := splitWords(data, rules)
			if err != nil || rules != variableWords {
				continue
			}
			if again, err := splitWords(quote(all), variableWords); err != nil || !slices.Equal(again, all) {
				t.Fatalf("%q reads %q, and that %q (%v)", data, all, again, err)
			}
		}
		s := newService(hierarchy{}, "a-b@c.service")
		Command{Words: []string{s.resolve(data)}}.Expand(func(name string) string { return data[:len(name)%(len(data)+1)] })
	})
}

func quote(words []string) (line string) {
	for _, word := range words {
		line += ` "` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(word) + `"`
	}
	return line
}
