package cronjobs

import (
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/status/jobname"
)

// records describes the records of a job in the order in which they were written.
func (w *world) records(job jobname.Name) []string {
	w.mu.Lock()
	defer w.mu.Unlock()

	var words []string
	for _, r := range w.kept {
		if r.Job != job {
			continue
		}

		s := fmt.Sprintf("%s by %s", r.Slot.Format("02T15:04"), r.Instance)
		if r.Missed > 0 {
			s += fmt.Sprintf(", %d missed", r.Missed)
		}
		if r.Attempts > 1 {
			s += fmt.Sprintf(", %d tries", r.Attempts)
		}
		if !r.Passed {
			s += fmt.Sprintf(", %s: %s", r.Kind, r.Error)
		}
		words = append(words, s)
	}
	return words
}

// tries describes the attempts of a job.
func (w *world) tries(job jobname.Name) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var words []string
	for _, a := range w.acts {
		if a.run.Job == job {
			words = append(words, fmt.Sprintf("%s for %s by %s", a.from.UTC().Format("15:04:05"), a.run.Slot.Format("15:04"), a.instance))
		}
	}
	return words
}

// told describes the events.
func (w *world) told() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var words []string
	for _, e := range w.events {
		words = append(words, fmt.Sprintf("%s %s %s: %s", e.Time.UTC().Format("15:04:05"), e.Instance, e.Kind, e.Text))
	}
	return words
}

// same compares two lists.
func (w *world) same(what string, got, want []string) {
	w.t.Helper()
	if !slices.Equal(got, want) {
		w.t.Errorf("%s:\n got %q\nwant %q", what, got, want)
	}
}
