package api_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/released/api"
)

// fixture has an internal package, and an offered one that imports it.
const fixture = `package conn
type Config struct{ User string }
func (Config) Check() error
type Unused struct{ N int }
---
package p
import "m/internal/conn"
const Limit = 3
var Default Options
func Connect(c conn.Config, tags ...string) (*client, error)
func First[T any](all []T) T { return all[0] }
type client struct{}
func (*client) Close()
type Options struct { Name string; base }
type base struct{ Depth int }
func (base) Valid() bool
func (o Options) Text() []byte
type Level int
type Store interface{ Get(key string) Level }
type Step interface{ Run(); sealed() }
`

func TestLines(t *testing.T) {
	const want = `internal/conn.Config is comparable
internal/conn.Config type struct
internal/conn.Config.Check method func() error
internal/conn.Config.User field string
p.Connect func(internal/conn.Config, ...string) (*p.client, error)
p.Default var p.Options
p.First func[T0 interface{}]([]T0) T0
p.Level type int
p.Limit const untyped int = 3
p.Options is comparable
p.Options type struct
p.Options.Depth promoted field int
p.Options.Name field string
p.Options.Text method func() []byte
p.Options.Valid method func() bool
p.Step type interface
p.Step.Run method func()
p.Store requires only {Get}
p.Store type interface
p.Store.Get method func(string) p.Level
p.client is comparable
p.client type struct
p.client.Close pointer method func()`
	if got := strings.Join(lines(t, fixture, nil), "\n"); got != want {
		t.Errorf("got\n%s\n\nwant\n%s", got, want)
	}
}

func TestChanges(t *testing.T) {
	released := lines(t, fixture, nil)
	for _, c := range []struct {
		name, old, new string
		broken         string // the beginning of the only line that is lost; "" if the change is compatible
	}{
		{"removed name", "var Default Options", "", "p.Default var"},
		{"other value", "Limit = 3", "Limit = 4", "p.Limit const"},
		{"typed constant", "Limit = 3", "Limit int = 3", "p.Limit const"},
		{"other parameter", "...string", "[]string", "p.Connect func"},
		{"narrower constraint", "T any", "T comparable", "p.First func"},
		{"other underlying type", "Level int", "Level int64", "p.Level type"},
		{"other type of a field", "Name string", "Name *string", "p.Options.Name field"},
		{"method added to an interface", "Level }", "Level; Put() }", "p.Store requires"},
		{"interface sealed", "Level }", "Level; sealed() }", "p.Store requires"},
		{"method removed from a sealed interface", "Run(); ", "", "p.Step.Run method"},
		{"pointer receiver", "(o Options)", "(o *Options)", "p.Options.Text method"},
		{"not comparable", "Name string", "Name string; more []int", "p.Options is comparable"},
		{"promoted field removed", "Depth int", "", "p.Options.Depth promoted"},
		{"promoted field ambiguous", "base }", "base; other }\ntype other struct{ Depth int }", "p.Options.Depth promoted"},
		{"promoted method removed", "func (base) Valid() bool", "", "p.Options.Valid method"},
		{"field now promoted", "Name string; base }", "named; base }\ntype named struct{ Name string }", "p.Options.Name field"},
		{"field of an internal type", "User string", "Login string", "internal/conn.Config.User field"},
		{"method of an internal type", "Check() error", "Check()", "internal/conn.Config.Check method"},
		{"method of an unexported type", "Close()", "Close() error", "p.client.Close pointer"},

		{"new field", "Name string", "Name, More string", ""},
		{"method added to a sealed interface", "Run(); ", "Run(); Undo(); ", ""},
		{"renamed parameter", "key string", "name string", ""},
		{"renamed type parameter", "[T any](all []T) T", "[E interface{}](all []E) E", ""},
		{"value receiver", "(*client) Close", "(client) Close", ""},
		{"promoted field now declared", "Name string", "Name string; Depth int", ""},
		{"alias in place of its target", "func Connect(c conn.Config", "type Config = conn.Config\nfunc Connect(c Config", ""},
		{"uint8 for byte", "[]byte", "[]uint8", ""},
		{"renamed with an alias", "type Level int", "type Grade int\ntype Level = Grade", ""},
		{"internal type renamed with an alias", "type Config struct", "type Config = Settings\ntype Settings struct", ""},
		{"internal type that is not exposed", "N int", "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			if strings.Count(fixture, c.old) != 1 {
				t.Fatalf("the fixture must have %q once", c.old)
			}
			changed := strings.Replace(fixture, c.old, c.new, 1)
			now := lines(t, changed, released)
			lost := slices.DeleteFunc(slices.Clone(released), func(line string) bool { return slices.Contains(now, line) })
			if c.broken != "" {
				if len(lost) != 1 || !strings.HasPrefix(lost[0], c.broken) {
					t.Errorf("lost %q, want only %q", lost, c.broken)
				}
				return
			}
			if len(lost) > 0 {
				t.Errorf("lost %q", lost)
			}
			if next := lines(t, changed, now); !slices.Equal(next, now) {
				t.Errorf("after the next release, the lines are\n%q\nand were\n%q", next, now)
			}
		})
	}
}

// lines lists a source in the form of the fixture.
func lines(t *testing.T, source string, released []string) []string {
	t.Helper()
	first, second, _ := strings.Cut(source, "---\n")
	internal := check(t, "m/internal/conn", first, nil)
	offered := check(t, "m/p", second, only{internal})
	return api.List(api.Module{Path: "m", Offered: []*types.Package{offered}, Others: []*types.Package{internal}}, released)
}

func check(t *testing.T, path, source string, imports types.Importer) *types.Package {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, source, 0)
	if err != nil {
		t.Fatal(err)
	}
	p, err := (&types.Config{Importer: imports, IgnoreFuncBodies: true}).Check(path, files, []*ast.File{file}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// only imports one package.
type only struct{ p *types.Package }

func (o only) Import(string) (*types.Package, error) { return o.p, nil }
