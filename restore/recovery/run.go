package recovery

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

// ErrLost means that a host does not answer any more.
var ErrLost = errors.New("the host is lost")

// Hands look at the hosts and type there.
type Hands interface {
	// Look looks at all hosts at the same time. Those that do not answer are silent.
	Look(context.Context) (*View, error)
	// Type types the lines of a step on a host, and returns what they print. The error has what they print to stderr, or is an [ErrLost].
	Type(ctx context.Context, step *Step, on *Host) (string, error)
}

// Recovery brings a control plane back.
type Recovery struct {
	Hands Hands
	Now   func() time.Time
	Sleep func(context.Context, time.Duration) error
	// Waiting is called about every second while a step waits. notStarted is why what it waits for has not started, or nil.
	Waiting func(step *Step, notStarted error)
	// Did is called after each step with the time that it took, what its lines have printed, and its error.
	Did func(step *Step, took time.Duration, printed string, err error)
}

const (
	pause = time.Second

	// patience is how long an etcd or a kube-apiserver may take after its start. Both read all data, on hosts that may be overloaded.
	patience = 7 * time.Minute
)

// Run takes one step after the other until none is left. It returns an error if a step fails, or if nothing changes for too long. Without a host that is
// lost meanwhile, it goes on as far as that is safe.
func (r *Recovery) Run(ctx context.Context) error {
	var notAgain []uint64
	for before := ""; ; {
		v, err := r.Hands.Look(ctx)
		if err != nil {
			return err
		}
		v.NotAgain = notAgain
		step, err := v.Next()
		if step == nil || err != nil {
			return err
		}
		began, printed := r.Now(), ""
		if step.Label() == before {
			return fail.WithHint(fmt.Errorf("%s was done, and nothing has changed", before), "see what these hosts show: etcdha member status, etcdha apiserver show")
		}
		if before = step.Label(); step.Kind == Wait { // what it waits for can come and go
			before = ""
		}
		if step.Kind != Wait {
			printed, err = r.take(ctx, step)
		} else {
			err = r.wait(ctx, step, v)
		}
		r.Did(step, r.Now().Sub(began), printed, err)
		switch {
		case errors.Is(err, ErrLost):
			continue
		case err != nil && ctx.Err() == nil && step.Kind == StartEtcd: // the others may be a quorum
			continue
		case errors.Is(err, errPatience) && step.AwaitsQuorum():
			notAgain = append(notAgain, v.source().at.Cluster)
			continue
		}
		if err != nil || step.Kind == Finish {
			return err
		}
	}
}

// take types the lines of a step on all of its hosts at the same time.
func (r *Recovery) take(ctx context.Context, step *Step) (string, error) {
	printed, errs := make([]string, len(step.On)), make([]error, len(step.On))
	var typing fail.Group
	for i, h := range step.On {
		typing.Go(func() {
			if printed[i], errs[i] = r.Hands.Type(ctx, step, h); errs[i] != nil {
				errs[i] = fmt.Errorf("%s on %s: %w", step.Kind, h.Name, errs[i])
			}
		})
	}
	typing.Wait()
	return strings.Join(printed, ""), errors.Join(errs...)
}

var errPatience = errors.New("nothing has changed for too long")

// wait looks again until another step is due. It first starts what it waits for, since kubelet may be stopped, or in a back-off.
func (r *Recovery) wait(ctx context.Context, step *Step, v *View) error {
	program := "etcd"
	if step.For == forAPIServer {
		program = "apiserver"
	}
	run := func(line string) (string, error) {
		return r.take(ctx, &Step{Kind: step.Kind, On: step.On, Lines: func(*Host) string { return line }})
	}
	r.Waiting(step, nil)
	var notStarted error
	if step.For != forEtcd { // that one runs
		_, notStarted = run("etcdha host start --wait=20s " + program) // it may still start, and other hosts may be a quorum
	}
	for began := r.Now(); r.Now().Sub(began) < patience; {
		r.Waiting(step, notStarted)
		if err := r.Sleep(ctx, pause); err != nil {
			return err
		}
		now, err := r.Hands.Look(ctx)
		if err != nil {
			return err
		}
		now.NotAgain = v.NotAgain
		next, err := now.Next()
		if next == nil || err != nil || next.Kind != Wait || next.For != step.For {
			return nil // which Run finds, too
		}
	}
	log, _ := run(`etcdha host log --lines=3 ` + program + ` | sed "s/^/  $(hostname): /"`)
	return fail.WithHint(fmt.Errorf("%s: %w; the logs end with:\n%s", step.Label(), errPatience, strings.TrimRight(log, "\n")),
		"for more of a log, type on its host: etcdha host log %s", program)
}

// AwaitsQuorum reports whether the step waits for members that have their data. If they get no quorum, their data are salvaged.
func (s *Step) AwaitsQuorum() bool { return s.For == forQuorum }

// Label returns the hosts of a step, and what is done there.
func (s *Step) Label() string {
	var names []string
	for _, h := range s.On {
		names = append(names, h.Name)
	}
	what := string(s.Kind)
	if s.Kind == Wait {
		what = "wait for " + s.For
	}
	return strings.Join(names, ", ") + ": " + what
}
