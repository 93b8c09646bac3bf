package jobs

import (
	"context"
	"errors"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/status/jobname"
)

// Each run reads the newest backup and two others. Old backups have their turn although more are added than read.
func TestBudgetedVerificationReachesOldBackups(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "local")
	w.config.Budget.Verify = 2
	ids := w.save(3)
	var mu sync.Mutex
	var read []int // positions in ids
	w.through("local", &faulty{open: func(_ context.Context, key string) error {
		mu.Lock()
		defer mu.Unlock()
		if path.Base(key) == "db.zst" {
			read = append(read, slices.Index(ids, path.Base(path.Dir(key))))
		}
		return nil
	}})
	run := func(job jobname.Name, slot time.Time, want ...int) error {
		t.Helper()
		read = nil
		summary, err := w.do(job, slot)
		if slices.Sort(read); !slices.Equal(read, want) {
			t.Errorf("%s has read the backups %v, want %v: %s", job, read, want, summary)
		}
		return err
	}
	ids = append(ids, w.save(2)...)
	w.must(run(jobname.VerifySample, w.slot(), 0, 1, 4))
	ids = append(ids, w.save(3)...)
	slot := w.slot()
	w.must(run(jobname.Verify, slot, 2, 3, 7))
	w.must(run(jobname.Verify, slot)) // another attempt has no budget left

	w.flip(w.file("local", ids[0], "db.zst"))
	w.config.Budget.Verify, slot = 3, w.slot()
	for _, want := range [][]int{{0, 1, 4, 7}, {0}} {
		if err := run(jobname.VerifySample, slot, want...); !errors.Is(err, fail.ErrVerification) || !strings.Contains(err.Error(), ids[0]) {
			t.Errorf("with a damaged backup: %v", err)
		}
	}

	// Known damage and missing data do not wait for their turn.
	w.config.Budget.Verify = 1
	w.must(os.Remove(w.file("local", ids[1], "db.zst")))
	err := run(jobname.VerifySample, w.slot(), 0, 1, 5, 7)
	if !errors.Is(err, fail.ErrVerification) || !strings.Contains(err.Error(), ids[1]) {
		t.Errorf("with missing data: %v", err)
	}
}

// A lock or a missing prune keeps more changes than keep.moments promises.
func TestBudgetedVerificationReplaysOnlyRetainedChanges(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "local")
	w.config.Capture, w.config.Keep.Moments, w.config.Budget.Verify = []string{"local"}, 90*time.Minute, 1

	for range 5 {
		w.advance(time.Hour)
		w.save(1)
		c := w.capture(w.worker())
		c.write("local")
		c.stop()
	}

	if summary := w.mustDo(jobname.Verify, w.slot()); !strings.Contains(summary, " 3 revisions replayed") {
		t.Errorf("with a budget: %s", summary)
	}

	w.config.Budget.Verify = 0
	if summary := w.mustDo(jobname.Verify, w.slot()); !strings.Contains(summary, " 5 revisions replayed") {
		t.Errorf("without a budget: %s", summary)
	}
}
