package etcdservers

import (
	"bytes"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
)

// fuzzNames has a file name for each way to recognise a form.
var fuzzNames = []string{"kube-apiserver.yaml", "kube-apiserver", "kube-apiserver.service", "kube-apiserver.env", "config.json"}

// For any file, a change gives exactly the new list or is refused, and the reverse change restores the file.
func FuzzWith(f *testing.F) {
	err := filepath.WalkDir("testdata", func(name string, d fs.DirEntry, err error) error {
		ext := filepath.Ext(name)
		isOther := ext == ".golden" || ext == ".md" || filepath.Base(filepath.Dir(filepath.Dir(name))) == "fuzz"
		if err != nil || !d.Type().IsRegular() || isOther {
			return err
		}
		data, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		form := max(0, slices.IndexFunc(fuzzNames, func(n string) bool { return filepath.Ext(n) == ext }))
		f.Add(data, uint8(form), uint64(1))
		return nil
	})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, data []byte, form uint8, seed uint64) {
		name := fuzzNames[int(form)%len(fuzzNames)]
		before, err := readFrom(name, data)
		if err != nil {
			return
		}
		target := randomServers(rand.New(rand.NewPCG(seed, 7)), sound(before.Servers))
		there, err := before.With(target)
		if err != nil {
			if !errors.Is(err, fail.ErrUnsafe) {
				t.Fatalf("the error is not a refusal: %v", err)
			}
			return
		}
		after := mustRead(t, name, there)
		if !slices.Equal(after.Servers, target) {
			t.Fatalf("got the servers %q, want %q, in\n%s", after.Servers, target, there)
		}
		if after.Form != before.Form || after.Path != before.Path {
			t.Fatalf("got %v at %s, want %v at %s, in\n%s", after.Form, after.Path, before.Form, before.Path, there)
		}
		if got, want := withoutServers(after.Args), withoutServers(before.Args); !slices.Equal(got, want) {
			t.Fatalf("got the other arguments %q, want %q, in\n%s", got, want, there)
		}
		if CheckServers(before.Servers) != nil {
			return
		}
		back, err := after.With(before.Servers)
		if err != nil {
			t.Fatalf("the way back is refused: %v", err)
		}
		if again := mustRead(t, name, back); !slices.Equal(again.Servers, before.Servers) {
			t.Fatalf("back reads %q in\n%s", again.Servers, back)
		}
		if before.Form != KubeadmConfig && !bytes.Equal(back, data) && !leavesTraces(t, before, there) {
			t.Fatalf("there and back:\n%s", diff(string(data), string(back)))
		}
	})
}

// sound returns the servers that may be in a new list.
func sound(servers []string) []string {
	return slices.DeleteFunc(slices.Clone(servers), func(s string) bool { return CheckServers([]string{s}) != nil })
}
