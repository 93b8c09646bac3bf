package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
)

// ErrExits means that a program was started, and ends again and again.
var ErrExits = errors.New("ends after each start")

// DefaultWait is longer than kubelet takes to start on an overloaded host, and to pull an image.
const DefaultWait = 3 * time.Minute

const (
	pollInterval = 250 * time.Millisecond
	// settleTime is how long a process has to run to count as started. With wrong flags or damaged data, most end sooner.
	settleTime = 2 * time.Second
	// exitDelay is how long a busy container runtime may report a process that has ended.
	exitDelay = 15 * time.Second
	// maxExits allows for one failure, after which kubelet starts a container again at once. After the second one, its back-off begins.
	maxExits = 2
)

// Control stops and starts the programs of this host. Calls on one host take turns. Each may be repeated, also after it was killed.
//
// It does not rely on kubelet to act on a manifest. A kubelet that has not reached an apiserver since it started ends no pod, and so does not start
// a changed one. A running kubelet may have a start under way, or a back-off of five minutes. Control therefore ends containers itself, and restarts
// kubelet, which then knows only the manifests that are in place. The restart ends no container.
type Control struct {
	Wait    time.Duration // limit of each wait
	Kills   bool          // programs get no time to shut down
	Did     func(what string)
	Waiting func(why string)
	Now     func() time.Time
}

