package silence_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/internal/silence"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

const (
	limit      = 5 * time.Second
	lifetime   = time.Minute
	secondLook = 50 * time.Millisecond
)

func never(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// await returns how long an attempt has taken on the fake clock of synctest.
func await(t *testing.T, m *silence.Memory, address string, limit time.Duration, connect func(context.Context) error) time.Duration {
	began := time.Now()
	_ = m.Await(t.Context(), address, limit, connect)
	return time.Since(began)
}

func TestStepsShareOneTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := silence.NewMemory(time.Now, lifetime)
		expect.Equal(t, "a brief attempt", await(t, m, "a", time.Second, never), time.Second)

		time.Sleep(10 * time.Second) // other work does not count as waiting
		expect.Equal(t, "the rest of the timeout", await(t, m, "a", limit, never), limit-time.Second)
		expect.Equal(t, "a later attempt", await(t, m, "a", limit, never), secondLook)
		expect.Equal(t, "another host", await(t, m, "b", limit, never), limit)

		time.Sleep(lifetime)
		expect.Equal(t, "much later", await(t, m, "a", limit, never), limit)
	})
}

func TestOverlappingAttemptsCountOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := silence.NewMemory(time.Now, lifetime)
		var first sync.WaitGroup
		first.Go(func() { await(t, m, "a", limit, never) })

		time.Sleep(2 * time.Second)
		expect.Equal(t, "the second attempt", await(t, m, "a", limit, never), limit-2*time.Second)
		first.Wait()
		expect.Equal(t, "the whole wait", m.Waited("a"), limit)
	})
}

// On a local network, the kernel gives up on a host after three seconds.
func TestSlowFailureCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := silence.NewMemory(time.Now, lifetime)
		await(t, m, "a", limit, func(context.Context) error {
			time.Sleep(3 * time.Second)
			return errors.New("no route to host")
		})
		expect.Equal(t, "the next attempt", await(t, m, "a", limit, never), 2*time.Second)
	})
}

func TestHostThatIsBackIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := silence.NewMemory(time.Now, lifetime)
		investigations := 0
		investigate := func() error {
			investigations++
			return errors.New("the host is off")
		}

		await(t, m, "a", limit, never)
		_ = m.Reason(t.Context(), "a", investigate)
		_ = m.Reason(t.Context(), "a", investigate)
		expect.Equal(t, "investigations of one silence", investigations, 1)

		await(t, m, "a", limit, func(context.Context) error { return nil })
		expect.Equal(t, "the attempt after a connection", await(t, m, "a", limit, never), limit)
		_ = m.Reason(t.Context(), "a", investigate)
		expect.Equal(t, "investigations of two silences", investigations, 2)
	})
}
