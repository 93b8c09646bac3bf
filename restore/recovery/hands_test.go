package recovery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/restore/recovery/remote"
)

// hostVariable makes this binary the other end of a connection. Its value is the name of the host.
const hostVariable = "RECOVERY_TEST_HOST"

func TestMain(m *testing.M) {
	if os.Getenv(hostVariable) == "" {
		m.Run()
	} else if err := remote.Serve(context.Background(), os.Stdin, os.Stdout); err != nil {
		panic(err)
	}
}

// fakeSSH replaces ssh by a script that runs this binary. The host "down" does not answer.
func fakeSSH(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	script := fmt.Sprintf(`#!/bin/sh
while [ "$1" != -- ]; do shift; done
[ "$2" != down ] || { echo 'Connection timed out' >&2; exit 255; }
%s=$2 exec '%s'
`, hostVariable, self)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "ssh"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

// The hosts are reached at the same time. Each answer belongs to its host, and a silent host does not affect the others.
func TestAllHostsAreObserved(t *testing.T) {
	fakeSSH(t)
	s := &SSH{LookLine: `printf '{"name": "%s"}' "$` + hostVariable + `"`, IsHere: func(string) bool { return false }}
	defer s.Close()
	if err := s.Connect(t.Context(), "m1", "down", "m2", "m3"); err != nil {
		t.Fatal(err)
	}
	v, err := s.Look(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, h := range v.Hosts {
		got = append(got, h.Name+" at "+h.At)
	}
	for _, h := range v.Silent {
		got = append(got, h.Address+" is silent")
	}
	if diff := cmp.Diff([]string{"m1 at m1", "m2 at m2", "m3 at m3", "down is silent"}, got); diff != "" {
		t.Errorf("hosts (-want +got):\n%s", diff)
	}
}

// meetingHands end a step on a host only when it has begun on all hosts. The host m2 is lost.
type meetingHands struct {
	Hands
	begun sync.WaitGroup
}

func (m *meetingHands) Type(_ context.Context, _ *Step, on *Host) (string, error) {
	m.begun.Done()
	m.begun.Wait()
	if on.Name == "m2" {
		return "", ErrLost
	}
	return on.Name + "\n", nil
}

// A step runs on all of its hosts at the same time. The output is in the order of the hosts, and an error names its host.
func TestAStepRunsOnAllHostsAtOnce(t *testing.T) {
	step, hands := &Step{On: world("whole", "whole", "whole").Hosts}, new(meetingHands)
	hands.begun.Add(len(step.On))
	printed, err := (&Recovery{Hands: hands}).take(t.Context(), step)
	if printed != "m1\nm3\n" || !errors.Is(err, ErrLost) || !strings.Contains(err.Error(), " on m2: ") {
		t.Errorf("printed %q, error %v", printed, err)
	}
}
