//go:build linux

package controlplane

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// event is a line of a daemon's log.
type event struct {
	at    time.Time
	msg   string
	attrs map[string]string
}

// events returns the log of a process.
func (l *life) events() []event {
	var all []event
	for line := range strings.Lines(l.stderr()) {
		if e, ok := parseEvent(strings.TrimSuffix(line, "\n")); ok && strings.HasSuffix(line, "\n") {
			all = append(all, e)
		}
	}
	return all
}

// parseEvent reads the text form of log/slog.
func parseEvent(line string) (event, bool) {
	e := event{attrs: make(map[string]string)}
	for line != "" {
		key, rest, ok := strings.Cut(line, "=")
		if !ok {
			return e, false
		}
		value, rest, _ := strings.Cut(rest, " ")
		if strings.HasPrefix(value, `"`) {
			line = line[len(key)+1:]
			quoted, err := strconv.QuotedPrefix(line)
			if err != nil {
				return e, false
			}
			value, _ = strconv.Unquote(quoted) // valid, because slog has quoted it
			rest = strings.TrimPrefix(line[len(quoted):], " ")
		}
		e.attrs[key], line = value, rest
	}

	var err error
	e.at, err = time.Parse(time.RFC3339Nano, e.attrs["time"])
	e.msg = e.attrs["msg"]
	return e, err == nil
}

// term is the time for which a daemon was active, by its own log.
type term struct {
	span
	by       *daemon
	life     *life
	unlocked bool
}

// terms returns all terms of a daemon. A term without an end in the log ends with its process.
func (d *daemon) terms() []*term {
	var all []*term
	for _, l := range d.lives {
		var open *term
		for _, e := range l.events() {
			switch {
			case e.msg == "this instance is active" && open == nil:
				open = &term{span: span{from: e.at}, by: d, life: l, unlocked: e.attrs["unlocked"] == "true"}
				all = append(all, open)
			case e.msg == "this instance is no longer active":
				open.to, open = e.at, nil
			}
		}
		if open != nil {
			open.to = l.ended
		}
	}
	return all
}

// actedUntil returns until when an instance can have acted in a term. An instance that is suspended for
// longer than its lease must not act after that.
func (t *term) actedUntil() time.Time {
	for _, s := range t.life.stopped {
		if s.from.After(t.from) && (t.to.IsZero() || s.from.Before(t.to)) {
			return s.from
		}
	}
	return t.to
}

// now returns the current term, or nil.
func (d *daemon) now() *term {
	all := d.terms()
	if len(all) == 0 || !all[len(all)-1].to.IsZero() {
		return nil
	}
	return all[len(all)-1]
}

// active waits for a current term with at least one backup, of a daemon that is not in not, and returns it.
func (f *fleet) active(not ...*daemon) *term {
	f.t.Helper()
	var found *term
	wait.Until(f.t, "a daemon is active, and takes backups", func(context.Context) error {
		found = f.anyTerm(not)
		return wait.That(found != nil && found.backups() > 0, "%s", f.describeTerms())
	})
	return found
}

// describeTerms says which daemons are active, according to their logs.
func (f *fleet) describeTerms() string {
	var all []string
	for _, d := range f.daemons {
		state := "is not active"
		if t := d.now(); t != nil {
			state = fmt.Sprintf("has taken %d backups since %s", t.backups(), t.from.Format(time.TimeOnly))
		}
		all = append(all, d.h.name+" "+state)
	}
	return strings.Join(all, ", ")
}

func (f *fleet) anyTerm(not []*daemon) *term {
	for _, d := range f.daemons {
		if t := d.now(); t != nil && !slices.Contains(not, d) {
			return t
		}
	}
	return nil
}

// backups returns the number of backups in a term, according to the log.
func (t *term) backups() int {
	n := 0
	for _, e := range t.life.events() {
		if e.msg == "a job was done" && e.attrs["job"] == "snapshot" && !e.at.Before(t.from) {
			n++
		}
	}
	return n
}

// logged reports whether a life has logged something since a moment.
func (l *life) logged(msg string, since time.Time) bool {
	for _, e := range l.events() {
		if e.msg == msg && !e.at.Before(since) {
			return true
		}
	}
	return false
}

func TestParseEvent(t *testing.T) {
	e, ok := parseEvent(`time=2026-11-20T23:52:11.345Z level=INFO msg="a job was done" job=snapshot summary="a \"b\"=c, d" missed=2`)
	expect.Equal(t, "parsed", ok, true)
	expect.Equal(t, "message", e.msg, "a job was done")
	expect.Equal(t, "summary", e.attrs["summary"], `a "b"=c, d`)
	expect.Equal(t, "missed", e.attrs["missed"], "2")
	expect.Equal(t, "second", e.at.Second(), 11)
	if _, ok := parseEvent("panic: no log"); ok {
		t.Error("parsed a line that is not from a log")
	}
}
