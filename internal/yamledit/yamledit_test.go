package yamledit_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
	kubernetes "sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/yamledit"
)

const generatedFiles = 500

// A generator writes the text of a file. In that text, « and » enclose the bytes that an edit may change.
type generator struct {
	*rand.Rand
	bom, lineEnd string
	comments     int
}

func newGenerator(seed int) *generator {
	g := &generator{Rand: rand.New(rand.NewPCG(uint64(seed), 1))}
	g.bom = g.pick("", "\ufeff")
	g.lineEnd = g.pick("\n", "\r\n")
	return g
}

func (g *generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

// comment returns a comment that occurs only once and has characters of YAML's syntax, or "".
func (g *generator) comment() string {
	g.comments++
	return g.pick("", fmt.Sprintf(" # %d: it's \"é\", [or] {not}", g.comments))
}

// file returns the parts of a marked text, with this file's byte order mark and line ends.
func (g *generator) file(marked string) (before, inside, after string) {
	text := g.bom + strings.ReplaceAll(marked+g.pick("", "\n"), "\n", g.lineEnd)
	before, rest, _ := strings.Cut(text, "«")
	inside, after, _ = strings.Cut(rest, "»")
	return before, inside, after
}

func (g *generator) value(indent string, inFlow bool) string {
	forms := []string{" 5", "   two wörds", " https://a:1/#b", ` "a \" # b, }"`, ` 'it''s # b'`, " [a, 'b']", " [a,\n  b]"}
	if !inFlow {
		forms = append(forms, "", "\n- a\n- b", " |\n  a: b\n  c", "\n  k: v")
	}
	return strings.ReplaceAll(g.pick(forms...), "\n", "\n"+indent)
}

// mapping returns a file whose mapping "m" has the key "it". The marks enclose the key's value, or else its entry.
func (g *generator) mapping(marksEntry bool) string {
	inFlow := g.IntN(2) == 0
	hasLines := !inFlow || g.IntN(2) == 0
	indent := g.pick(" ", "    ")

	keys := []string{"a", "'é'", `"item"`}[:g.IntN(4)]
	it := g.IntN(len(keys) + 1)
	keys = slices.Insert(keys, it, g.pick("it", `"it"`, "it "))

	body := ""
	for i, key := range keys {
		head, tail := "", ""
		if inFlow && i < len(keys)-1 {
			tail = ","
		}
		if hasLines {
			body += g.pick("", "\n", indent+"# it: 1\n")
			head, tail = indent, tail+g.comment()+"\n"
		}

		value := g.value(indent, inFlow)
		if strings.Contains(value, "\n") && !inFlow {
			tail = "\n" // a comment here would be a part of the value
		}

		switch {
		case i != it:
			body += head + key + ":" + value + tail
		case marksEntry:
			body += "«" + head + key + ":" + value + tail + "»"
		default:
			body += head + key + ":«" + value + "»" + tail
		}
	}

	switch {
	case !inFlow:
		body = "\n" + body
	case hasLines:
		body = " {\n" + body + " }\n"
	default:
		body = " {" + body + "}\n"
	}
	return g.pick("", "---\nit: 1\n") + "m:" + body + "z: {it: 1}"
}

// read parses a text as Kubernetes and etcd do.
func read(t *testing.T, text string) (file map[string]any) {
	t.Helper()
	if err := kubernetes.UnmarshalStrict([]byte(text), &file); err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return file
}

// placesIn returns the places of the keys or items in the value of the top-level key "m".
func placesIn(t *testing.T, text string) (first yamledit.Place, byName map[string]yamledit.Place) {
	t.Helper()
	var file struct{ M yaml.Node }
	if err := yaml.Unmarshal([]byte(text), &file); err != nil {
		t.Fatalf("%q: %v", text, err)
	}

	byName = make(map[string]yamledit.Place)
	for _, n := range file.M.Content {
		byName[n.Value] = yamledit.Place{Line: n.Line, Column: n.Column, InFlow: file.M.Style == yaml.FlowStyle}
	}
	return byName[file.M.Content[0].Value], byName
}

func TestSetValueChangesOnlyThatValue(t *testing.T) {
	for seed := range generatedFiles {
		g := newGenerator(seed)
		before, old, after := g.file(g.mapping(false))
		text := before + old + after
		_, keys := placesIn(t, text)

		got := yamledit.Apply(text, yamledit.SetValue(text, keys["it"], `"new"`))

		value := ` "new"`
		if strings.HasSuffix(old, "'") {
			value = ` 'new'`
		}
		want := read(t, text)
		want["m"].(map[string]any)["it"] = "new"
		expect.Equal(t, fmt.Sprintf("seed %d: text", seed), got, before+value+after)
		expect.Equal(t, fmt.Sprintf("seed %d: values", seed), read(t, got), want)
	}
}

func TestRemoveDeletesOnlyThatEntry(t *testing.T) {
	for seed := range generatedFiles {
		g := newGenerator(seed)
		before, entry, after := g.file(g.mapping(true))
		text := before + entry + after
		_, keys := placesIn(t, text)

		got := yamledit.Apply(text, yamledit.Remove(text, keys["it"]))

		want := read(t, text)
		delete(want["m"].(map[string]any), "it")
		if !keys["it"].InFlow && len(want["m"].(map[string]any)) == 0 {
			want["m"] = nil
		}
		expect.Equal(t, fmt.Sprintf("seed %d: text", seed), got, before+after)
		expect.Equal(t, fmt.Sprintf("seed %d: values", seed), read(t, got), want)
	}
}

func TestAddingEntriesChangesNoOtherValue(t *testing.T) {
	for seed := range generatedFiles {
		g := newGenerator(seed)
		before, inside, after := g.file(g.mapping(false))
		text := before + inside + after
		first, _ := placesIn(t, text)

		edits := []yamledit.Edit{yamledit.AddLast(text, "last", "\n  k: v"), yamledit.AddFirst(text, first, "first", "v")}
		got := yamledit.Apply(text, edits...)

		want := read(t, text)
		want["m"].(map[string]any)["first"] = "v"
		want["last"] = map[string]any{"k": "v"}
		expect.Equal(t, fmt.Sprintf("seed %d: values", seed), read(t, got), want)
		g.expectLineEnds(t, got)
		for _, e := range edits {
			expect.Equal(t, fmt.Sprintf("seed %d: bytes replaced by %q", seed, e.Text), e.End-e.Start, 0)
		}
	}
}

func (g *generator) expectLineEnds(t *testing.T, text string) {
	t.Helper()
	if rest := strings.ReplaceAll(text, g.lineEnd, ""); strings.ContainsAny(rest, "\r\n") {
		t.Errorf("got %q, want only the line end %q", text, g.lineEnd)
	}
}

// urls returns between one and five URLs in a random order.
func (g *generator) urls() []string {
	all := []string{"https://a:1", "https://a:12", "http://b.example:2379", "10.0.0.1:2379", "https://[fd00::1]:2379"}
	g.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:1+g.IntN(len(all))]
}

