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

// A Session holds the connections of one command, and the locks of the connected hosts. It is safe for concurrent use.
// Close it after use.
type Session struct {
	Program Program

	// Holder identifies the command in the locks. If it is zero, the session takes no locks.
	Holder Holder

	// IsHere reports whether a name or address belongs to this host. This host is reached without ssh.
	IsHere func(ctx context.Context, name string) bool

	// Dial connects to a host. If it is nil, the session uses ssh.
	Dial func(context.Context, Destination) (Host, error)

	mu       sync.Mutex
	defaults Destination // the first user and the first port that the user has typed
	machines []*Machine  // indexed by [Holder.Login]; the entry of a closed connection is nil
}

// A Machine is a host that a session has reached.
type Machine struct {
	Host
	Destination Destination // the first destination that reached the host
	IsHere      bool        // the host was reached without ssh

	useCount int // the number of Reach calls that use the machine; guarded by Session.mu
}

// A Target holds the known names and addresses of a host.
type Target struct {
	Typed         Destination // the destination that the user has typed, if any
	Address, Name string      // the host's address and name in the cluster; either may be empty

	// Check returns an error if m is not the intended machine. Reach then tries the next destination. Check is optional.
	Check func(m *Machine, dest Destination) error
}

// Parse parses a destination that the user has typed. The session remembers the first user name and port, and also tries
// them for other hosts.
func (s *Session) Parse(typed string) Destination {
	d := ParseDestination(typed)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.defaults.User = cmp.Or(s.defaults.User, d.User)
	s.defaults.Port = cmp.Or(s.defaults.Port, d.Port)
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
	add(Destination{User: cmp.Or(t.Typed.User, s.defaults.User), Host: t.Typed.Host, Port: t.Typed.Port})
	for _, name := range []string{t.Address, t.Name} {
		if d := (Destination{Host: name}); d.IsPlain() {
			d.User = cmp.Or(t.Typed.User, s.defaults.User)
			add(d)
			d.Port = cmp.Or(t.Typed.Port, s.defaults.Port)
			add(d)
		}
	}
	return ways
}

// Reach logs in to a host and locks it. It tries the ssh destination that the user has typed, then the host's address, and
// then the host's name, which may have an entry in the ssh configuration. If two targets lead to the same host, Reach
// returns the same Machine for both.
//
// If all destinations fail, Reach returns the first error. If another command holds the lock, the error wraps a
// [*LockedError].
func (s *Session) Reach(ctx context.Context, t Target) (_ *Machine, first error) {
	for _, dest := range s.Ways(t) {
		m, err := s.login(ctx, dest)
		if err == nil && t.Check != nil {
			err = t.Check(m, dest)
			if err != nil {
				s.release(m)
			}
		}

		// The target's name may resolve to a different machine than its address. If the machine reached by name is locked,
		// the target itself may therefore still be free.
		mayBeOther := first != nil && dest.Host == t.Name && t.Name != t.Address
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

// login connects to d and locks the host. If the session already has a connection to that host, login returns the existing
// Machine.
func (s *Session) login(ctx context.Context, d Destination) (*Machine, error) {
	existing := s.acquire(func(_ int, m *Machine) bool { return m.useCount > 0 && m.Destination == d })
	if existing != nil {
		return existing, nil
	}

	m, err := s.dial(ctx, d)
	if err != nil {
		return nil, err
	}

	self := s.Holder
	s.mu.Lock()
	self.Login = len(s.machines)
	s.machines = append(s.machines, m)
	s.mu.Unlock()

	holder := self
	isLocked := self.Since.IsZero() // a session that takes no locks proceeds as if it held the lock
	if !isLocked {
		holder, isLocked, err = m.Lock(ctx, self)
	}
	if isLocked {
		holder = self
	} else {
		s.release(m)
	}

	// If this session holds the host's lock, use the connection that took the lock. That connection need not be the new
	// one: the session may have reached the same host earlier under another name.
	locked := s.acquire(func(login int, _ *Machine) bool { return holder.IsOf(self) && login == holder.Login })
	if locked != nil || err != nil {
		return locked, err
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

// acquire returns the first connected machine that matches, and increments its use count. It returns nil if no machine matches.
func (s *Session) acquire(isWanted func(login int, m *Machine) bool) *Machine {
	s.mu.Lock()
	defer s.mu.Unlock()

	for login, m := range s.machines {
		if m != nil && isWanted(login, m) {
			m.useCount++
			return m
		}
	}
	return nil
}

// release decrements the use count of m, and closes the connection if it has no other users. A host that was reached by
// mistake therefore does not stay locked.
func (s *Session) release(m *Machine) {
	s.mu.Lock()
	m.useCount--
	i := slices.Index(s.machines, m)
	isUnused := m.useCount <= 0 && i >= 0
	if isUnused {
		s.machines[i] = nil
	}
	s.mu.Unlock()

	if isUnused {
		m.Close()
	}
}

// Approved is called once the user has approved a change. From then on, this process keeps running if the user's terminal
// disconnects, because a half-finished change is worse than a complete change. Log in to all hosts before calling
// Approved, because the user's ssh agent may end with the terminal session.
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
