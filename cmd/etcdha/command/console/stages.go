package console

import (
	"io"
	"sync"
	"time"
)

// RepeatAfter is the interval at which the reason of a long wait is printed again.
const RepeatAfter = 30 * time.Second

// Stages prints the stages of a long change to stderr. It is safe for concurrent use.
type Stages struct {
	stderr io.Writer
	now    func() time.Time

	mu  sync.Mutex
	why string    // last reason for waiting
	at  time.Time // when that reason was last printed
}

// Doing prints the name of a stage when it begins.
func (r *Stages) Doing(stage string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.why = ""
	Printf(r.stderr, "-> %s\n", stage)
}

// Waiting prints a reason once, and repeats it from time to time.
func (r *Stages) Waiting(why string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	t := r.now()
	if why == r.why && t.Sub(r.at) < RepeatAfter {
		return
	}

	r.why = why
	r.at = t
	Printf(r.stderr, "   %s\n", Paint(r.stderr, Faint, "waiting: "+why))
}

// Done prints the result of a stage.
func (r *Stages) Done(result string) { Printf(r.stderr, "   %s\n", result) }

// NewStages returns a reporter for one change.
func (c *Console) NewStages() *Stages { return &Stages{stderr: c.Stderr, now: c.Now} }
