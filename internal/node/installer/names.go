package installer

import (
	"slices"
	"strings"
)

// Names returns the names of the installers that match, for help and messages. k3s, the best known, comes first.
// The others follow in the order of [Table].
func Names(matches func(*Installer) bool) []string {
	var first, others []string
	for _, row := range Table {
		i := row("", "")
		if !matches(i) {
			continue
		}

		if i.Name == "k3s" {
			first = append(first, i.Name)
		} else {
			others = append(others, i.Name)
		}
	}
	return slices.Concat(first, others)
}

// Words returns the lower-case names of the installers that have files to back up.
func Words() []string {
	var words []string
	for _, name := range Names(func(i *Installer) bool { return len(i.Keep) > 0 }) {
		words = append(words, strings.ToLower(name))
	}
	return words
}

// Restorers returns the names of the installers that have a [Recovery], in alphabetical order.
func Restorers() []string {
	names := Names(func(i *Installer) bool { return i.Recovery != nil })
	slices.SortFunc(names, func(a, b string) int { return strings.Compare(strings.ToLower(a), strings.ToLower(b)) })
	return names
}
