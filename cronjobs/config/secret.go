package config

import (
	"fmt"
	"io"
)

// Secret is a string that is redacted when it is formatted with fmt, logged with slog, or encoded as JSON or YAML. Use
// [Secret.Reveal] to get the value.
type Secret string

// Reveal returns the secret in plain text.
func (s Secret) Reveal() string { return string(s) }

// String returns "(secret)", or "" for an empty secret.
func (s Secret) String() string {
	if s == "" {
		return ""
	}
	return "(secret)"
}

// Format writes the redacted form for every fmt verb. Without this method, a wrong verb such as %d would print the secret.
func (s Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, s.String()) }

// MarshalText returns the redacted form, so that encoders do not leak the secret.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }
