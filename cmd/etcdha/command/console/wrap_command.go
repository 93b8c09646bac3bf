package console

import (
	"regexp"
	"slices"
	"strings"
)

// This file finds the commands in a sentence, so that wrapping does not break them. Hints have no markup, because they also go
// into JSON, logs and webhooks. A command is therefore recognized by its program name. Ambiguous text counts as a command: an
// overlong line is harmless, but a user might paste and run only half of a broken command.

// programs matches the names of the programs that messages suggest.
const programs = `etcdha|etcdctl|etcdutl|kubectl|kubeadm|crictl|helm|k0s|k3s|rke2|talosctl|oc|ansible-playbook|` +
	`systemctl|journalctl|age|age-keygen|openssl|ssh|ssh-keygen|scp|zstd|aws|az|curl|` +
	`sudo|export|unset|source|umask|cd|cp|mv|rm|ln|mkdir|chmod|chown|mount|env|docker`

const opening = `^(` + colourPattern + ")*[(\"`]?"

var (
	// commandStart matches the start of a command: a known program, a variable assignment, or any word followed by a
	// short flag. "etcd" and "install" are common in prose, so they must be followed by a flag, a path or a quote.
	commandStart = regexp.MustCompile(opening + `((\S*bin/)?(` + programs + `) |[A-Z_][A-Z0-9_]*=|(etcd|install) [-/']|[a-z]+ -[a-zA-Z]\b)`)

	// scriptStart matches shell syntax that extends to the end of the line: a comment, a test, a group or a loop.
	scriptStart = regexp.MustCompile(opening + `(#|(if )?\[|\{|for \w in) `)

	shellWord = regexp.MustCompile(`^('[^']*'|"([^"\\]|\\.)*"|\\.|[^ ])*`)

	// proseWord matches a piece of prose that must stay on one line. This is usually a single word. It can also be a flag with its
	// placeholder, a number with its unit, a default with its value, or a word with the [Elapsed] time after it.
	proseWord = regexp.MustCompile(`^(--[\w-]+ [A-Z]{2}|\(?[\d.]+ ([KMGT]iB|%)|\(default: )?[^ ]*(  \d+\.\ds[^ ]*)?`)

	sentenceEnd = regexp.MustCompile(`[^.][.?]$`)
)

// sentenceWords are English words that mark the end of a command inside a sentence.
var sentenceWords = strings.Fields(
	"says shows prints finds and or but if as that which the this its is are has does can cannot would of on in to for with")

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

// endsCommand reports whether a command inside a sentence ends after the given word. The first argument is the command up to and
// including that word. The last argument is the text that follows the word.
func endsCommand(command, word, rest string) bool {
	next, _, _ := strings.Cut(rest, " ")
	switch {
	case strings.HasSuffix(word, ";"):
		return !startsCommand(rest)
	case strings.HasSuffix(word, ":"):
		// A colon ends the command, except in "chown USER: FILE".
		return !strings.Contains(command, "chown ")
	case strings.HasSuffix(word, ","), sentenceEnd.MatchString(word):
		return !strings.HasPrefix(next, "-")
	}

	mayTakeValue := strings.HasPrefix(word, "-") && !strings.Contains(word, "=")
	return !mayTakeValue && slices.Contains(sentenceWords, next)
}