// list returns a file whose list "m" has the URLs. For each URL, kept has the texts that must stay if the URL does. The texts for ""
// must always stay.
func (g *generator) list(urls []string) (marked string, kept map[string][]string) {
	inFlow := g.IntN(3) > 0
	hasLines := !inFlow || g.IntN(2) == 0
	head := g.pick("\n- ", "\n    -   ")
	if inFlow {
		head = "\n  "
	}

	kept = make(map[string][]string)
	body := ""
	for i, url := range urls {
		quote := g.pick("", "'", `"`)
		if strings.Contains(url, "[") {
			quote = "'"
		}
		item := quote + url + quote
		kept[url] = []string{item}

		if inFlow && i < len(urls)-1 {
			item += ","
		}
		if !hasLines {
			body += g.pick("", " ", "\n  ") + item
			continue
		}

		above, beside := g.comment(), g.comment()
		kept[""] = append(kept[""], above)
		kept[url] = append(kept[url], beside)
		body += g.pick("\n", "\n\n") + above + head + item + beside
	}

	body = "«" + body + "»"
	switch {
	case inFlow && hasLines:
		body = " [" + g.comment() + body + "\n ]"
	case inFlow:
		body = " [" + body + "]" + g.comment()
	}
	return "m:" + body + g.pick("", "\n# the end\nz: ["+kept[urls[0]][0]+", other]"), kept
}

