package remote

import (
	"cmp"
	"context"
	"errors"
	"os/signal"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/fail"
)

// A Host runs requests on one machine, one at a time. It is a [*Conn], or a fake in tests.
type Host interface {
	Run(ctx context.Context, r Request, progress func(line string)) (string, error)
	Lock(ctx context.Context, self Holder) (other Holder, isLocked bool, err error)
	Close()
	Files
}

// A Session has the logins of one command, and the locks of their hosts. It may be used concurrently. Close it after use.
type Session struct {
	Program Program
	Holder  Holder // zero: the session takes no locks
	// IsHere reports whether a name or an address is that of this host, which needs no ssh.
	IsHere func(ctx context.Context, name string) bool
	Dial   func(context.Context, Destination) (Host, error) // nil: ssh

	mu       sync.Mutex
	like     Destination // the first user and the first port that the user has typed
	machines []*Machine  // by [Holder.Login]; nil if it has ended
}

// A Machine is a host that a session has reached.
type Machine struct {
	Host
	Destination Destination // that has led there first
	IsHere      bool        // it was reached without ssh

	users int // the calls of Reach that have got it; guarded by the session
}

// A Target is a host, as far as it is known.
type Target struct {
	Typed         Destination // by the user; may be zero
	Address, Name string      // in the cluster; each may be ""
	// Check refuses a machine that is not the wanted one, so that the next way is tried. It may be nil.
	Check func(m *Machine, way Destination) error
}

// Parse parses a destination that the user has typed. Its user and its port are also tried for other hosts.
func (s *Session) Parse(typed string) Destination {
	d := ParseDestination(typed)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.like.User, s.like.Port = cmp.Or(s.like.User, d.User), cmp.Or(s.like.Port, d.Port)
	return d
}

// Ways returns the destinations that [Session.Reach] tries.
func (s *Session) Ways(t Target) (ways []Destination) {
	s.mu.Lock()
	defer s.mu.Unlock()
	add := func(d Destination) {
		if d.Host != "" && !slices.Contains(ways, d) {
			ways = append(ways, d)
		}
	}
	add(t.Typed)
	add(Destination{User: cmp.Or(t.Typed.User, s.like.User), Host: t.Typed.Host, Port: t.Typed.Port})
	for _, name := range []string{t.Address, t.Name} {
		if d := (Destination{Host: name}); d.IsPlain() {
			d.User = cmp.Or(t.Typed.User, s.like.User)
			add(d)
			d.Port = cmp.Or(t.Typed.Port, s.like.Port)
			add(d)
		}
	}
	return ways
}

// Reach logs in to a host, and locks it. It tries what the user has typed, then the address, then the name, which ssh may know
// better. Two names of one machine give the same result. The error is that of the first way, or has a [*LockedError].
func (s *Session) Reach(ctx context.Context, t Target) (_ *Machine, first error) {
	for _, way := range s.Ways(t) {
		m, err := s.login(ctx, way)
		if err == nil && t.Check != nil {
			if err = t.Check(m, way); err != nil {
				s.release(m)
			}
		}
		mayBeOther := first != nil && way.Host == t.Name && t.Name != t.Address
		switch {
		case err == nil:
			return m, nil
		case IsLockedOut(err) && !mayBeOther, ctx.Err() != nil:
			return nil, err
		}
		first = cmp.Or(first, err)
	}
	return nil, cmp.Or(first, errors.New("it has no valid name or address"))
}

func (s *Session) login(ctx context.Context, d Destination) (*Machine, error) {
	if m := s.use(func(_ int, m *Machine) bool { return m.users > 0 && m.Destination == d }); m != nil {
		return m, nil
	}
	m, err := s.dial(ctx, d)
	if err != nil {
		return nil, err
	}
	self := s.Holder
	s.mu.Lock()
	self.Login, s.machines = len(s.machines), append(s.machines, m)
	s.mu.Unlock()
	holder, isLocked := self, self.Since.IsZero()
	if !isLocked {
		holder, isLocked, err = m.Lock(ctx, self)
	}
	if isLocked {
		holder = self
	} else {
		s.release(m)
	}
	if m := s.use(func(login int, _ *Machine) bool { return holder.IsOf(self) && login == holder.Login }); m != nil || err != nil {
		return m, err
	}
	if m.IsHere {
		d.Host = "this host"
	}
	return nil, fail.WithHint(fail.As(fail.ErrUnsafe, &LockedError{d.Host, holder}),
		"wait for that command to finish, and repeat this one; if it loses its connection, the locks are released within 20 seconds")
}

func (s *Session) dial(ctx context.Context, d Destination) (m *Machine, err error) {
	m = &Machine{Destination: d, IsHere: d.Port == "" && s.IsHere(ctx, d.Host)}
	if m.IsHere {
		d = Destination{}
	}
	if s.Dial != nil {
		m.Host, err = s.Dial(ctx, d)
	} else {
		m.Host, err = Dial(ctx, d, s.Program)
	}
	return m, err
}

// use returns the first machine that is wanted, or nil.
func (s *Session) use(isWanted func(login int, m *Machine) bool) *Machine {
	s.mu.Lock()
	defer s.mu.Unlock()
	for login, m := range s.machines {
		if m != nil && isWanted(login, m) {
			m.users++
			return m
		}
	}
	return nil
}

// release ends a login that nobody else uses, so that a stranger does not stay locked.
func (s *Session) release(m *Machine) {
	s.mu.Lock()
	m.users--
	i := slices.Index(s.machines, m)
	isUnused := m.users <= 0 && i >= 0
	if isUnused {
		s.machines[i] = nil
	}
	s.mu.Unlock()
	if isUnused {
		m.Close()
	}
}

// Approved lets the command outlive the user's login. Half of a change is worse than all of it. Reach all hosts first,
// because the user's ssh agent may end with that login.
func (*Session) Approved() { signal.Ignore(unix.SIGHUP, unix.SIGPIPE) }

// Close ends all logins, which releases the locks.
func (s *Session) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	var closing fail.Group
	for _, m := range s.machines {
		if m != nil {
			closing.Go(m.Close)
		}
	}
	closing.Wait()
	s.machines = nil
}
