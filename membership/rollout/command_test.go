package rollout

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// A command is one process of etcdha member, as root on m1.
type command struct {
	*site
	operator *membershiptest.Operator
	ctx      context.Context
	kill     context.CancelFunc
	dies     int // after so many remote calls; 0: never
	calls    int
	running  sync.Mutex // the simulation takes one request of a host at a time

	work    *Work
	left    []advice.Hint
	earlier []membership.Finding

	planned, printed stepList
}

func (s *site) newCommand(dies int) *command {
	c := &command{site: s, operator: s.NewOperator(), dies: dies}
	c.ctx, c.kill = context.WithCancel(s.t.Context())
	return c
}

// call makes a remote call. The process may be killed after its effect, and then makes no further one.
func (c *command) call(do func() error) error {
	if err := c.ctx.Err(); err != nil {
		return err
	}
	err := do()
	if !c.HasQuorum() {
		c.t.Errorf("call %d has cost quorum: %s", c.calls+1, c.Cluster)
	}
	if c.calls++; c.calls == c.dies {
		c.operator.Crash()
		c.kill()
	}
	return errors.Join(err, c.ctx.Err())
}

// client is the connection of a command to etcd.
type client struct {
	*membershiptest.Operator
	command *command
}

func (c client) Change(ctx context.Context, endpoint string, step membership.Step) error {
	return c.command.call(func() error { return c.Operator.Change(ctx, endpoint, step) })
}

func (client) Conn(string) (*grpc.ClientConn, error) { return nil, errors.ErrUnsupported }
func (client) Close()                                {}

func (c *command) dial(_ context.Context, d remote.Destination) (remote.Host, error) {
	if c.work != nil {
		c.t.Errorf("a login to %s follows the plan, when the user's ssh agent may have ended", d)
	}

	h := c.host(d.Host)
	if d.Host == "" {
		h = c.host("m1")
	}
	if h == nil || h.isDown {
		return nil, errors.New("no route to host")
	}
	if c.knowsOnlyNames && d.Host == h.address {
		return nil, errors.New("host key verification failed")
	}
	return &login{fakeHost: h, command: c, user: d.User}, c.ctx.Err()
}

func (c *command) options() Options {
	isHere := func(_ context.Context, name string) bool {
		return name == "localhost" || name == "m1" || name == c.host("m1").ownAddress()
	}
	connection, keys := client{c.operator, c}, store{command: c}
	return Options{
		Session: &remote.Session{Holder: remote.Holder{Operator: "ann", Since: c.Now()}, IsHere: isHere, Dial: c.dial},
		IsRoot:  true, Store: keys, Connect: func() Client { return connection },
		Observe: func(ctx context.Context, endpoints []string) (*membership.Observation, error) {
			return membership.Observe(ctx, connection, membership.ObserveOptions{Endpoints: endpoints, Now: c.Now, Sleep: c.Sleep})
		},
		Apiservers: controlplane.NewApiservers(controlplane.Options{Registry: keys, Now: c.Now, Tell: func(advice.Hint) {}}),
		Wait:       time.Minute, Progress: &c.printed, Now: c.Now, Sleep: c.Sleep,
	}
}

// run runs a line, as package membercmd does. Each flag has its value after an equals sign.
func (c *command) run(line string) error {
	defer c.kill()
	var args []string
	flags := make(map[string][]string)
	for word := range strings.FieldsSeq(strings.TrimPrefix(line, "run: etcdha member ")) {
		if name, value, _ := strings.Cut(word, "="); strings.HasPrefix(name, "--") {
			flags[name] = append(flags[name], value)
		} else {
			args = append(args, word)
		}
	}

	o := c.options()
	o.Etcd, o.WholeNodes, o.Gone = etcdclient.Config{Endpoints: c.Endpoints()}, flags["--control-plane"] != nil, flags["--gone"]
	if args[0] == "restart" {
		return c.restart(o, args[1:], flags)
	}

	r, err := Begin(c.ctx, o, c.observe())
	if err != nil {
		return err
	}
	defer r.Close()

	var goal membership.Goal
	switch args[0] {
	case "add":
		goal, err = r.Add(c.ctx, args[1:], flags["--peer-urls"])
	case "remove":
		goal = r.Remove(c.ctx, args[1:])
	case "replace":
		goal, err = r.Replace(c.ctx, args[1], args[2], flags["--peer-urls"])
	}
	if err != nil {
		return err
	}
	return c.change(r, goal)
}

