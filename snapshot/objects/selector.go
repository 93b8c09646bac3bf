package objects

import (
	"fmt"
	"slices"
	"strings"
)

// A Selector selects objects in the same way as kubectl's arguments. The zero value selects all objects.
type Selector struct {
	resources []string // possible resource names of the type; nil selects all types
	group     string   // anyGroup, or the group of the type
	name      string
	namespace string
}

const anyGroup = "*"

// NewSelector returns the selector for a namespace and an argument of the form TYPE or TYPE/NAME. Both can be empty.
//
// TYPE is a plural, a singular or a kubectl short name. It can end with a group, as in "certificates.cert-manager.io".
// If only a namespace is given, the Namespace object itself is selected, too.
func NewSelector(argument, namespace string) (Selector, error) {
	s := Selector{namespace: namespace}
	if argument == "" {
		return s, nil
	}

	word, name, named := strings.Cut(argument, "/")
	badName := named && name == "" || strings.Contains(name, "/")
	if word == "" || badName {
		return s, fmt.Errorf("%q is not TYPE or TYPE/NAME", argument)
	}

	word, group, grouped := strings.Cut(strings.ToLower(word), ".")
	if long, ok := shortNames[word]; ok {
		word = long
	}
	s.name = name
	s.group = anyGroup
	s.resources = plurals(word)
	if grouped {
		s.group = group
		return s, nil
	}

	// As in kubectl, a built-in type takes precedence over custom types with the same name.
	for _, resource := range s.resources {
		if t, ok := builtInTypes[resource]; ok {
			s.group = t.Group
		}
	}

	return s, nil
}

// plurals returns an English word together with its possible plural forms.
func plurals(word string) []string {
	forms := []string{word, word + "s", word + "es"}
	if stem, ok := strings.CutSuffix(word, "y"); ok {
		forms = append(forms, stem+"ies")
	}
	return forms
}

// Selects reports whether the selector selects an object.
func (s Selector) Selects(id ID) bool {
	if s.resources == nil {
		return s.namespace == "" || id.Namespace == s.namespace || id == namespaceID(s.namespace)
	}

	matchesType := slices.Contains(s.resources, id.Resource) && (s.group == anyGroup || s.group == id.Group)
	matchesName := s.name == "" || s.name == id.Name
	namedClusterWide := s.name != "" && id.Namespace == ""
	matchesNamespace := s.namespace == "" || s.namespace == id.Namespace || namedClusterWide
	return matchesType && matchesName && matchesNamespace
}

func namespaceID(name string) ID { return ID{Type: Type{Resource: "namespaces"}, Name: name} }
