package apiserver

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// seen is a host with other processes at each observation, and its prober.
type seen struct {
	processes [][]Process
	ready     error
}

func (s *seen) APIServers(context.Context) ([]Process, error) {
	if len(s.processes) == 0 {
		return nil, errors.New("list processes: permission denied")
	}
	next := s.processes[0]
	s.processes = s.processes[1:]
	return next, nil
}

func (*seen) Addresses() ([]string, error) { return nil, nil }

func (s *seen) Ready(context.Context, string) error { return s.ready }

func TestServing(t *testing.T) {
	args := func(address string, servers []string) []string {
		return []string{"kube-apiserver", "--advertise-address=" + address, "--etcd-servers=" + strings.Join(servers, ",")}
	}
	f := &etcdservers.File{Path: followedFile, Servers: urls(1, 2), Args: args("10.0.0.11", urls(1, 2))}
	own := Process{PID: 1, Start: 7, Args: f.Args}
	old := Process{PID: 2, Start: 7, Args: args("10.0.0.11", urls(1, 2, 3))}
	other := Process{PID: 3, Start: 7, Args: args("10.0.0.12", urls(3))}
	next := Process{PID: 4, Start: 7, Args: f.Args}

	for _, c := range []struct {
		name      string
		processes [][]Process
		ready     error
		want      string
	}{
		{"it serves", [][]Process{{own}, {own}}, nil, ""},
		{"another apiserver on the same host", [][]Process{{own, other}, {other, own}}, nil, ""},
		{"none", [][]Process{{other}}, nil, "kube-apiserver is not running with the expected server list yet"},
		{"the old one still ends", [][]Process{{own, old}}, nil, "process 2 is still running with a different --etcd-servers list"},
		{"two with the same list", [][]Process{{own, next}, {own, next}}, nil, ""},
		{"not ready", [][]Process{{own}, {own}}, errors.New("etcd failed"), "etcd failed"},
		{"restarted while it was asked", [][]Process{{own}, {next}}, nil, "process 1 has ended"},
		{"ended while it was asked", [][]Process{{own}, {}}, nil, "process 1 has ended"},
		{"processes cannot be seen", nil, nil, "permission denied"},
	} {
		t.Run(c.name, func(t *testing.T) {
			host := &seen{c.processes, c.ready}
			err := (&Site{Host: host, Prober: host, Own: "127.0.0.1:6443"}).Serving(t.Context(), f)
			if c.want == "" {
				expect.ErrorIs(t, err, nil)
			} else {
				expect.Contains(t, err, c.want)
			}
			if old := strings.HasSuffix(c.want, "a different --etcd-servers list"); errors.Is(err, ErrOldList) != old {
				t.Errorf("%v is an ErrOldList: %t", err, !old)
			}
		})
	}
}
