// Package payload renders the JSON body of a webhook request from a text/template template.
//
// Error messages and names are untrusted input. A template must pass each string through the template function "json", or
// [Check] rejects the template.
package payload

import (
	"bytes"
	"embed"
	"encoding/json"
	"errors"
	"strings"
	"text/template"
	"time"

	"github.com/dustin/go-humanize/english"
)

// Data holds the fields that a template can use. docs/daemon-config.md describes them.
type Data struct {
	Kind, Instance, Cluster, Job, Subject string
	Text, Error, Hint                     string
	Time, Since, Until                    time.Time
}

// builtIn contains the built-in templates, one file per service. Each template cites the documentation of its format.
//
//go:embed *.tmpl
var builtIn embed.FS

// Names lists the built-in templates, in the order in which messages show them. Each template is in a file NAME.tmpl.
var Names = []string{"slack", "teams", "alertmanager"}

// Choices lists [Names] for a message, as in "a, b or c".
func Choices() string { return english.WordSeries(Names, "or") }

// slackEscapes escapes the only three characters that Slack decodes. Escaping prevents a text from mentioning people or
// hiding the target of a link.
var slackEscapes = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

var functions = template.FuncMap{
	"slack": slackEscapes.Replace,
	"json": func(v any) (string, error) {
		data, err := json.Marshal(v)
		return string(data), err
	},
}

var errNotJSON = errors.New("the result is not valid JSON")

// Render returns the webhook body for an event. The first argument is either a template or the name of a built-in template.
func Render(text string, d Data) ([]byte, error) {
	if named, err := builtIn.ReadFile(text + ".tmpl"); err == nil {
		text = string(named)
	}
	t, err := template.New("body").Funcs(functions).Parse(text)
	if err != nil {
		return nil, err
	}

	var body bytes.Buffer
	if err := t.Execute(&body, d); err != nil {
		return nil, err
	}
	if !json.Valid(body.Bytes()) {
		return nil, errNotJSON
	}
	return body.Bytes(), nil
}

// Check returns an error unless a template produces valid JSON for each kind of event. The sample events contain
// characters that need escaping.
func Check(text string) error {
	const needsEscaping = "a \"text\"\n\\"
	at := time.Unix(1, 0).UTC()

	for _, kind := range []string{"failure", "recovery", "emergency", "notice"} {
		bare := Data{
			Kind: kind, Instance: needsEscaping, Cluster: "production", Subject: "member", Text: needsEscaping,
			Time: at, Since: at, Until: at,
		}
		full := bare
		full.Job = "snapshot"
		full.Subject = "snapshot"
		full.Error = needsEscaping
		full.Hint = needsEscaping

		for _, d := range []Data{bare, full} {
			if _, err := Render(text, d); err != nil {
				return err
			}
		}
	}
	return nil
}
