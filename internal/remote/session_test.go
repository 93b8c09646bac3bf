package remote

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// A lockable is a connection to a host that only has a lock.
type lockable struct {
	Host
	holder  **Holder
	isOwner bool
}

func (l *lockable) Close() {
	if l.isOwner {
		*l.holder = nil
	}
}

func (l *lockable) Lock(_ context.Context, self Holder) (Holder, bool, error) {
	if *l.holder != nil {
		return **l.holder, false, nil
	}
	*l.holder, l.isOwner = &self, true
	return Holder{}, true, nil
}

// newSession returns a session in which some destinations lead to one host, and the list of its attempts.
func newSession(holder **Holder, leadThere ...string) (*Session, *[]string) {
	tried := new([]string)
	return &Session{
		Holder: Holder{Operator: "ann", Since: time.Unix(1e9, 0)},
		IsHere: func(_ context.Context, name string) bool { return name == "here" },
		Dial: func(_ context.Context, d Destination) (Host, error) {
			*tried = append(*tried, d.String())
			for _, destination := range leadThere {
				if d.String() == destination {
					return &lockable{holder: holder}, nil
				}
			}
			return nil, fmt.Errorf("no route to %s", d)
		},
	}, tried
}

func TestReachTriesWhatWasTypedThenTheAddressThenTheName(t *testing.T) {
	s, tried := newSession(new(*Holder))
	s.Parse("admin@other:2222")
	_, err := s.Reach(t.Context(), Target{Typed: s.Parse("alias"), Address: "192.0.2.1", Name: "cp1"})
	expect.Contains(t, err, "no route to alias")
	expect.Contains(t, fmt.Sprint(*tried), "[alias admin@alias admin@192.0.2.1 admin@192.0.2.1:2222 admin@cp1 admin@cp1:2222]")
}

func TestANameFromEtcdCannotChooseAUserOrAFlag(t *testing.T) {
	s, tried := newSession(new(*Holder))
	for _, name := range []string{"mallory@cp1", "-oProxyCommand=x", "cp1;x", "$(x)", "cp1\n"} {
		if _, err := s.Reach(t.Context(), Target{Address: name, Name: name}); err == nil || len(*tried) > 0 {
			t.Errorf("%q: tried %q, error %v", name, *tried, err)
		}
	}
}

func TestTwoNamesOfAMachineGiveOneLogin(t *testing.T) {
	s, _ := newSession(new(*Holder), "", "cp1:22")
	first, firstErr := s.Reach(t.Context(), Target{Name: "here"})
	second, err := s.Reach(t.Context(), Target{Typed: s.Parse("cp1:22")})
	if expect.NoError(t, errors.Join(firstErr, err)); first != second || !second.IsHere {
		t.Errorf("got %+v and %+v", first, second)
	}
}

func TestAWrongMachineIsReleasedAndPassedOver(t *testing.T) {
	var holder *Holder
	s, tried := newSession(&holder, "192.0.2.1")
	refuse := func(*Machine, Destination) error { return errors.New("it is another one") }
	_, err := s.Reach(t.Context(), Target{Address: "192.0.2.1", Name: "cp1", Check: refuse})
	expect.Contains(t, fmt.Sprint(err, *tried, holder), "it is another one", "[192.0.2.1 cp1] <nil>")
}

func TestALockedHostEndsTheSearch(t *testing.T) {
	holder := &Holder{Operator: "bob", Since: time.Unix(0, 0), Command: "etcdha recover"}
	s, tried := newSession(&holder, "192.0.2.1", "cp1")
	_, err := s.Reach(t.Context(), Target{Address: "192.0.2.1", Name: "cp1"})
	expect.Contains(t, err, "192.0.2.1: etcdha recover, which bob started at 1970-01-01 00:00:00 UTC")
	expect.Equal(t, "locked out", IsLockedOut(err), true)
	expect.ErrorIs(t, err, fail.ErrUnsafe)
	if len(*tried) != 1 {
		t.Errorf("tried %q, want one login", *tried)
	}
	if _, err := s.Reach(t.Context(), Target{Address: "192.0.2.2", Name: "cp1"}); IsLockedOut(err) {
		t.Errorf("the name may be that of another cluster's host: %v", err)
	}
}

// The process gets the signal of a lost terminal, and then writes to a pipe that nobody reads.
func TestAnApprovedCommandOutlivesItsLogin(t *testing.T) {
	const variable = "TEST_APPROVED"
	if os.Getenv(variable) != "" {
		new(Session).Approved()
		_ = unix.Kill(os.Getpid(), unix.SIGHUP)
		if _, err := os.Stdout.WriteString("progress\n"); errors.Is(err, unix.EPIPE) {
			os.Exit(7) //nolint:forbidigo // a test binary's own exit
		}
		return
	}
	lost, stdout, err := os.Pipe()
	expect.NoError(t, errors.Join(err, lost.Close()))
	defer stdout.Close()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env, cmd.Stdout = append(os.Environ(), variable+"=1"), stdout
	expect.Contains(t, cmd.Run(), "exit status 7")
}
