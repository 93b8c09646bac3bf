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

// ErrExits means that a program exits again after every start.
var ErrExits = errors.New("ends after each start")

// DefaultWait is the default for Control.Wait. It gives kubelet time to start on an overloaded host and to pull an image.
const DefaultWait = 3 * time.Minute

const (
	pollInterval = 250 * time.Millisecond

	// settleTime is how long a process must run to count as started. With wrong flags or damaged data, most processes
	// exit sooner.
	settleTime = 2 * time.Second

	// exitDelay is how long a busy container runtime may still report an exited process as running.
	exitDelay = 15 * time.Second

	// maxExits is how many times a program must exit before its start counts as failed. kubelet restarts a container
	// immediately after the first exit, and begins its back-off after the second.
	maxExits = 2
)

// Control stops and starts the programs of this host. A lock serializes the calls on one host. Every call is safe to
// repeat, even after the process was killed.
//
// Control does not rely on kubelet to react when a manifest is moved or changed, for two reasons. First, a kubelet that
// has not reached an apiserver since it started never stops a pod, and so cannot replace a changed pod. Second, kubelet
// may be in the middle of starting the pod, or may be backing off for five minutes. Control therefore stops containers
// itself, and restarts kubelet so that kubelet knows only the current manifests. Restarting kubelet does not stop any
// container.
type Control struct {
	Wait    time.Duration // time limit for each wait
	Kills   bool          // kill programs without a grace period
	Did     func(what string)
	Waiting func(why string)
	Now     func() time.Time
}

// Stop stops the programs in the given order, and keeps them from starting again, even after a reboot. Afterwards, no
// process has etcd's db open. If a process remains, the error is a [fail.ErrUnsafe].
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
		err := c.await(ctx, p, func() (string, error) { return c.tryStop(ctx, p), nil })
		if errors.Is(err, errTimeout) {
			return fail.WithHint(fail.As(fail.ErrUnsafe, err),
				"if the container runtime is stopped, start the runtime. Otherwise stop %s by hand. Then repeat the command", p.Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// disable keeps programs from starting again, and kills them if c.Kills is set. It reports whether kubelet must reread
// its manifests.
func (c *Control) disable(ctx context.Context, programs []*Program) (reread bool, _ error) {
	for _, p := range managed(programs) {
		again, err := p.manager.disable(ctx, c)
		if err != nil {
			return false, fmt.Errorf("stop %s: %w", p.Name, err)
		}
		reread = reread || again
	}

	// Kill the containers now, before the caller restarts kubelet. Each container that exits while kubelet is starting
	// delays kubelet by seconds.
	if c.Kills {
		var all fail.Group
		for _, p := range managed(programs) {
			// Ignore errors here. [Control.Stop] tries again later, and returns an error if that attempt fails.
			all.Go(func() { _ = c.end(ctx, p) })
		}
		all.Wait()
	}
	return reread, nil
}

// tryStop stops a program's processes. It returns why the program is not stopped yet, or "" if it is.
func (c *Control) tryStop(ctx context.Context, p *Program) string {
	var s state
	var unknown error
	if p.manager != nil {
		s, unknown = p.manager.state(ctx)
	}

	if s.active {
		if err := c.end(ctx, p); err != nil {
			return err.Error()
		}
		s, unknown = p.manager.state(ctx)
		if s.active {
			return p.Name + " still runs"
		}
	}

	if p.evidence == nil || !p.isConclusive && unknown == nil {
		return ""
	}

	evidence := p.evidence()
	if evidence != "" && unknown != nil {
		return fmt.Sprintf("%s, and its container could not be identified: %v", evidence, unknown)
	}
	return evidence
}

// Start enables and starts programs from their manifests or units, and waits until they run. A program that already
// runs from its current manifest is not restarted. If a program keeps exiting, the error is an [ErrExits].
//
// Start does not wait until the programs serve requests, because etcd needs the other members for that.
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
		// Ignore the error. If the container runtime is unreachable, awaitStart reports that below.
		s, _ := p.manager.state(ctx)
		if !s.exists && p.optional {
			continue
		}
		if !s.exists {
			return fail.WithHint(fail.Usagef("this host has no static pod manifest or systemd unit for %s", p.Name),
				"run the command as root on a host that runs %s", p.Name)
		}

		// Create missing directories only if etcd already has data. If etcd has no data, a missing directory may be the
		// only thing that stops etcd from starting and bootstrapping an empty cluster.
		if p.setup != nil && hasWAL(p.setup) {
			if err := c.makeDirectories(ctx, p); err != nil {
				return err
			}
		}

		again, err := p.manager.enable(ctx, c)
		if err != nil {
			return fmt.Errorf("start %s: %w", p.Name, err)
		}
		reread = reread || again
		before[p] = s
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

// startProbe returns a function to poll while a program starts. The function returns why the program has not started yet, or "".
func (c *Control) startProbe(ctx context.Context, p *Program, before state) func() (string, error) {
	last, _ := p.manager.state(ctx)
	last.run = before.run
	exits := 0
	var seen time.Time // when the current process was first seen

	return func() (string, error) {
		s, unknown := p.manager.state(ctx)
		if unknown != nil {
			if p.evidence == nil || p.evidence() != "" {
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

// Restart stops the programs in the given order, and starts them in reverse order. Their manifests stay in place, so
// the programs come back even if etcdha is killed.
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
		if !s.active || !s.exists { // c.start reports a missing manifest or unit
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

var errTimeout = errors.New("the time is over")

// await calls reasonToWait repeatedly until it returns "". If the wait fails, the error includes the last lines of the
// program's log.
func (c *Control) await(ctx context.Context, p *Program, reasonToWait func() (string, error)) error {
	for began := c.Now(); ; {
		reason, err := reasonToWait()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			return withLog(ctx, err, p)
		case reason == "":
			return nil
		case c.Now().Sub(began) >= c.Wait:
			return withLog(ctx, fail.As(errTimeout, fmt.Errorf("after %s, %s", c.Wait, reason)), p)
		}

		c.Waiting(reason)
		if err := timer.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// errorLines is the number of log lines included in an error.
const errorLines = 5

// withLog adds the last lines of a program's log to err.
func withLog(ctx context.Context, err error, p *Program) error {
	if p.manager == nil {
		return err
	}

	// If the program keeps exiting, ask for the log of the run that exited. The program may just have been restarted, and
	// the startup messages of the new run would hide why it exited.
	lines := p.manager.log(ctx, errorLines, errors.Is(err, ErrExits))
	if len(lines) == 0 {
		return err
	}
	return fmt.Errorf("%w; the log ends with:\n  %s", err, strings.Join(lines, "\n  "))
}
