package config

import (
	"net/url"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/etcdha/etcdha/internal/payload"
)

// Webhook configures an HTTP endpoint that is notified of failures and recoveries.
type Webhook struct {
	Name    string
	URL     Secret // secret because chat services put credentials in the URL
	Headers map[string]Secret

	// Template renders the request body from an event. It is either the name of a built-in template, such as "slack",
	// or text/template source. If it is empty, the event itself is sent.
	Template string
}

func (w *Webhook) shape() *shape {
	address := secret("a webhook", "url", &w.URL)
	address[0].example = "${ON_CALL_URL}"
	return &shape{"a webhook", []key{
		nameKey(&w.Name, "on-call"), address[0], address[1], textsByName("headers", &w.Headers, checkHeader),
		text("template", &w.Template, checkTemplate),
	}}
}

func checkTemplate(r *reader, v value) string {
	if v.unknown() {
		return v.text
	}

	if err := payload.Check(v.text); err != nil {
		r.reject(v, v.describe(err), "write "+payload.Choices()+`, or a template that escapes each string with the json function, `+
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
	seen := make(seenNames)
	sections, _ := r.sections(e, new(Webhook).shape())
	for _, m := range sections {
		w := new(Webhook)
		r.fill(w.shape(), section{m})
		seen.add(r, r.valueOf(&w.Name))
		r.checkHTTP(&w.URL, "its webhook")
		all = append(all, *w)
	}
	return all
}

// checkHTTP reports an error if address is set but is not an HTTP or HTTPS URL. purpose is used in the hint.
func (r *reader) checkHTTP(address *Secret, purpose string) {
	if text := address.Reveal(); text != "" && !strings.Contains(text, Placeholder) && !isHTTP(text) {
		r.reject(r.valueOf(address), "must be a URL that begins with https:// or http://",
			"use the full URL that your provider gave you for "+purpose)
	}
}

func isHTTP(text string) bool {
	u, err := url.Parse(text)
	if err != nil {
		return false
	}
	return (u.Scheme == "https" || u.Scheme == "http") && u.Host != ""
}

// checkHeader validates a webhook header. Its errors never quote the value, which may be a secret.
func checkHeader(r *reader, name string, v value) {
	r.recordLiteral("headers."+name, v)

	switch {
	case !httpguts.ValidHeaderFieldName(name):
		r.reject(v, "invalid header name", "write for example Authorization")
	case !httpguts.ValidHeaderFieldValue(v.text):
		r.reject(v, "invalid header value", "the value must be a single line; check for a trailing line break")
	}
}

// nameKey defines the required "name" key. The name must be valid as a path element in a store.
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

// seenNames maps each name in a list to its line number. It is used to detect duplicates.
type seenNames map[string]int

// add records a name, or reports an error if the name is a duplicate.
func (n seenNames) add(r *reader, v value) {
	if !v.checkable() {
		return
	}

	if line, ok := n[v.text]; ok {
		r.reject(v, "duplicate name", "use another name; this name is already used on line "+strconv.Itoa(line))
		return
	}
	n[v.text] = v.line
}
