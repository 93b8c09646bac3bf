// Package yaml3 lets files that go.yaml.in/yaml/v3 accepted keep working. etcdha read its configuration with it, and it accepts a
// few that are not valid YAML, such as those with a comment directly behind a quote.
package yaml3

import (
	"bytes"
	"errors"
	"io"

	"go.yaml.in/yaml/v3"
)

// Valid returns the documents of a file as valid YAML. ok is false if version 3 refuses the file as well.
func Valid(data []byte) (valid []byte, ok bool) {
	var text bytes.Buffer
	decoder, encoder := yaml.NewDecoder(bytes.NewReader(data)), yaml.NewEncoder(&text)
	for {
		var document yaml.Node
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return text.Bytes(), encoder.Close() == nil
		} else if err != nil || encoder.Encode(&document) != nil {
			return nil, false
		}
	}
}
