package etcdclient_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// Members stop and come back between requests. The next request begins with the endpoint that has answered
// last.
func TestEndpointsAreTriedUntilOneAnswers(t *testing.T) {
	e := etcdclient.NewEndpoints([]string{"m1", "m2", "m3"})
	down, refused := errors.New("down"), errors.New("refused")
	ctx, cancel := context.WithCancel(t.Context())
	for _, c := range []struct {
		name    string
		answers map[string]error
		before  func()
		tried   []string
		err     error
	}{
		{"the first two are down", map[string]error{"m1": down, "m2": down}, nil, []string{"m1", "m2", "m3"}, nil},
		{"the third is asked first", nil, nil, []string{"m3"}, nil},
		{"no other endpoint would say yes", map[string]error{"m3": etcdclient.FinalError{Err: refused}}, nil, []string{"m3"}, refused},
		{"all are down", map[string]error{"m1": down, "m2": down, "m3": down}, nil, []string{"m3", "m1", "m2"}, down},
		{"a new member is the only one", map[string]error{"m1": down, "m2": down, "m3": down},
			func() { e.Learn([]string{"m4"}) }, []string{"m3", "m1", "m2", "m4"}, nil},
		{"nobody waits any more", map[string]error{"m4": down}, cancel, []string{"m4"}, down},
	} {
		if c.before != nil {
			c.before()
		}
		var tried []string
		err := e.Try(ctx, func(endpoint string) error {
			tried = append(tried, endpoint)
			return c.answers[endpoint]
		})
		expect.Equal(t, c.name+": tried endpoints", tried, c.tried)
		if !errors.Is(err, c.err) {
			t.Errorf("%s: got the error %v, want %v", c.name, err, c.err)
		}
	}
}

func TestLearn(t *testing.T) {
	for _, c := range []struct{ known, advertised, want []string }{
		{
			[]string{"https://10.0.0.1:2379"},
			[]string{"https://10.0.0.1:2379", "https://10.0.0.2:2379"},
			[]string{"https://10.0.0.1:2379", "https://10.0.0.2:2379"},
		},
		{
			[]string{"https://10.0.0.1:2379"},
			[]string{"https://127.0.0.1:2379", "https://localhost:2379", "https://[::1]:2379"},
			[]string{"https://10.0.0.1:2379"},
		},
		{
			[]string{"https://127.0.0.1:2379"},
			[]string{"https://127.0.0.1:22379", "https://etcd-2:2379"},
			[]string{"https://127.0.0.1:2379", "https://127.0.0.1:22379", "https://etcd-2:2379"},
		},
	} {
		if got := etcdclient.Learn(c.known, c.advertised); !slices.Equal(got, c.want) {
			t.Errorf("%q and %q give %q, want %q", c.known, c.advertised, got, c.want)
		}
	}
}
