package config

import "maps"

// ReadData reads a configuration from the content of a file.
var ReadData = read

// SecretKeys matches the keys with secret values.
var SecretKeys = secretKeys

// Keys returns the name and the keys of each kind of section, in the order of the documentation.
func Keys() [][]string {
	var all [][]string
	for _, k := range shapes() {
		all = append(all, append([]string{k.name}, k.names()...))
	}
	return all
}

// Schema returns the JSON schema of the file. The descriptions are those of SECTION.KEY.
func Schema(descriptions map[string]string) map[string]any {
	schema := new(File).shape().schema(descriptions)
	maps.Copy(schema, map[string]any{"$schema": "http://json-schema.org/draft-07/schema#", "title": "Configuration of the etcdha daemon"})
	return schema
}

func (s *shape) schema(descriptions map[string]string) map[string]any {
	properties := make(map[string]any)
	schema := map[string]any{"type": "object", "additionalProperties": false, "properties": properties}
	var required []string

	for _, k := range s.keys {
		of := s.name
		if of == defaultsShape {
			of = new(Cluster).shape().name
		}
		property := k.schema(descriptions)
		property["description"] = descriptions[of+"."+k.name]
		properties[k.name] = property
		if k.example != "" && !s.has(k.name+"File") && !defaults().has(k.name) {
			required = append(required, k.name)
		}
	}

	if required != nil {
		schema["required"] = required
	}
	return schema
}

// schema accepts a variable for a number and a boolean, and "" for a key that is not set.
func (k key) schema(descriptions map[string]string) map[string]any {
	text := map[string]any{"type": []string{"string", "number", "boolean"}}
	items := text
	if k.below != nil {
		items = k.below.schema(descriptions)
	}
	switch k.kind {
	case aNumber:
		return map[string]any{"type": []string{"integer", "string"}, "minimum": 0, "pattern": `^[0-9]*$|\$\{`}
	case aBoolean:
		return map[string]any{"type": []string{"boolean", "string"}, "pattern": `^(true|false)?$|\$\{`}
	case aList:
		return map[string]any{"type": "array", "items": items}
	case aTextOrList:
		return map[string]any{"type": []string{"string", "array"}, "items": items}
	case aBooleanOrList:
		return map[string]any{"type": []string{"boolean", "string", "array"}, "pattern": `^(true|false)?$|\$\{`, "items": items}
	case byName:
		return map[string]any{"type": "object", "additionalProperties": items}
	default:
		return items
	}
}
