package config

import (
	"net/url"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/etcdha/etcdha/internal/payload"
)

// Webhook receives failures and recoveries.
type Webhook struct {
	Name    string
	URL     Secret // chat services put the credentials into the URL
	Headers map[string]Secret
	// Template makes the body from an event: the name of a built-in template such as slack, or a template of package text/template.
	// "" is the event itself.
	Template string
}

func (w *Webhook) shape() *shape {
	address := secret("a webhook", "url", &w.URL)
	address[0].example = "${ON_CALL_URL}"
	return &shape{"a webhook", []key{
		nameKey(&w.Name, "on-call"), address[0], address[1], textsByName("headers", &w.Headers, checkHeader), text("template", &w.Template, checkTemplate),
	}}
}

func checkTemplate(r *reader, v value) string {
	if v.unknown() {
		return v.text
	}
	if err := payload.Check(v.text); err != nil {
		r.wrong(v, v.describe(err), "write "+payload.Choices()+`, or a template that escapes each string with the json function, `+
			`as in '{"content": {{json .Text}}}'`)
	}
	return v.text
}

func (r *reader) webhooks(from section) []Webhook {
	e, ok := from.entry("webhooks")
	if !ok {
		return nil
	}
	var all []Webhook
	seen := make(names)
	sections, _ := r.sections(e, new(Webhook).shape())
	for _, m := range sections {
		w := new(Webhook)
		r.fill(w.shape(), section{m})
		seen.add(r, r.at(&w.Name))
		r.checkHTTP(&w.URL, "its webhook")
		all = append(all, *w)
	}
	return all
}

// checkHTTP checks a URL that a service has issued for a purpose.
func (r *reader) checkHTTP(address *Secret, purpose string) {
	if text := address.Reveal(); text != "" && !strings.Contains(text, Placeholder) && !isHTTP(text) {
		r.wrong(r.at(address), "must be a URL that begins with https:// or http://",
			"use the full URL that your provider gave you for "+purpose)
	}
}

func isHTTP(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Host != ""
}

// checkHeader does not quote the value, which can be a secret.
func checkHeader(r *reader, name string, v value) {
	r.literal("headers."+name, v)
	switch {
	case !httpguts.ValidHeaderFieldName(name):
		r.wrong(v, "invalid header name", "write for example Authorization")
	case !httpguts.ValidHeaderFieldValue(v.text):
		r.wrong(v, "invalid header value", "the value must be a single line; check for a trailing line break")
	}
}

// nameKey returns the key name, which has to be valid as a path element in stores.
func nameKey(field *string, example string) key {
	k := text("name", field, func(r *reader, v value) string {
		if !v.unknown() {
			r.checkName(v)
		}
		return v.text
	})
	k.example = example
	return k
}

// names has the lines of the names in a list, to find duplicates.
type names map[string]int

// add refuses a duplicate name.
func (n names) add(r *reader, v value) {
	if !v.checkable() {
		return
	}
	if line, ok := n[v.text]; ok {
		r.wrong(v, "duplicate name", "use another name; this name is already used on line "+strconv.Itoa(line))
		return
	}
	n[v.text] = v.line
}
