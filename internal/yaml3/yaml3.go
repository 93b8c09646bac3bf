// Package yaml3 keeps old configuration files working. Earlier versions of etcdha used go.yaml.in/yaml/v3, which
// accepts some invalid YAML, such as a comment directly after a closing quote.
package yaml3

import (
	"bytes"
	"errors"
	"io"

	"go.yaml.in/yaml/v3"
)

// Valid parses data with yaml/v3 and re-encodes it as valid YAML. ok is false if yaml/v3 also rejects the data.
func Valid(data []byte) (valid []byte, ok bool) {
	var text bytes.Buffer
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	encoder := yaml.NewEncoder(&text)

	for {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return text.Bytes(), encoder.Close() == nil
		}
		if err != nil {
			return nil, false
		}

		if err := encoder.Encode(&document); err != nil {
			return nil, false
		}
	}
}
