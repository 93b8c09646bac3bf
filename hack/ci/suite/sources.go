package suite

import (
	"go/build"
	"io"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// sources describes the packages of the main module. Their names have the form ./snapshot.
type sources struct {
	Options
	story      *regexp.Regexp
	tests      map[string][]string
	concurrent map[string]bool // the package starts a goroutine or imports sync
}

var (
	testFunction = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example)\w*)\(`)
	concurrency  = regexp.MustCompile(`(?m)^\t+go [[:alpha:]]|\.Go\(|"sync(/atomic)?"$`)
)

func readSources(checkout fs.FS, o Options) (*sources, error) {
	story, err := regexp.Compile(o.Story)
	if err != nil {
		return nil, err
	}
	s := &sources{Options: o, story: story, tests: make(map[string][]string), concurrent: make(map[string]bool)}
	platform := build.Default
	platform.OpenFile = func(name string) (io.ReadCloser, error) { return checkout.Open(name) }
	return s, fs.WalkDir(checkout, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case entry.IsDir() && isOutsideModule(checkout, name):
			return fs.SkipDir
		case !entry.Type().IsRegular() || path.Ext(name) != ".go":
			return nil
		}
		if isBuilt, err := platform.MatchFile(path.Split(name)); !isBuilt {
			return err
		}
		code, err := fs.ReadFile(checkout, name)
		s.add(name, code)
		return err
	})
}

func isOutsideModule(checkout fs.FS, dir string) bool {
	_, err := fs.Stat(checkout, path.Join(dir, "go.mod"))
	isIgnored := dir == "bin" || path.Base(dir) == "testdata" || strings.ContainsAny(path.Base(dir)[:1], "._")
	return err == nil || isIgnored
}

func (s *sources) add(file string, code []byte) {
	pkg := "./" + path.Dir(file)
	if !strings.HasSuffix(file, "_test.go") {
		s.concurrent[pkg] = s.concurrent[pkg] || concurrency.Match(code)
		return
	}
	for _, match := range testFunction.FindAllSubmatch(code, -1) {
		if name := string(match[1]); name != "TestMain" {
			s.tests[pkg] = append(s.tests[pkg], name)
		}
	}
}

// packages returns the packages that have a wanted test.
func (s *sources) packages(wanted func(pkg, test string) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.tests)), func(pkg string) bool {
		return !slices.ContainsFunc(s.tests[pkg], func(test string) bool { return wanted(pkg, test) })
	})
}
