package textfile

import "regexp"

// privateKey matches the start of an age identity or a PEM private key. It also matches a PEM header that a shell has
// split into words.
var privateKey = regexp.MustCompile(`(?i:AGE-SECRET-KEY-(PQ-)?1[0-9A-Z]{16})|AGE-PLUGIN-\S+-1|PRIVATE KEY-----|^KEY-----`)

// HasPrivateKey reports whether s contains a private key, and so must not be printed.
func HasPrivateKey(s string) bool { return privateKey.MatchString(s) }
