package endpoints

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestFollowChangesOnlyTheList(t *testing.T) {
	urls := strings.NewReplacer("A", "https://a:2379", "B", "https://b:2379", "C", "https://c:2379", "L", "https://127.0.0.1:2379")
	for before, after := range map[string]string{
		"- endpoints: [A, B] # ours\n":                             "- endpoints: [B, C] # ours\n",
		"# not [A, B]\n- endpoints: [A, B]\n- endpoints: [B, C]":   "# not [A, B]\n- endpoints: [B, C]\n- endpoints: [B, C]",
		"- endpoints: ['A',\n    'B']\n  name: x\n":                "- endpoints: ['B',\n    'C']\n  name: x\n",
		"- endpoints: [ # ours\n    A, B # two\n  ]\n":             "- endpoints: [ # ours\n    B, C # two\n  ]\n",
		"- endpoints:\n  - L\n  - A\n  name: x":                    "- endpoints:\n  - L\n  - B\n  - C\n  name: x",
		"- endpoints: [other]\n- endpoints:\n    - B":              "- endpoints: [other]\n- endpoints:\n    - B\n    - C",
		"- endpoints:\n  - A # old\n  # a note\n  - B # new\n":     "- endpoints:\n  # a note\n  - B # new\n  - C\n",
		"- endpoints: [\n    A, # old\n    'B' # new\n  ]\n":       "- endpoints: [\n    'B', # new\n    'C'\n  ]\n",
		"- endpoints: [\n    \"C\",\n    \"B\",\n    \"A\"\n  ]\n": "- endpoints: [\n    \"C\",\n    \"B\"\n  ]\n",
		"- endpoints:\n  - B # b\n  - A # a\n":                     "- endpoints:\n  - B # b\n  - C\n",
		"- endpoints: [C, B]\n":                                    "- endpoints: [C, B]\n",
		"- endpoints: [L]\n- name: x\n":                            "- endpoints: [L]\n- name: x\n",
	} {
		for mark, end := range map[string]string{"": "\n", "\ufeff": "\r\n"} {
			saved := func(text string) string { return strings.ReplaceAll(mark+"clusters:\n"+urls.Replace(text), "\n", end) }
			file := filepath.Join(t.TempDir(), "config.yaml")
			expect.NoError(t, os.WriteFile(file, []byte(saved(before)), 0o600))
			hasChanged, err := Follow(file, []string{urls.Replace("A")}, strings.Fields(urls.Replace("B C")))
			got, _ := os.ReadFile(file)
			input := strconv.Quote(saved(before))
			if err != nil {
				t.Errorf("%s: %v", input, err)
			}
			expect.Equal(t, input+": file", string(got), saved(after))
			expect.Equal(t, input+": changed", hasChanged, before != after)
		}
	}
}

func TestFollowRefusesToLoseAComment(t *testing.T) {
	const before = "clusters:\n- endpoints: [https://a:2379, # old\n    https://b:2379]\n"
	file := filepath.Join(t.TempDir(), "config.yaml")
	expect.NoError(t, os.WriteFile(file, []byte(before), 0o600))

	_, err := Follow(file, nil, []string{"https://b:2379", "https://c:2379"})
	if got, _ := os.ReadFile(file); err == nil || string(got) != before {
		t.Errorf("it became %q (%v)", got, err)
	}
}
