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
	shortened  map[string][]string // the tests that do less with -short
	concurrent map[string]bool     // the package starts a goroutine or imports sync
}

var (
	functionName = regexp.MustCompile(`^(?:\(.*?\) )?(\w*)`)
	testName     = regexp.MustCompile(`^(Test|Fuzz|Example)`)
	concurrency  = regexp.MustCompile(`(?m)^\t+go [[:alpha:]]|\.Go\(|"sync(/atomic)?"$`)
)

func readSources(checkout fs.FS, o Options) (*sources, error) {
	story, err := regexp.Compile(o.Story)
	if err != nil {
		return nil, err
	}
	s := &sources{Options: o, story: story, tests: map[string][]string{}, shortened: map[string][]string{}, concurrent: map[string]bool{}}
	testCode := make(map[string][]byte) // by package
	platform := build.Default
	platform.OpenFile = func(name string) (io.ReadCloser, error) { return checkout.Open(name) }
	err = fs.WalkDir(checkout, ".", func(name string, entry fs.DirEntry, err error) error {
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
		if pkg := "./" + path.Dir(name); strings.HasSuffix(name, "_test.go") {
			testCode[pkg] = append(testCode[pkg], code...)
		} else {
			s.concurrent[pkg] = s.concurrent[pkg] || concurrency.Match(code)
		}
		return err
	})
	for pkg, code := range testCode {
		s.addTests(pkg, string(code))
	}
	return s, err
}

func isOutsideModule(checkout fs.FS, dir string) bool {
	_, err := fs.Stat(checkout, path.Join(dir, "go.mod"))
	isIgnored := dir == "bin" || path.Base(dir) == "testdata" || strings.ContainsAny(path.Base(dir)[:1], "._")
	return err == nil || isIgnored
}

func (s *sources) addTests(pkg, code string) {
	bodies := make(map[string]string)
	for _, text := range strings.Split(code, "\nfunc ")[1:] {
		name := functionName.FindStringSubmatch(text)[1]
		bodies[name] += text
		if testName.MatchString(name) && name != "TestMain" && strings.HasPrefix(text, name) {
			s.tests[pkg] = append(s.tests[pkg], name)
		}
	}
	s.shortened[pkg] = only(s.tests[pkg], callers(bodies, "rounds.Of", "rounds.FullOnly", "testing.Short"))
}

// callers returns the functions that name one of the called ones, also through other functions.
func callers(bodies map[string]string, called ...string) []string {
	for i := 0; i < len(called); i++ {
		mention := regexp.MustCompile(`\b` + regexp.QuoteMeta(called[i]) + `[(\[]`)
		for name, body := range bodies {
			if strings.Contains(body, called[i]) && mention.MatchString(body) && !slices.Contains(called, name) {
				called = append(called, name)
			}
		}
	}
	return called
}

func (s *sources) isShortened(pkg, test string) bool {
	return slices.Contains(s.shortened[pkg], test) && !isLong(pkg, test)
}

// packages returns the packages that have a wanted test.
func (s *sources) packages(wanted func(pkg, test string) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.tests)), func(pkg string) bool {
		return !slices.ContainsFunc(s.tests[pkg], func(test string) bool { return wanted(pkg, test) })
	})
}
