package console

import (
	"bytes"
	"io"
	"sync"
)

// maxHeld limits the buffered output of a long-running command, in bytes. The oldest text is dropped.
const maxHeld = 1 << 20

// HeldText buffers the output of a command with --quiet, so that it can be shown if the command fails.
type HeldText struct {
	mu     sync.Mutex
	writes []heldWrite
	size   int
}

func (h *HeldText) add(to io.Writer, text []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.writes = append(h.writes, heldWrite{to, bytes.Clone(text)})
	h.size = h.size + len(text)
	for h.size > maxHeld && len(h.writes) > 1 {
		h.size -= len(h.writes[0].text)
		h.writes = h.writes[1:]
	}
}

// Show prints the buffered output.
func (h *HeldText) Show() {
	h.mu.Lock()
	defer h.mu.Unlock()

	for _, w := range h.writes {
		_, _ = w.to.Write(w.text) // the command is already failing with a more important error
	}
}

type heldWrite struct {
	to   io.Writer
	text []byte
}

// HoldText makes the screens buffer their output instead of printing it.
func HoldText(screens ...io.Writer) *HeldText {
	h := new(HeldText)
	for _, w := range screens {
		w.(*screen).held = h
	}
	return h
}
