// Package api lists the exported names of Go packages as text, as the files in the folder api of Go do.
//
// Each line is one fact that a program can rely on. A change that breaks such a program removes a line, and a compatible
// change only adds lines. The names of parameters and the use of aliases do not show.
package api

import (
	"fmt"
	"go/types"
	"maps"
	"slices"
	"strings"
)

// Module is the part of a module that is listed.
type Module struct {
	Path    string
	Offered []*types.Package // all of their exported names are listed
	Others  []*types.Package // their types are listed where an offered name exposes them
}

// List returns the sorted lines of m. released has the lines of earlier releases, so that a type keeps the name under which it was
// released when that name has become an alias.
func List(m Module, released []string) []string {
	l := &lister{module: m.Path + "/", released: map[string]bool{}, lines: map[string]bool{}, names: map[*types.TypeName]string{}, seen: map[*types.TypeName]bool{}}
	for _, line := range released {
		l.released[line] = true
	}
	l.keepNames(slices.Concat(m.Offered, m.Others), released)
	for _, o := range exported(m.Offered) {
		l.object(o)
	}
	return slices.Sorted(maps.Keys(l.lines))
}

type lister struct {
	module          string // with a slash at its end
	released, lines map[string]bool
	names           map[*types.TypeName]string // of the released types
	seen            map[*types.TypeName]bool
}

func exported(packages []*types.Package) (objects []types.Object) {
	for _, p := range packages {
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				objects = append(objects, o)
			}
		}
	}
	return objects
}

// keepNames gives each type the name under which it was released, which may be an alias by now.
func (l *lister) keepNames(packages []*types.Package, released []string) {
	defined := map[string]bool{}
	for _, line := range released {
		if name, fact, _ := strings.Cut(line, " "); strings.HasPrefix(fact, "type") {
			defined[name] = true
		}
	}
	for _, o := range exported(packages) {
		_, isType := o.(*types.TypeName)
		if target, ok := types.Unalias(o.Type()).(*types.Named); ok && isType && defined[l.qualified(o)] {
			l.names[target.Obj()] = l.qualified(o)
		}
	}
}

func (l *lister) add(format string, args ...any) { l.lines[fmt.Sprintf(format, args...)] = true }

// imply adds a line that follows from another one, but only if it was released.
func (l *lister) imply(format string, args ...any) {
	if l.released[fmt.Sprintf(format, args...)] {
		l.add(format, args...)
	}
}

func (l *lister) qualified(o types.Object) string {
	if o.Pkg() == nil {
		return o.Name()
	}
	return strings.TrimPrefix(o.Pkg().Path(), l.module) + "." + o.Name()
}

func (l *lister) object(o types.Object) {
	name, of := l.qualified(o), l.text(o.Type())
	switch o := o.(type) {
	case *types.Const:
		l.add("%s const %s = %s", name, of, o.Val().ExactString())
	case *types.Var:
		l.add("%s var %s", name, of)
	case *types.Func:
		l.add("%s %s", name, of)
	case *types.TypeName:
		if of != name { // otherwise text has described it
			l.add("%s = %s", name, of)
		}
	}
}

// named returns the name of a type. If the type belongs to the module, named also describes it, once.
func (l *lister) named(t *types.Named) string {
	o := t.Obj()
	name, ok := l.names[o]
	if !ok {
		name = l.qualified(o)
	}
	if ours := o.Pkg() != nil && strings.HasPrefix(o.Pkg().Path(), l.module); ours && !l.seen[o] {
		l.seen[o] = true
		l.describe(name, t.Origin())
	}
	return name
}

func (l *lister) describe(name string, t *types.Named) {
	declared := name + " type" + l.typeParams(t.TypeParams())
	switch under := t.Underlying().(type) {
	case *types.Struct:
		l.add("%s struct", declared)
		l.fields(name, t, under, map[*types.Struct]bool{})
		if types.Comparable(t) {
			l.add("%s is comparable", name)
		}
	case *types.Interface:
		l.add("%s interface", declared)
		l.required(name, under)
	default:
		l.add("%s %s", declared, l.text(under))
	}
	l.methods(name, t)
}

// fields lists the fields of t that s declares. s is the struct of t, or one that it embeds.
func (l *lister) fields(name string, t *types.Named, s *types.Struct, seen map[*types.Struct]bool) {
	if seen[s] {
		return
	}
	seen[s] = true
	for f := range s.Fields() {
		selected, path, _ := types.LookupFieldOrMethod(t, true, nil, f.Name())
		switch {
		case !f.Exported() || selected != f: // another name hides it
		case len(path) == 1:
			l.add("%s.%s field %s", name, f.Name(), l.text(f.Type()))
			l.imply("%s.%s promoted field %s", name, f.Name(), l.text(f.Type()))
		default: // a composite literal cannot set it
			l.add("%s.%s promoted field %s", name, f.Name(), l.text(f.Type()))
		}
		inner := f.Type().Underlying()
		if pointer, ok := inner.(*types.Pointer); ok {
			inner = pointer.Elem().Underlying()
		}
		if embedded, ok := inner.(*types.Struct); ok && f.Embedded() {
			l.fields(name, t, embedded, seen)
		}
	}
}

// required lists all methods of an interface in one line, so that a new one changes it. An interface with an unexported method
// can grow, because no other module implements it.
func (l *lister) required(name string, t *types.Interface) {
	var methods []string
	for m := range t.Methods() {
		if !m.Exported() {
			return
		}
		methods = append(methods, m.Name())
	}
	l.add("%s requires only {%s}", name, strings.Join(methods, ", "))
}

func (l *lister) methods(name string, t *types.Named) {
	ofValue := types.NewMethodSet(t)
	for m := range ofValue.Methods() {
		if o := m.Obj(); o.Exported() {
			l.add("%s.%s method %s", name, o.Name(), l.text(o.Type()))
			l.imply("%s.%s pointer method %s", name, o.Name(), l.text(o.Type()))
		}
	}
	for m := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		if o := m.Obj(); o.Exported() && ofValue.Lookup(nil, o.Name()) == nil {
			l.add("%s.%s pointer method %s", name, o.Name(), l.text(o.Type()))
		}
	}
}
