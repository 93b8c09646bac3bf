package api

import (
	"fmt"
	"go/types"
	"iter"
	"strings"
)

var channels = map[types.ChanDir]string{types.SendRecv: "chan", types.SendOnly: "chan<-", types.RecvOnly: "<-chan"}

// text is like [types.TypeString], but identical types have the same text: it resolves aliases, and omits the names of parameters.
func (l *lister) text(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Basic:
		if t.Kind() == types.Byte {
			return "byte"
		}
		return types.Typ[t.Kind()].Name()
	case *types.Named:
		return l.named(t) + list("[", t.TypeArgs().Types(), l.text, "]")
	case *types.TypeParam:
		return fmt.Sprintf("T%d", t.Index())
	case *types.Pointer:
		return "*" + l.text(t.Elem())
	case *types.Slice:
		return "[]" + l.text(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), l.text(t.Elem()))
	case *types.Map:
		return fmt.Sprintf("map[%s]%s", l.text(t.Key()), l.text(t.Elem()))
	case *types.Chan:
		return channels[t.Dir()] + " " + l.text(t.Elem())
	case *types.Signature:
		return l.signature(t)
	case *types.Struct:
		return "struct{" + list("", t.Fields(), func(f *types.Var) string { return f.Name() + " " + l.text(f.Type()) }, "") + "}"
	case *types.Interface:
		if t.IsMethodSet() {
			return "interface{" + list("", t.Methods(), func(m *types.Func) string { return m.Name() + " " + l.text(m.Type()) }, "") + "}"
		}
	}
	return t.String() // a constraint
}

func (l *lister) signature(s *types.Signature) string {
	params := list("", s.Params().Variables(), func(v *types.Var) string {
		if s.Variadic() && v == s.Params().At(s.Params().Len()-1) {
			return "..." + strings.TrimPrefix(l.text(v.Type()), "[]")
		}
		return l.text(v.Type())
	}, "")
	before, after := " (", ")"
	if s.Results().Len() == 1 {
		before, after = " ", ""
	}
	results := list(before, s.Results().Variables(), func(v *types.Var) string { return l.text(v.Type()) }, after)
	return "func" + l.typeParams(s.TypeParams()) + "(" + params + ")" + results
}

func (l *lister) typeParams(params *types.TypeParamList) string {
	return list("[", params.TypeParams(), func(p *types.TypeParam) string { return l.text(p) + " " + l.text(p.Constraint()) }, "]")
}

// list joins the texts of items with commas, between before and after. It returns "" for no items.
func list[T any](before string, items iter.Seq[T], text func(T) string, after string) string {
	var texts []string
	for item := range items {
		texts = append(texts, text(item))
	}
	if len(texts) == 0 {
		return ""
	}
	return before + strings.Join(texts, ", ") + after
}
