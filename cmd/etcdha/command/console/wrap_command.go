package console

import (
	"regexp"
	"slices"
	"strings"
)

// Hints and remedies are plain strings, which also go into JSON, logs and webhooks. So a command in a sentence has no markup, and
// is recognised by its program. In doubt, text counts as a command: a long line does no harm, but half a pasted command can.

// programs begin the commands that messages suggest.
const programs = `etcdha|etcdctl|etcdutl|kubectl|kubeadm|crictl|helm|k0s|k3s|rke2|talosctl|oc|ansible-playbook|` +
	`systemctl|journalctl|age|age-keygen|openssl|ssh|ssh-keygen|scp|zstd|aws|az|curl|` +
	`sudo|export|unset|source|umask|cd|cp|mv|rm|ln|mkdir|chmod|chown|mount|env|docker`

const opening = `^(` + colourPattern + ")*[(\"`]?"

var (
	// commandStart also matches a variable, two names that are frequent in prose, and any program with a short flag.
	commandStart = regexp.MustCompile(opening + `((\S*bin/)?(` + programs + `) |[A-Z_][A-Z0-9_]*=|(etcd|install) [-/']|[a-z]+ -[a-zA-Z]\b)`)

	// scriptStart matches shell syntax that extends to the end of the line: a comment, a test, a group or a loop.
	scriptStart = regexp.MustCompile(opening + `(#|(if )?\[|\{|for \w in) `)

	shellWord = regexp.MustCompile(`^('[^']*'|"([^"\\]|\\.)*"|\\.|[^ ])*`)

	// proseWord keeps a flag with its placeholder, a number with its unit, a default with its value, and a word with [Elapsed].
	proseWord = regexp.MustCompile(`^(--[\w-]+ [A-Z]{2}|\(?[\d.]+ ([KMGT]iB|%)|\(default: )?[^ ]*(  \d+\.\ds[^ ]*)?`)

	sentenceEnd = regexp.MustCompile(`[^.][.?]$`)
)

// sentenceWords show that the sentence around a command goes on.
var sentenceWords = strings.Fields("says shows prints finds and or but if as that which the this its is are " +
	"has does can cannot would of on in to for with")

// unbreakable returns the length of the command or word with which s begins, in bytes.
func unbreakable(s string) int {
	if !startsCommand(s) {
		return len(proseWord.FindString(s))
	}
	for rest := s; !scriptStart.MatchString(rest); {
		word := shellWord.FindString(rest)
		end := len(s) - len(rest) + len(word)
		rest = strings.TrimLeft(s[end:], " ")
		if rest == "" || endsCommand(s[:end], withoutColours(word), rest) {
			return end
		}
	}
	return len(s)
}

func startsCommand(s string) bool { return commandStart.MatchString(s) || scriptStart.MatchString(s) }

// endsCommand reports whether rest is prose. It follows word, with which the command ends so far.
func endsCommand(command, word, rest string) bool {
	next, _, _ := strings.Cut(rest, " ")
	switch {
	case strings.HasSuffix(word, ";"):
		return !startsCommand(rest)
	case strings.HasSuffix(word, ":"):
		return !strings.Contains(command, "chown ") // chown USER: FILE
	case strings.HasSuffix(word, ","), sentenceEnd.MatchString(word):
		return !strings.HasPrefix(next, "-")
	}
	mayTakeValue := strings.HasPrefix(word, "-") && !strings.Contains(word, "=")
	return !mayTakeValue && slices.Contains(sentenceWords, next)
}
