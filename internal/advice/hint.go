package advice

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A Hint tells the user what to do. It lists the commands in its text, so that no code has to guess where a command ends.
// A terminal never wraps these commands, the status page offers them for copying, and they get the flags that the user typed.
//
// In JSON and in logs, a Hint is its text. A record that another process shows has a separate field for the commands.
type Hint struct {
	Text     string
	Commands []Command // each is a part of Text
}

// Hintf formats a hint. It lists each argument that is a [Command], and the commands of each argument that is a [Hint].
func Hintf(format string, args ...any) Hint {
	h := Hint{Text: fmt.Sprintf(format, args...)}
	for _, arg := range args {
		switch arg := arg.(type) {
		case Command:
			h.add(arg)
		case Hint:
			h.add(arg.Commands...)
		}
	}
	return h
}

// Prose returns a hint without commands.
func Prose(text string) Hint { return Hint{Text: text} }

// Join concatenates the hints that are not empty, with a separator between them.
func Join(separator string, hints ...Hint) Hint {
	var joined Hint
	var texts []string
	for _, h := range hints {
		if !h.IsZero() {
			texts = append(texts, h.Text)
			joined.add(h.Commands...)
		}
	}
	joined.Text = strings.Join(texts, separator)
	return joined
}

// Lines joins the hints that are not empty, and begins a new line for each.
func Lines(hints ...Hint) Hint { return Join("\n", hints...) }

func (h *Hint) add(commands ...Command) {
	for _, c := range commands {
		if c != "" && !slices.Contains(h.Commands, c) {
			h.Commands = append(h.Commands, c)
		}
	}
}

// IsZero reports whether the hint is empty.
func (h Hint) IsZero() bool { return h.Text == "" }

// Or returns h, or the other hint if h is empty.
func (h Hint) Or(other Hint) Hint {
	if h.IsZero() {
		return other
	}
	return h
}

// OneLine returns the hint with semicolons in place of its line breaks.
func (h Hint) OneLine() Hint {
	h.Text = strings.ReplaceAll(h.Text, "\n", "; ")
	return h
}

// String returns the text of the hint.
func (h Hint) String() string { return h.Text }

// MarshalText returns the text of the hint.
func (h Hint) MarshalText() ([]byte, error) { return []byte(h.Text), nil }

// UnmarshalText reads a hint without commands.
func (h *Hint) UnmarshalText(text []byte) error {
	*h = Prose(string(text))
	return nil
}

// A Part is a piece of a hint: either one command, or the prose between two commands.
type Part struct {
	Text      string
	IsCommand bool
}

// Parts divides the text of the hint into commands and prose.
func (h Hint) Parts() []Part {
	var parts []Part
	proseStart := 0
	for at := 0; at < len(h.Text); {
		command := h.commandAt(at)
		if command == "" {
			at++
			continue
		}

		if proseStart < at {
			parts = append(parts, Part{Text: h.Text[proseStart:at]})
		}
		parts = append(parts, Part{Text: command, IsCommand: true})
		at += len(command)
		proseStart = at
	}

	if proseStart < len(h.Text) {
		parts = append(parts, Part{Text: h.Text[proseStart:]})
	}
	return parts
}

// commandAt returns the listed command that begins at an offset of the text, or "". One command may be the start of another,
// so the longest wins.
func (h Hint) commandAt(offset int) (longest string) {
	for _, c := range h.Commands {
		rest, found := strings.CutPrefix(h.Text[offset:], string(c))
		next, _ := utf8.DecodeRuneInString(rest)
		if found && !unicode.IsLetter(next) && len(c) > len(longest) {
			longest = string(c)
		}
	}
	return longest
}

// Edit returns the hint with each command replaced by the result of a function.
func (h Hint) Edit(edit func(Command) Command) Hint {
	var edited Hint
	for _, part := range h.Parts() {
		if part.IsCommand {
			command := edit(Command(part.Text))
			edited.add(command)
			part.Text = string(command)
		}
		edited.Text += part.Text
	}
	return edited
}
