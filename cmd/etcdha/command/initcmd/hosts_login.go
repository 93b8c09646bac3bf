package initcmd

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership/provision"
)

// lookTimeout limits the inspection of another host, which runs a few programs there.
const lookTimeout = time.Minute

// An otherHost is a host named in --hosts, with the result of the login.
type otherHost struct {
	name     string
	machine  *remote.Machine
	loginErr error
	report   provision.Report // zero if the host could not be inspected
}

// Run implements [provision.Runner].
func (h otherHost) Run(ctx context.Context, r remote.Request) (string, error) {
	r.Limit = lookTimeout
	return h.machine.Run(ctx, r, nil)
}

// logIn logs in to the hosts of --hosts, except this host, and checks their host names. It changes nothing. A failed login is not an
// error yet, because the other hosts can be set up.
func (s *setup) logIn(ctx context.Context) error {
	for _, name := range s.namedHosts() {
		d := s.session.Parse(name)
		if d.Port == "" && s.session.IsHere(ctx, d.Host) {
			continue
		}

		h := otherHost{name: name}
		stop := s.Waiting(func() string { return "log in to " + name })
		h.machine, h.loginErr = s.session.Reach(ctx, remote.Target{Typed: d})
		if h.loginErr == nil {
			h.report, _ = provision.Look.On(ctx, h, "") // the setup of the host reports what is wrong there
		}
		stop()

		if h.loginErr != nil && s.DryRun { // a real run reports it when it sets up the host
			s.warnOfLogin(h)
		}
		if err := s.checkHostName(ctx, h); err != nil {
			return err
		}
		s.others = append(s.others, h)
	}
	return ctx.Err()
}

func (s *setup) warnOfLogin(h otherHost) {
	console.PrintWarning(s.out, "hosts", advice.Hintf("%s would not be set up: %v", h.name, h.loginErr))
	console.PrintIndented(s.out, "        ", fail.Hint(h.loginErr))
}

// checkHostName refuses a host that has the host name of this host, or of an earlier one in --hosts. If the host already has the
// service, it only warns, so that the service still gets a changed configuration.
func (s *setup) checkHostName(ctx context.Context, h otherHost) error {
	if h.report.Name == "" {
		return nil
	}

	own, _ := os.Hostname() // an unknown name matches no other
	names := []string{own}
	for _, other := range s.others {
		names = append(names, other.report.Name)
	}

	err := provision.CheckHostName(h.name, h.report.Name, names)
	switch {
	case err == nil, s.isKnown(ctx, h.machine):
		return nil
	case h.report.HasService:
		s.warn("hosts", "%v: %s", err, fail.Hint(err))
		return nil
	}
	return err
}

// isKnown reports whether a login has led to a host that --hosts has named before, or back to this host, as its address behind NAT does.
func (s *setup) isKnown(ctx context.Context, m *remote.Machine) bool {
	if slices.ContainsFunc(s.others, func(other otherHost) bool { return other.machine == m }) {
		return true
	}

	here, err := s.session.Reach(ctx, remote.Target{Typed: remote.Destination{Host: "localhost"}})
	return err == nil && here == m
}