// Stop ends programs in this order. Afterwards nothing starts them again, not even after a reboot, and no process has the db of etcd open.
// If a process remains, the error is a [fail.ErrUnsafe].
func (c *Control) Stop(ctx context.Context, programs ...*Program) error {
	unlock, err := c.begin(ctx, programs, false)
	if err != nil {
		return err
	}
	defer unlock()
	hasEndedKubelet := c.Kills && endKubelet(ctx, programs)
	reread, err := c.disable(ctx, programs)
	switch {
	case hasEndedKubelet:
		err = errors.Join(err, c.kubelet(context.WithoutCancel(ctx), "restart"))
	case reread:
		err = c.kubelet(ctx, "try-restart")
	}
	if err != nil {
		return err
	}
	for _, p := range programs {
		err := c.await(ctx, p, func() (string, error) { return c.ending(ctx, p), nil })
		if errors.Is(err, errLimit) {
			return fail.WithHint(fail.As(fail.ErrUnsafe, err),
				"if the container runtime is stopped, start the runtime. Otherwise stop %s by hand. Then repeat the command", p.Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// disable keeps programs from starting again, and kills them if c says so. It reports whether kubelet has to read its manifests anew.
func (c *Control) disable(ctx context.Context, programs []*Program) (reread bool, _ error) {
	for _, p := range managed(programs) {
		again, err := p.manager.disable(ctx, c)
		if err != nil {
			return false, fmt.Errorf("stop %s: %w", p.Name, err)
		}
		reread = reread || again
	}
	if c.Kills { // a new kubelet loses seconds for each container that ends while it starts
		var all fail.Group
		for _, p := range managed(programs) {
			all.Go(func() { _ = c.end(ctx, p) }) // Stop tries again, and reports a failure
		}
		all.Wait()
	}
	return reread, nil
}

// ending ends what runs of a program, and returns why it does not count as stopped yet, or "".
func (c *Control) ending(ctx context.Context, p *Program) string {
	var s state
	var unknown error
	if p.manager != nil {
		s, unknown = p.manager.state(ctx)
	}
	if s.active {
		if err := c.end(ctx, p); err != nil {
			return err.Error()
		}
		if s, unknown = p.manager.state(ctx); s.active {
			return p.Name + " still runs"
		}
	}
	if p.sign == nil || !p.exact && unknown == nil {
		return ""
	}
	sign := p.sign()
	if sign != "" && unknown != nil {
		return fmt.Sprintf("%s, and its container could not be identified: %v", sign, unknown)
	}
	return sign
}

// Start enables and starts programs from their manifests or units, and waits until they run. A program that already runs from its current
// manifest is not restarted. It does not wait until they serve: etcd needs the other members for that. If a program keeps ending, the error is an [ErrExits].
func (c *Control) Start(ctx context.Context, programs ...*Program) error {
	unlock, err := c.begin(ctx, programs, true)
	if err != nil {
		return err
	}
	defer unlock()
	return c.start(ctx, programs)
}

func (c *Control) start(ctx context.Context, programs []*Program) error {
	reread := false
	before := make(map[*Program]state)
	for _, p := range managed(programs) {
		s, _ := p.manager.state(ctx) // the wait reports a runtime that does not answer
		if !s.exists && p.optional {
			continue
		}
		if !s.exists {
			return fail.WithHint(fail.Usagef("this host has no static pod manifest or systemd unit for %s", p.Name),
				"run the command as root on a host that runs %s", p.Name)
		}

		if p.setup != nil && hasWAL(p.setup) { // otherwise, a missing directory may be all that prevents a new, empty cluster
			if err := c.makeDirectories(ctx, p); err != nil {
				return err
			}
		}

		again, err := p.manager.enable(ctx, c)
		if err != nil {
			return fmt.Errorf("start %s: %w", p.Name, err)
		}
		reread, before[p] = reread || again, s
	}
	if reread && !c.kubeletStarts(ctx, before) {
		if err := c.restartKubelet(ctx, programs); err != nil {
			return err
		}
	}
	for _, p := range programs {
		s, enabled := before[p]
		if !enabled {
			continue
		}
		if err := c.awaitStart(ctx, p, s); err != nil {
			return err
		}
	}
	return nil
}

// starting returns a function that returns why a program does not count as started yet, or "".
func (c *Control) starting(ctx context.Context, p *Program, before state) func() (string, error) {
	last, _ := p.manager.state(ctx)
	last.run = before.run
	exits := 0
	var seen time.Time // when its process was first seen
	return func() (string, error) {
		s, unknown := p.manager.state(ctx)
		if unknown != nil {
			if p.sign == nil || p.sign() != "" {
				return "", nil
			}
			return fmt.Sprintf("%s is not running: %v", p.Name, unknown), nil
		}
		if s.run != last.run {
			seen = c.Now()
		}
		if s.exit != last.exit && s.exit != before.run {
			exits++
		}
		last = s
		age := c.Now().Sub(cmp.Or(s.since, seen)).Abs() // the clock may have been set back
		switch {
		case exits >= maxExits, s.gaveUp:
			return "", fmt.Errorf("%s %w", p.Name, ErrExits)
		case s.run == "", s.stale, age < p.timeToSettle(s) && !p.isServing(ctx):
			return p.Name + " is not running yet", nil
		}
		return "", nil
	}
}

// Restart ends programs in this order, and starts them in the opposite one. Their manifests stay in place, so that they also come back if the call
// is killed.
func (c *Control) Restart(ctx context.Context, programs ...*Program) error {
	unlock, err := c.begin(ctx, programs, true)
	if err != nil {
		return err
	}
	defer unlock()
	if err := c.tryKubelet(ctx, programs); err != nil {
		return err
	}
	for _, p := range managed(programs) {
		s, err := p.manager.state(ctx)
		if err != nil && s.exists {
			return fmt.Errorf("restart %s: %w", p.Name, err)
		}
		if !s.active || !s.exists { // Start reports what is missing
			continue
		}
		if err := c.end(ctx, p); err != nil {
			return fmt.Errorf("restart %s: %w", p.Name, err)
		}
	}
	programs = slices.Clone(programs)
	slices.Reverse(programs)
	return c.start(ctx, programs)
}

func (c *Control) end(ctx context.Context, p *Program) error {
	if c.Kills {
		return p.manager.end(ctx, c, 0)
	}
	c.Waiting(fmt.Sprintf("%s is shutting down, and will be killed if it is still running after %s", p.Name, p.grace))
	return p.manager.end(ctx, c, p.grace)
}

func managed(programs []*Program) []*Program {
	return slices.DeleteFunc(slices.Clone(programs), func(p *Program) bool { return p.manager == nil })
}

var errLimit = errors.New("the time is over")

// await calls why until it returns "". An error ends with the last lines of the program's log.
func (c *Control) await(ctx context.Context, p *Program, why func() (string, error)) error {
	for began := c.Now(); ; {
		reason, err := why()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			return withLog(ctx, err, p)
		case reason == "":
			return nil
		case c.Now().Sub(began) >= c.Wait:
			return withLog(ctx, fail.As(errLimit, fmt.Errorf("after %s, %s", c.Wait, reason)), p)
		}
		c.Waiting(reason)
		if err := timer.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// errorLines is how many lines of a log an error has.
const errorLines = 5

func withLog(ctx context.Context, err error, p *Program) error {
	lines := p.Log(ctx, errorLines)
	if len(lines) == 0 {
		return err
	}
	return fmt.Errorf("%w; the log ends with:\n  %s", err, strings.Join(lines, "\n  "))
}
