package etcdservers

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// Only the list changes in an item, whatever its YAML style.
func TestItemStyles(t *testing.T) {
	const list = "https://a:1,https://b:1"
	for name, item := range map[string]string{
		"plain":                  "- --etcd-servers=LIST",
		"plain with a comment":   "- --etcd-servers=LIST # " + list,
		"behind a comment":       "# --etcd-servers=" + list + "\n- --etcd-servers=LIST",
		"behind a tag":           "- !!str --etcd-servers=LIST",
		"behind an anchor":       "- &list !!str  '--etcd-servers=LIST'",
		"before tabs":            "-   --etcd-servers=LIST\t\t# c",
		"beside another flag":    "- --x=" + list + "\n- --etcd-servers=LIST\n- --y=" + list,
		"single quotes":          "- '--etcd-servers=LIST'\n- '--x=''o'''",
		"double quotes":          `- "--x=\\\"\x41\u00fc\U0001F600\t"` + "\n" + `- "\x2d-etcd-servers=LIST"`,
		"double quotes, lines":   "- \"--etcd-servers=\\\n    LIST\\\n    \"",
		"literal":                "- |-\n  --etcd-servers=LIST",
		"literal with a comment": "- |-  # c\n  --etcd-servers=LIST\n# c",
		"folded":                 "- >-\n  --etcd-servers=LIST\n",
		"two items":              "- --etcd-servers\n- LIST",
	} {
		for ending, end := range map[string]string{"": "\n", " with CRLF": "\r\n"} {
			text := func(list string) string {
				return strings.ReplaceAll(pod("command:\n- kube-apiserver\n"+strings.ReplaceAll(item, "LIST", list)), "\n", end)
			}
			f, err := readFrom("kube-apiserver.yaml", []byte(text(list)))
			if err != nil {
				t.Errorf("%s%s: %v", name, ending, err)
				continue
			}
			after, err := f.With([]string{"https://c:1", "https://b:1", "https://[::1]:1"})
			if want := text("https://c:1,https://b:1,https://[::1]:1"); err != nil || string(after) != want {
				t.Errorf("%s%s: %v\n%s\nwant\n%s", name, ending, err, after, want)
			}
		}
	}
}

// Manifests in every style and at any depth can be changed and changed back.
func TestRandomManifests(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	alphabet := []string{"a", "b", " ", " ", "\n", "'", `"`, `\`, ":", "#", ",", "[", "ü", "😀", "-", "\t", "https://a:1"}
	styles := []yaml.Style{0, yaml.DoubleQuotedStyle, yaml.SingleQuotedStyle, yaml.LiteralStyle, yaml.FoldedStyle}

	changed := 0
	for range 500 {
		scalar := func(text string) *yaml.Node {
			return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text, Style: styles[random.IntN(len(styles))]}
		}
		command := &yaml.Node{Kind: yaml.SequenceNode, Content: []*yaml.Node{scalar("kube-apiserver")}}
		for range random.IntN(3) {
			text := "--x="
			for range random.IntN(30) {
				text += alphabet[random.IntN(len(alphabet))]
			}
			command.Content = append(command.Content, scalar(text))
		}
		command.Content = append(command.Content, scalar("--etcd-servers=https://a:1"), scalar("--v=2"))
		if random.IntN(3) == 0 {
			command.Style = yaml.FlowStyle
		}

		var data bytes.Buffer
		encoder := yaml.NewEncoder(&data)
		encoder.SetIndent(2 + random.IntN(4))
		err := encoder.Encode(map[string]any{
			"kind": "Pod",
			"spec": map[string]any{"containers": []any{map[string]any{"name": "a", "command": command}}},
		})
		if err != nil {
			t.Fatal(err)
		}

		f, err := readFrom("kube-apiserver.yaml", data.Bytes())
		if err != nil {
			continue // the emitter writes some texts that the other parser refuses, such as a tab at the start
		}
		there, err := f.With([]string{"https://b:1", "https://c:1"})
		if err != nil {
			t.Fatalf("%v in\n%s", err, &data)
		}
		back, err := mustRead(t, "kube-apiserver.yaml", there).With(f.Servers)
		if err != nil || strings.ReplaceAll(string(back), `"`, "") != strings.ReplaceAll(data.String(), `"`, "") {
			t.Fatalf("%v:\n%s\nwant\n%s", err, back, &data)
		}
		changed++
	}

	if changed < 200 {
		t.Errorf("only %d manifests were changed", changed)
	}
}