func anys(values []string) (all []any) {
	for _, v := range values {
		all = append(all, v)
	}
	return all
}

func TestReplaceListsChangesOnlyThatList(t *testing.T) {
	for seed := range generatedFiles {
		g := newGenerator(seed)
		old, wanted := g.urls(), g.urls()
		marked, kept := g.list(old)
		before, inside, after := g.file(marked)
		text := before + inside + after

		edits := yamledit.ReplaceLists(text, old, wanted, yamledit.InheritComments)
		if len(edits) != 1 {
			t.Fatalf("seed %d: got %d edits of %q, want 1", seed, len(edits), text)
		}
		got := yamledit.Apply(text, edits...)

		want := read(t, text)
		want["m"] = anys(wanted)
		expect.Equal(t, fmt.Sprintf("seed %d: values", seed), read(t, got), want)
		if !strings.HasPrefix(got, before) || !strings.HasSuffix(got, after) {
			t.Errorf("seed %d: got %q, want %q before the items and %q after them", seed, got, before, after)
		}
		for _, url := range append(wanted, "") {
			expect.Contains(t, got, kept[url]...)
		}
		g.expectLineEnds(t, got)

		same := yamledit.Apply(text, yamledit.ReplaceLists(text, old, old, yamledit.InheritComments)...)
		expect.Equal(t, fmt.Sprintf("seed %d: text with the same values", seed), same, text)
	}
}

func TestAddItemChangesNoOtherValue(t *testing.T) {
	for seed := range generatedFiles {
		g := newGenerator(seed)
		old := g.urls()
		marked, _ := g.list(old)
		before, inside, after := g.file(marked)
		text := before + inside + after
		_, items := placesIn(t, text)

		edit := yamledit.AddItem(text, items[old[len(old)-1]], "new")
		got := yamledit.Apply(text, edit)

		want := read(t, text)
		want["m"] = anys(append(old, "new"))
		expect.Equal(t, fmt.Sprintf("seed %d: values", seed), read(t, got), want)
		expect.Equal(t, fmt.Sprintf("seed %d: bytes replaced", seed), edit.End-edit.Start, 0)
		g.expectLineEnds(t, got)
	}
}

func TestAListInJSONStaysValid(t *testing.T) {
	for seed := range generatedFiles {
		g := newGenerator(seed)
		old, wanted := g.urls(), g.urls()
		before, _ := json.MarshalIndent(map[string]any{"m": old}, "", "\t")
		want, _ := json.MarshalIndent(map[string]any{"m": wanted}, "", "\t")

		got := yamledit.Apply(string(before), yamledit.ReplaceLists(string(before), old, wanted, yamledit.InheritComments)...)
		expect.Equal(t, fmt.Sprintf("seed %d: text", seed), got, string(want))
	}
}

func TestListsThatAreNotEdited(t *testing.T) {
	for _, text := range []string{"m: [a, # one\n  b]", "m: [a, *b]", "m:\n- &x a\n- b", "m: [a, b, c]", "m: [ # a, b]\n  c]"} {
		edits := yamledit.ReplaceLists(text, []string{"a", "b"}, []string{"c"}, yamledit.InheritComments)
		expect.Equal(t, text+": edits", len(edits), 0)
	}
}