func (c *command) change(r *Rollout, goal membership.Goal) error {
	observer := &observer{printed: &c.printed}
	approve := func(plan []membership.Planned) (err error) {
		if c.work, err = r.Check(c.ctx, observer.seen, plan); err != nil {
			return err
		}
		if len(c.work.Unreachable) > 0 {
			return errors.New("cannot log in to " + c.work.Unreachable[0])
		}
		c.earlier = r.Unfinished()
		c.planned = listSteps(plan, c.work.Steps)
		return r.Prepare(c.ctx)
	}

	e := membership.Executor{
		Client: r.Connect(), Endpoints: c.Endpoints(), Who: "ann", Now: c.Now, Sleep: c.Sleep, Wait: r.Wait,
		Apiservers: r, Approve: approve, Reporter: observer,
		OnStep: func(ctx context.Context, event membership.Event) error {
			if event.Step == membership.EventStart {
				return r.Start(ctx, event)
			}
			return nil
		},
	}

	seen, err := e.Run(c.ctx, goal)
	if err != nil && !c.leavesFailure {
		c.left, err = r.TakeBack(c.ctx, e, err)
	}
	if observer.seen = seen; err == nil && c.work == nil && r.IsUnfinished() {
		err = approve(nil)
	}
	if err == nil && c.work != nil {
		c.left, err = r.Finish(c.ctx, seen)
	}
	return err
}

// An observer keeps the observation of the plan, and notes the steps.
type observer struct {
	seen    *membership.Observation
	printed *stepList
}

func (o *observer) Observed(seen *membership.Observation, _ []membership.Planned) { o.seen = seen }
func (o *observer) Doing(p membership.Planned)                                    { o.printed.Doing(describeStep(p)) }
func (*observer) Waiting(membership.Step, advice.Hint)                            {}
func (*observer) Done(membership.Planned, *membership.Observation)                {}

func (c *command) restart(o Options, members []string, flags map[string][]string) (err error) {
	request := Request{Members: members, Renews: flags["--renew-certificates"] != nil}
	if request.Settings, err = ParseSettings(flags["--set"]); err != nil {
		return err
	}
	if flags["--etcd"] != nil {
		request.Binary, err = os.Open(os.DevNull)
		expect.NoError(c.t, err)
		defer request.Binary.Close()
	}
	o.Etcd.CACert = "/nonexistent/ca.crt" // so that the request for the cluster's version is not sent
	r := NewRestarts(o, request)
	defer r.Close()
	if c.work, err = r.Check(c.ctx); err != nil {
		return err
	}

	const backup = "take a backup"
	c.planned = r.Steps(backup)
	c.printed = nil // an upgrade is rehearsed before its plan is shown

	done, err := r.Run(c.ctx, func(context.Context, etcdclient.Config) error {
		c.printed.Doing(backup)
		return nil
	})
	c.left = done.Left
	return err
}

// do runs a line to its end, after the locks of earlier commands have expired.
func (s *site) do(line string) (*command, error) {
	expect.NoError(s.t, s.Sleep(s.t.Context(), membership.LockWait))
	c := s.newCommand(0)
	err := c.run(line)
	s.marks = slices.DeleteFunc(s.marks, func(mark apiserver.Withdrawal) bool { return !s.isMember(mark.ID) }) // ids are not used again
	return c, err
}

func (s *site) must(line string) *command {
	s.t.Helper()
	c, err := s.do(line)
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", line, err, s.state())
	}
	return c
}
