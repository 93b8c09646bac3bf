package fail

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
)

// Recover, when deferred, turns a panic into the error of the surrounding function and logs the stack. It also logs the
// stack of a panic that [Catch] caught earlier.
func Recover(log *slog.Logger, err *error) {
	if v := recover(); v != nil {
		*err = panicToError(v)
	}
	if p, ok := errors.AsType[*panicError](*err); ok && !p.logged.Swap(true) {
		log.Error("a panic was caught", "panic", p.value, "stack", string(p.stack))
	}
}

// Catch is like [Recover], for functions without a logger. The error stores the stack, so that a later Recover can log it.
func Catch(err *error) {
	if v := recover(); v != nil {
		*err = panicToError(v)
	}
}

// Group is a [sync.WaitGroup] for functions that may panic. A panic in another goroutine normally ends the process,
// because the caller cannot recover from it. Group catches the panic and raises it again in Wait, in the caller's
// goroutine.
type Group struct {
	wait  sync.WaitGroup
	once  sync.Once
	first error
}

// Go calls f in another goroutine.
func (g *Group) Go(f func()) {
	g.wait.Go(func() {
		var err error
		defer func() {
			if err != nil {
				g.once.Do(func() { g.first = err })
			}
		}()
		defer Catch(&err)
		f()
	})
}

// Wait waits until all functions have returned. It panics if any function panicked.
func (g *Group) Wait() {
	g.wait.Wait()
	if g.first != nil {
		panic(forwardedPanic{g.first})
	}
}

// Together calls do for 0 to n-1 at the same time, in a [Group]. It returns the first error in that order.
func Together(n int, do func(i int) error) error {
	errs := make([]error, n)
	var all Group
	for i := range n {
		all.Go(func() { errs[i] = do(i) })
	}
	all.Wait()
	return cmp.Or(errs...)
}

// panicError is a panic that was caught.
type panicError struct {
	value  any
	stack  []byte
	logged atomic.Bool
}

func (p *panicError) Error() string { return fmt.Sprintf("panic: %v", p.value) }

// panicToError converts a recovered value to an error. It records the stack, so it must be called from the deferred function
// that recovered.
func panicToError(v any) error {
	if c, ok := v.(forwardedPanic); ok {
		return c.err
	}
	return WithHint(&panicError{value: v, stack: debug.Stack()}, "this is a bug in etcdha; see the log for the stack trace")
}

// forwardedPanic is the panic value with which [Group.Wait] passes on a panic from another goroutine.
type forwardedPanic struct{ err error }

// String returns the original panic value and stack. The runtime prints this text if the panic is not recovered.
func (c forwardedPanic) String() string {
	p, _ := errors.AsType[*panicError](c.err)
	return fmt.Sprintf("%v\n\n%s", p.value, p.stack)
}
