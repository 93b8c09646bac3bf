package console

import (
	"bytes"
	"io"
	"sync"
)

// maxHeld limits the memory for the text of a command that runs for long, in bytes. The oldest text is dropped.
const maxHeld = 1 << 20

// HeldText is what a quiet command has printed for people, in its order.
type HeldText struct {
	mu     sync.Mutex
	writes []heldWrite
	size   int
}

func (h *HeldText) add(to io.Writer, text []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.writes, h.size = append(h.writes, heldWrite{to, bytes.Clone(text)}), h.size+len(text)
	for h.size > maxHeld && len(h.writes) > 1 {
		h.writes, h.size = h.writes[1:], h.size-len(h.writes[0].text)
	}
}

// Show prints the text that was kept back.
func (h *HeldText) Show() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, w := range h.writes {
		_, _ = w.to.Write(w.text) // the error of the command matters more
	}
}

type heldWrite struct {
	to   io.Writer
	text []byte
}

// HoldText makes screens keep their text back.
func HoldText(screens ...io.Writer) *HeldText {
	h := new(HeldText)
	for _, w := range screens {
		w.(*screen).held = h
	}
	return h
}
