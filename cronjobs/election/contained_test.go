package election_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// buggy is a free registry whose methods panic during its first minute.
type buggy struct{ begun time.Time }

func (b *buggy) bug() {
	if time.Since(b.begun) < time.Minute {
		panic("no header")
	}
}

func (b *buggy) Lead(context.Context) (election.Lock, error) { b.bug(); return owned{}, nil }

func (b *buggy) Attend(context.Context) (election.Lock, error) { b.bug(); return owned{}, nil }

func (b *buggy) Attending(context.Context) (election.Attendance, error) {
	b.bug()
	return election.Attendance{}, nil
}

func (b *buggy) Freed(context.Context) error { b.bug(); return nil }

// owned is a lock that is never lost.
type owned struct{}

func (owned) Held(time.Duration) error { return nil }

func (owned) Release(context.Context) error { return nil }

// An instance whose registry panics cannot take part until the registry works again. A term that panics ends.
func TestPanicsDoNotEndTheElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		e := election.New(election.Options{Cluster: "c", Self: "a", Registry: &buggy{time.Now()}, Idle: func() bool { return true },
			Now: time.Now, Log: slog.New(slog.NewTextHandler(&log, nil))})
		ctx, end := context.WithCancel(t.Context())
		var terms atomic.Int32
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			e.Run(ctx, func(ctx context.Context, _ election.Term) {
				if terms.Add(1) == 1 {
					panic("a bug of the term")
				}
				<-ctx.Done()
			})
		}()
		time.Sleep(30 * time.Second)
		synctest.Wait()
		_, trouble := e.Trouble()
		expect.Equal(t, "trouble", fmt.Sprint(trouble), "panic: no header")
		expect.Equal(t, "terms during the pause", terms.Load(), 0)
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		_, trouble = e.Trouble()
		expect.ErrorIs(t, trouble, nil)
		expect.Equal(t, "active instance", e.Active(), "a")
		expect.Equal(t, "terms after the pause", terms.Load(), 2)
		end()
		<-ended
		for _, want := range []string{"election_test.(*buggy).bug(", "a bug of the term"} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("the log does not contain %s:\n%s", want, log.String())
			}
		}
	})
}
