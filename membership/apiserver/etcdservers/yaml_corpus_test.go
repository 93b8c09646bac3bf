package etcdservers

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdha/etcdha/internal/testing/rounds"
)

var update = flag.Bool("update", false, "write the golden files of manifests and configurations anew")

// corpusFiles returns the files in folders of testdata, without golden files.
func corpusFiles(t testing.TB, folders ...string) []string {
	t.Helper()
	var files []string
	for _, folder := range folders {
		entries, err := os.ReadDir(filepath.Join("testdata", folder))
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			if ext := filepath.Ext(e.Name()); ext != ".golden" && ext != ".md" && !strings.Contains(e.Name(), "-stacked-config") {
				files = append(files, filepath.Join("testdata", folder, e.Name()))
			}
		}
	}
	return files
}

// readFrom reads content as the file of that name on its own host.
func readFrom(name string, data []byte) (*File, error) {
	name = filepath.Base(name)
	return Read(fstest.MapFS{"srv/" + name: {Data: data}}, "/srv/"+name)
}

func mustRead(t testing.TB, name string, data []byte) *File {
	t.Helper()
	f, err := readFrom(name, data)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return f
}

// For each file of the corpus, the golden file has the list, and the lines that change when the first server
// is replaced by two others.
func TestManifestsAndConfigurations(t *testing.T) {
	files := corpusFiles(t, "pod", "kubeadm")
	if len(files) < 40 {
		t.Fatalf("only %d files in the corpus", len(files))
	}
	for _, name := range files {
		t.Run(filepath.Base(name), func(t *testing.T) {
			data, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			got := describe(t, name, data)
			golden := name + ".golden"
			if *update {
				if err := os.WriteFile(golden, []byte(got), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(golden)
			if err != nil {
				t.Fatal(err)
			}
			if got != string(want) {
				t.Errorf("got\n%s\nwant\n%s", got, want)
			}
		})
	}
}

// describe returns the content of a golden file.
func describe(t *testing.T, name string, data []byte) string {
	f := mustRead(t, name, data)
	var out strings.Builder
	fmt.Fprintf(&out, "%s, %s, %s\n", f.Form, f.Flag, f.Where)
	for _, server := range f.Servers {
		fmt.Fprintf(&out, "server %s\n", server)
	}
	for _, arg := range f.Args {
		fmt.Fprintf(&out, "arg %s\n", arg)
	}
	if ca, ok := f.Value("--etcd-cafile"); ok {
		fmt.Fprintf(&out, "CA %s, on the host %s\n", ca, f.HostPath(ca))
	}

	target := append(slices.Clone(f.Servers[1:]), "https://etcd-new.example.net:2379", "https://10.99.0.1:2379")
	after, err := f.With(target)
	if err != nil {
		t.Fatal(err)
	}
	out.WriteString(diff(string(data), string(after)))
	return out.String()
}

// diff returns the removed and added lines.
func diff(before, after string) string {
	b, a := strings.SplitAfter(before, "\n"), strings.SplitAfter(after, "\n")
	var out strings.Builder
	for _, h := range hunks(b, a) {
		for _, line := range b[h.from:h.to] {
			fmt.Fprintf(&out, "-%q\n", line)
		}
		for _, line := range h.added {
			fmt.Fprintf(&out, "+%q\n", line)
		}
	}
	return out.String()
}

// A change of a list and its reverse restore the file.
func TestYAMLRoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, name := range corpusFiles(t, "pod", "kubeadm") {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for range rounds.Of(5, 1) {
			thereAndBack(t, name, data, randomServers(random, mustRead(t, name, data).Servers))
		}
	}
}

func thereAndBack(t *testing.T, name string, data []byte, target []string) {
	t.Helper()
	f := mustRead(t, name, data)

	there, err := f.With(target)
	if err != nil {
		t.Fatalf("%s to %q: %v", name, target, err)
	}
	changed := mustRead(t, name, there)
	if !slices.Equal(changed.Servers, target) {
		t.Fatalf("%s to %q: the list reads %q", name, target, changed.Servers)
	}

	back, err := changed.With(f.Servers)
	if err != nil {
		t.Fatalf("%s from %q back: %v", name, target, err)
	}
	if !bytes.Equal(back, data) && !leavesTraces(t, f, there) {
		t.Fatalf("%s to %q and back:\n%s", name, target, diff(string(data), string(back)))
	}
	again := mustRead(t, name, back)
	if !slices.Equal(again.Servers, f.Servers) || !slices.Equal(withoutServers(again.Args), withoutServers(f.Args)) {
		t.Fatalf("%s to %q and back reads %q", name, target, again.Servers)
	}
}

// leavesTraces reports whether a file does not get its last byte back. There are three cases: an unquoted
// value in brackets gets quotes; spaces, empty items and escapes in a list are not written again; and a
// removed line of kubeadm's list takes its comment and quotes with it.
func leavesTraces(t *testing.T, f *File, there []byte) bool {
	t.Helper()
	same, err := f.With(f.Servers)
	if err != nil {
		t.Fatalf("%s: its own list is refused: %v", f.Path, err)
	}
	if f.Form == KubeadmConfig {
		return strings.ContainsAny(f.data, "#'[")
	}
	return string(same) != f.data || f.Form == StaticPod && bytes.Count(there, []byte(`"`)) != strings.Count(f.data, `"`)
}

// randomServers returns a random list, which may contain some of the present servers.
func randomServers(random *rand.Rand, present []string) []string {
	var all []string
	for _, server := range present {
		if random.IntN(2) == 0 {
			all = append(all, server)
		}
	}
	for range random.IntN(4) {
		all = append(all, fmt.Sprintf("https://10.200.%d.%d:2379", random.IntN(250), random.IntN(250)))
	}
	if random.IntN(4) == 0 {
		all = append(all, fmt.Sprintf("https://[fd00::%x]:2379", 1+random.IntN(60000)))
	}
	if len(all) == 0 {
		return []string{"https://etcd.example.net:2379"}
	}

	random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	slices.Sort(all)
	return slices.Compact(all)
}

// hunk replaces the items from..to of a list by others.
type hunk struct {
	from, to int
	added    []string
}

// hunks returns the smallest difference of two lists, by their longest common subsequence.
func hunks(before, after []string) []hunk {
	longest := make([][]int, len(before)+1)
	for i := range longest {
		longest[i] = make([]int, len(after)+1)
	}
	for i := len(before) - 1; i >= 0; i-- {
		for j := len(after) - 1; j >= 0; j-- {
			if before[i] == after[j] {
				longest[i][j] = longest[i+1][j+1] + 1
			} else {
				longest[i][j] = max(longest[i+1][j], longest[i][j+1])
			}
		}
	}

	var all []hunk
	i, j := 0, 0
	for i < len(before) || j < len(after) {
		h := hunk{from: i}
		for i < len(before) || j < len(after) {
			if i < len(before) && j < len(after) && before[i] == after[j] {
				break
			}
			if j == len(after) || i < len(before) && longest[i+1][j] >= longest[i][j+1] {
				i++
			} else {
				h.added = append(h.added, after[j])
				j++
			}
		}
		h.to = i
		if h.to > h.from || len(h.added) > 0 {
			all = append(all, h)
		}
		i, j = i+1, j+1
	}
	return all
}
