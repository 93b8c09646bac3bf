package golden

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Fields lists the fields of the JSON that encoding/json writes for a value, as lines "name.path type". The
// path of a slice ends in [], and that of a map in {}.
func Fields(name string, value any) []string {
	return fields(name, reflect.TypeOf(value), nil)
}

var (
	marshaler     = reflect.TypeFor[json.Marshaler]()
	textMarshaler = reflect.TypeFor[encoding.TextMarshaler]()
)

func fields(name string, of reflect.Type, within []reflect.Type) []string {
	if slices.Contains(within, of) { // a type that contains itself
		return []string{name + " as above"}
	}
	within = append(within, of)

	switch {
	case of.Implements(marshaler) || of.Implements(textMarshaler):
		return []string{name + " " + written(of)}
	case of.Kind() == reflect.Pointer:
		return fields(name, of.Elem(), within)
	case of.Kind() == reflect.Slice, of.Kind() == reflect.Array:
		return fields(name+"[]", of.Elem(), within)
	case of.Kind() == reflect.Map:
		return fields(name+"{}", of.Elem(), within)
	case of.Kind() != reflect.Struct:
		return []string{name + " " + kind(of)}
	}

	var all []string
	for field := range of.Fields() {
		key, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		switch {
		case key == "-" && options == "", !field.IsExported() && !field.Anonymous:
		case field.Anonymous && key == "":
			all = append(all, fields(name, field.Type, within)...)
		default:
			if key == "" {
				key = field.Name
			}
			path := name + "." + key
			if !strings.Contains(options, "omit") {
				all = append(all, path+" is always there")
			}
			if strings.Contains(options, "string") {
				path += " as a string:"
			}
			all = append(all, fields(path, field.Type, within)...)
		}
	}
	return all
}

// written returns the kind of JSON value that a type with its own marshaler writes.
func written(of reflect.Type) string {
	zero := reflect.New(of).Elem()
	if of.Kind() == reflect.Pointer {
		zero = reflect.New(of.Elem())
	}
	data, err := json.Marshal(zero.Interface())
	if err != nil {
		return fmt.Sprint(err)
	}
	var value any
	if err := json.Unmarshal(data, &value); err != nil {
		return fmt.Sprint(err)
	}
	if value == nil {
		return "any"
	}
	return kind(reflect.TypeOf(value))
}

// kind returns the JSON type of a Go type.
func kind(of reflect.Type) string {
	switch of.Kind() {
	case reflect.String:
		return "string"
	case reflect.Bool:
		return "boolean"
	case reflect.Interface:
		return "any"
	case reflect.Map, reflect.Struct:
		return "object"
	case reflect.Slice:
		return "array"
	default:
		return "number"
	}
}
