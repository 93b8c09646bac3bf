package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status/jobname"
)

// Errors that may be temporary are retried: all errors of a snapshot except usage errors, and joined errors
// of which some may be temporary.
func TestErrorIsFinal(t *testing.T) {
	plain := errors.New("no route")
	damaged := fail.Verificationf("damaged")
	unsafe := fail.Unsafef("has no leader")
	usage := fail.Usagef("which?")
	several := fail.As(fail.ErrVerification, errors.Join(plain, plain)) // like the checks of a verification
	for name, c := range map[string]struct {
		err              error
		snapshot, others bool
	}{
		"plain":                       {plain, false, false},
		"usage error":                 {fmt.Errorf("cluster c: %w", usage), true, true},
		"damage":                      {fail.WithHint(fmt.Errorf("store s3: %w", damaged), "look"), false, true},
		"a refusal":                   {unsafe, false, true},
		"checks":                      {fmt.Errorf("store b: %w", several), false, true},
		"all joined errors are final": {errors.Join(usage, fmt.Errorf("store b: %w", usage)), true, true},
		"nested joined errors":        {errors.Join(damaged, errors.Join(unsafe, usage)), false, true},
		"one joined error may pass":   {errors.Join(usage, plain), false, false},
		"wrapped joined errors":       {fmt.Errorf("a has it, but: %w", errors.Join(damaged, plain)), false, false},
		"marked as a whole":           {fail.As(fail.ErrUsage, errors.Join(plain, plain)), true, true},
		"a refused key":               {fail.As(fail.ErrPermanent, plain), false, false},
		"no error":                    {nil, false, false},
	} {
		if got := isFinal(jobname.Snapshot, c.err); got != c.snapshot {
			t.Errorf("%s: of a snapshot %v", name, got)
		}
		if got := isFinal(jobname.Verify, c.err); got != c.others {
			t.Errorf("%s: of a verification %v", name, got)
		}
	}
}

// The record has both the success in one store and the failure in another.
func TestASummaryOfAFailedRun(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		w.do = func(context.Context, string, Run) (string, error) {
			return "s3: 3 of 3 backups", fail.Usagef("store local: which?")
		}
		n := w.start("a", named("c", w.job(jobname.Verify, "0 * * * *")))
		w.until("09:01:00")
		n.stop()
		r := w.kept[0]
		expect.Equal(t, "passed", r.Passed, false)
		expect.Equal(t, "summary", r.Summary, "s3: 3 of 3 backups")
		expect.Equal(t, "error", r.Error, "store local: which?")
	})
}
