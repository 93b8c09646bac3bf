package console

import (
	"fmt"
	"io"
	"sync"

	"github.com/etcdha/etcdha/internal/text"
)

// clearLine erases the line of a terminal on which the cursor stands.
const clearLine = "\r\x1b[K"

// statusLine is shared by all screens, because stdout, stderr and the prompts share one terminal.
var statusLine struct {
	mu      sync.Mutex
	shownOn io.Writer // nil if no status is shown
}

// ShowStatus shows one line of progress on a terminal. The next status replaces it, and the next output on any screen erases it.
func ShowStatus(terminal io.Writer, status string) {
	statusLine.mu.Lock()
	defer statusLine.mu.Unlock()

	statusLine.shownOn = Unwrapped(terminal)
	fmt.Fprintf(statusLine.shownOn, "%s%s\r", clearLine, text.Fit(status, Width(terminal)-1))
}

// ClearStatus erases the line of [ShowStatus], if it is still shown.
func ClearStatus() {
	statusLine.mu.Lock()
	defer statusLine.mu.Unlock()

	if statusLine.shownOn != nil {
		fmt.Fprint(statusLine.shownOn, clearLine)
		statusLine.shownOn = nil
	}
}
