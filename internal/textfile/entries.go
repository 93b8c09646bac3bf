package textfile

import "strings"

// Entries returns the trimmed lines of a file, without empty lines and comments.
func Entries(content []byte) (all []string) {
	for line := range strings.Lines(string(Decode(content))) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' {
			all = append(all, line)
		}
	}
	return all
}
