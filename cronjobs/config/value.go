package config

import (
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/internal/textfile"
)

// Placeholder replaces unknown values when a configuration is read without its secrets. A value that contains
// Placeholder is treated as set, but is not validated.
const Placeholder = "(not known here)"

// entry is a YAML key together with its unparsed value.
type entry struct {
	path string // such as clusters.production.tls.caFile
	line int    // line of the key
	node *yaml.Node
}

// value is a YAML scalar, with its position and with ${NAME} variables expanded.
type value struct {
	path string
	line int
	text string // "" if the key is missing or empty
	raw  string // the text before variables were expanded
}

func (v value) given() bool { return v.text != "" }

// unknown reports whether the value contains [Placeholder] and therefore cannot be validated.
func (v value) unknown() bool { return strings.Contains(v.text, Placeholder) }

// checkable reports whether the value can be validated: it is not empty and does not contain [Placeholder].
func (v value) checkable() bool { return v.given() && !v.unknown() }

// describe returns the message for a parse error in v. If v uses a variable, the message is generic, because err could
// quote a secret.
func (v value) describe(err error) string {
	if v.text != v.raw {
		return "the value of " + strconv.Quote(v.raw) + " is invalid"
	}
	return err.Error()
}

// reject records an error about v, with a description of the problem and a suggested fix.
func (r *reader) reject(v value, what, fix string) { r.fail(v.line, v.path+": "+what, fix) }

// resolved returns the target of n if n is a YAML alias, and n itself otherwise.
func resolved(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// value reads a YAML scalar of any type as a string. On failure, it reports an error and sets the text to [Placeholder].
func (r *reader) value(e entry) value {
	n := resolved(e.node)
	v := value{path: e.path, line: n.Line, text: Placeholder}

	switch {
	case n.Kind == yaml.MappingNode:
		r.reject(v, "must be a single value, not a mapping", "write the value after the colon")
		return v
	case n.Kind == yaml.SequenceNode:
		r.reject(v, "must be a single value, not a list", "write the value after the colon, without a leading dash or brackets")
		return v
	case !r.checkUntagged(n, e.path):
		return v
	case n.Tag == "!!null":
		r.reject(v, "no value", "set a value, or remove the key")
		return v
	}

	v.raw = n.Value
	v.text = r.expand(v)
	return v
}

// checkUntagged reports an error and returns false if n has a YAML tag. A tag such as !!binary would change how the
// value is read.
func (r *reader) checkUntagged(n *yaml.Node, path string) bool {
	if n.Style&yaml.TaggedStyle != 0 {
		r.fail(n.Line, path+": YAML tags are not supported", "remove the YAML tag, or quote the value if the ! is part of it")
		return false
	}
	return true
}

var reference = regexp.MustCompile(`\$\$|\$\{([^}]*)(\}?)`)

var variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// Escape doubles each $ in text, so that no variable is expanded when text is used in a configuration.
func Escape(text string) string { return strings.ReplaceAll(text, "$", "$$") }

// Quote quotes and escapes text for a configuration file, so that [Read] returns it unchanged.
func Quote(text string) string { return strconv.Quote(Escape(text)) }

// expand replaces ${NAME} with the value of the variable, and $$ with $. Expansion is not recursive.
func (r *reader) expand(v value) string {
	ok := true
	text := reference.ReplaceAllStringFunc(v.raw, func(found string) string {
		if found == "$$" {
			return "$"
		}

		m := reference.FindStringSubmatch(found)
		value, good := r.variable(v, m[1], m[2] != "")
		ok = ok && good
		return value
	})

	if !ok {
		return Placeholder // prevents follow-up errors about the same value
	}
	return text
}

// VariableValue returns the text that replaces a ${NAME} variable. The arguments are the YAML key that uses the
// variable, and the variable's content.
//
// It removes the trailing line break that many Kubernetes Secrets have. The "password" key is an exception, because the
// etcd user may have been created from the same Secret, including the line break.
func VariableValue(key, content string) string {
	if key == "password" {
		return content
	}
	return textfile.TrimLineBreak(content)
}

// variable returns the value of one ${NAME} in v. If the variable is malformed, unset or empty, it reports an error and
// returns false.
func (r *reader) variable(v value, name string, closed bool) (string, bool) {
	const literal = "; a literal $ is written $$"
	switch {
	case !closed:
		r.reject(v, "${ is not closed", "write ${NAME}"+literal)
		return "", false
	case !variableName.MatchString(name):
		r.reject(v, "invalid variable name between ${ and }", "write ${NAME}, with letters, digits and _"+literal)
		return "", false
	}
	r.recordReference(Variable, name, v.line)

	content, ok := r.o.LookupEnv(name)
	content = VariableValue(v.path[strings.LastIndex(v.path, ".")+1:], content)
	switch {
	case !ok:
		r.reject(v, "the variable "+name+" is not set", "set it in the daemon's environment"+literal)
		return "", false
	case content == "":
		r.reject(v, "the variable "+name+" is empty", "set it, or remove ${"+name+"}")
		return "", false
	default:
		return content, true
	}
}

// plainFile resolves the file path in v and records it as a reference. It does not open the file.
func (r *reader) plainFile(v value) string {
	if !v.checkable() {
		return v.text
	}
	if !r.checkFileName(v) {
		return Placeholder
	}

	name := r.inDir(v.text)
	r.recordReference(PlainFile, name, v.line)
	return name
}

// checkFileName reports an error and returns false if v looks like a secret instead of a file path. Later errors would
// leak such a "path" to the logs, the status page and webhooks.
func (r *reader) checkFileName(v value) bool {
	for _, begin := range []string{"AGE-SECRET-KEY-", "AGE-PLUGIN-", "-----BEGIN", "http://", "https://"} {
		if strings.HasPrefix(strings.ToUpper(v.text), strings.ToUpper(begin)) || textfile.HasPrivateKey(v.text) {
			r.reject(v, "must be a file path, not the file's content",
				"put the content into a file that only the daemon can read, and specify that file's path")
			return false
		}
	}
	return true
}

// content is the result of reading the first line of a secret file.
type content struct {
	text    string
	problem string // error message, or "" on success
}

// secretFile reads a secret from the first line of a file.
func (r *reader) secretFile(v value) Secret {
	if v.unknown() || !r.checkFileName(v) {
		return Placeholder
	}

	name := r.inDir(v.text)
	r.recordReference(SecretFile, name, v.line)

	c, ok := r.contents[name]
	if !ok {
		c = r.firstLine(name)
		r.contents[name] = c
	}

	if c.problem != "" {
		r.reject(v, c.problem,
			"put the value on the first line of "+strconv.Quote(r.inDir(v.raw))+", and make the file readable by the daemon")
		return Placeholder
	}
	return Secret(c.text)
}

func (r *reader) firstLine(name string) content {
	data, err := r.o.ReadFile(name)
	if err != nil {
		return content{problem: "cannot read the file: " + reason(err)}
	}

	line := textfile.FirstLine(data)
	if line == "" {
		return content{problem: "the first line of the file is empty"}
	}
	return content{text: line}
}
