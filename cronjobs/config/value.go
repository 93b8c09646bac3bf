package config

import (
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/internal/textfile"
)

// Placeholder stands for unknown values when a file is read without its secrets. A value that
// contains it only has to be present: its content is not checked.
const Placeholder = "(not known here)"

// entry is a key of a section with its node.
type entry struct {
	path string // such as clusters.production.tls.caFile
	line int    // line of the key
	node *yaml.Node
}

// value is a text of the file after ${NAME} was expanded.
type value struct {
	path string
	line int
	text string // "" if the key is missing or empty
	raw  string // as written in the file, with ${NAME}
}

func (v value) given() bool { return v.text != "" }

// unknown reports whether the content is not known, so that it cannot be checked.
func (v value) unknown() bool { return strings.Contains(v.text, Placeholder) }

// checkable reports whether there is a known content to check.
func (v value) checkable() bool { return v.given() && !v.unknown() }

// describe returns the error of a parser, unless it could quote the value of a variable.
func (v value) describe(err error) string {
	if v.text != v.raw {
		return "the value of " + strconv.Quote(v.raw) + " is invalid"
	}
	return err.Error()
}

func (r *reader) wrong(v value, what, fix string) { r.fail(v.line, v.path+": "+what, fix) }

// resolved follows an alias.
func resolved(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// value reads a scalar of any YAML type as text. If that fails, the error is reported and the value is unknown.
func (r *reader) value(e entry) value {
	n := resolved(e.node)
	v := value{path: e.path, line: n.Line, text: Placeholder}
	switch {
	case n.Kind == yaml.MappingNode:
		r.wrong(v, "must be a single value, not a mapping", "write the value after the colon")
		return v
	case n.Kind == yaml.SequenceNode:
		r.wrong(v, "must be a single value, not a list", "write the value after the colon, without a leading dash or brackets")
		return v
	case !r.untagged(n, e.path):
		return v
	case n.Tag == "!!null":
		r.wrong(v, "no value", "set a value, or remove the key")
		return v
	}
	v.raw = n.Value
	v.text = r.expand(v)
	return v
}

// untagged refuses tags such as !!binary, which would change how a value is read.
func (r *reader) untagged(n *yaml.Node, path string) bool {
	if n.Style&yaml.TaggedStyle != 0 {
		r.fail(n.Line, path+": YAML tags are not supported", "remove the YAML tag, or quote the value if the ! is part of it")
		return false
	}
	return true
}

var reference = regexp.MustCompile(`\$\$|\$\{([^}]*)(\}?)`)

var variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// Escape returns a text in which the configuration expands no variable.
func Escape(text string) string { return strings.ReplaceAll(text, "$", "$$") }

// Quote returns a YAML value that the configuration reads as exactly this text.
func Quote(text string) string { return strconv.Quote(Escape(text)) }

// expand replaces ${NAME} by the variable and $$ by $. The content of a variable is not expanded again.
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
		return Placeholder // one error is enough
	}
	return text
}

// VariableValue returns what a variable with some content stands for in the value of a key, such as url. That is the content
// without the line break that ends many Secrets. A password stays as it is: etcd's user may have been created from the same Secret.
func VariableValue(key, content string) string {
	if key == "password" {
		return content
	}
	return textfile.TrimLineBreak(content)
}

func (r *reader) variable(v value, name string, closed bool) (string, bool) {
	const literal = "; a literal $ is written $$"
	switch {
	case !closed:
		r.wrong(v, "${ is not closed", "write ${NAME}"+literal)
		return "", false
	case !variableName.MatchString(name):
		r.wrong(v, "invalid variable name between ${ and }", "write ${NAME}, with letters, digits and _"+literal)
		return "", false
	}
	r.refer(Variable, name, v.line)

	content, ok := r.o.LookupEnv(name)
	content = VariableValue(v.path[strings.LastIndex(v.path, ".")+1:], content)
	switch {
	case !ok:
		r.wrong(v, "the variable "+name+" is not set", "set it in the daemon's environment"+literal)
		return "", false
	case content == "":
		r.wrong(v, "the variable "+name+" is empty", "set it, or remove ${"+name+"}")
		return "", false
	default:
		return content, true
	}
}

func (r *reader) plainFile(v value) string {
	if !v.checkable() {
		return v.text
	}
	if !r.namesFile(v) {
		return Placeholder
	}
	name := r.inDir(v.text)
	r.refer(PlainFile, name, v.line)
	return name
}

// namesFile refuses a secret that was written in place of the name of its file. Errors would repeat it as
// a file name in logs, on the page and in webhooks.
func (r *reader) namesFile(v value) bool {
	for _, begin := range []string{"AGE-SECRET-KEY-", "AGE-PLUGIN-", "-----BEGIN", "http://", "https://"} {
		if strings.HasPrefix(strings.ToUpper(v.text), strings.ToUpper(begin)) || textfile.HasPrivateKey(v.text) {
			r.wrong(v, "must be a file path, not the file's content",
				"put the content into a file that only the daemon can read, and specify that file's path")
			return false
		}
	}
	return true
}

// content is the first line of a file that holds a secret.
type content struct {
	text string
	what string // error, "" if the file could be read
}

// secretFile reads a secret from the first line of a file.
func (r *reader) secretFile(v value) Secret {
	if v.unknown() || !r.namesFile(v) {
		return Placeholder
	}
	name := r.inDir(v.text)
	r.refer(SecretFile, name, v.line)
	c, ok := r.contents[name]
	if !ok {
		c = r.firstLine(name)
		r.contents[name] = c
	}
	if c.what != "" {
		r.wrong(v, c.what,
			"put the value on the first line of "+strconv.Quote(r.inDir(v.raw))+", and make the file readable by the daemon")
		return Placeholder
	}
	return Secret(c.text)
}

func (r *reader) firstLine(name string) content {
	data, err := r.o.ReadFile(name)
	if err != nil {
		return content{what: "cannot read the file: " + reason(err)}
	}
	line := textfile.FirstLine(data)
	if line == "" {
		return content{what: "the first line of the file is empty"}
	}
	return content{text: line}
}
