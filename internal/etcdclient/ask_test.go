package etcdclient_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/silence"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/timer"
)

// delays says when each endpoint answers with its own name. The endpoint "refuses" fails at once.
var delays = map[string]time.Duration{"fast": 0, "near": 100 * time.Millisecond, "slow": 4 * time.Second}

func answerInTime(ctx context.Context, endpoint string) (string, error) {
	if endpoint == "refuses" {
		return "", errors.New("refused")
	}
	return endpoint, timer.Sleep(ctx, delays[endpoint])
}

func TestAskAllWaitsForSlowMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		replies := etcdclient.AskAll(t.Context(), []string{"slow", "refuses", "fast"}, answerInTime, nil)
		expect.Equal(t, "replies", fmt.Sprint(replies), "[{slow slow <nil>} {refuses  refused} {fast fast <nil>}]")
	})
}

func TestAskAny(t *testing.T) {
	for _, c := range []struct {
		endpoints []string
		want      string
	}{
		{[]string{"slow", "fast"}, "{fast fast <nil>}"},
		{[]string{"near", "fast"}, "{near near <nil>}"}, // among healthy members, the order decides
		{[]string{"refuses", "slow"}, "{slow slow <nil>}"},
		{[]string{"refuses", "refuses"}, "{  refused\nrefused}"},
	} {
		synctest.Test(t, func(t *testing.T) {
			reply := etcdclient.AskAny(t.Context(), c.endpoints, answerInTime)
			expect.Equal(t, fmt.Sprint("reply of ", c.endpoints), fmt.Sprint(reply), c.want)
		})
	}
}

// afterSilence returns the context of a command that has waited in vain for an address.
func afterSilence(t *testing.T, address string, waited time.Duration) context.Context {
	var skipped time.Duration
	memory := silence.NewMemory(func() time.Time { return time.Now().Add(skipped - waited) }, 24*time.Hour)
	_ = memory.Await(t.Context(), address, waited, func(context.Context) error {
		skipped = waited
		return context.DeadlineExceeded
	})
	return silence.With(t.Context(), silence.Policy{Members: memory})
}

func TestSilentEndpointGetsNoSecondMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reply := etcdclient.AskAny(afterSilence(t, "near", time.Second), []string{"near", "fast"}, answerInTime)
		expect.Equal(t, "endpoint", reply.Endpoint, "fast")
	})
}

func TestSilentEndpointIsTriedLast(t *testing.T) {
	var tried []string
	endpoints := etcdclient.NewEndpoints([]string{"http://m1:1", "http://m2:1"})
	_ = endpoints.Try(afterSilence(t, "m1:1", time.Second), func(endpoint string) error {
		tried = append(tried, endpoint)
		return errors.New("down")
	})
	expect.Equal(t, "tried endpoints", tried, []string{"http://m2:1", "http://m1:1"})
}

// Neither a request nor a login waits again for an endpoint that has used up its timeout.
func TestSilentEndpointIsNotAwaitedTwice(t *testing.T) {
	for _, user := range []string{"", "root"} {
		address := silent(t)
		ctx, cancel := context.WithTimeout(afterSilence(t, address, time.Hour), 15*time.Second)
		defer cancel()

		config := etcdclient.Config{InsecureTransport: true, User: user, Password: user, DialTimeout: time.Hour}
		client, err := config.DialWithin(ctx, address)
		if err == nil {
			defer client.Close()
			_, err = client.MemberList(ctx)
		}
		if !etcdclient.IsTimeout(err) || ctx.Err() != nil {
			t.Errorf("user %q: got the error %v, and %v of the context; want a timeout before the context ends", user, err, ctx.Err())
		}
	}
}

// A member that has missed one short request, such as a login, may only be slow.
func TestShortRequestsDoNotUseUpTheTimeout(t *testing.T) {
	address := silent(t)
	ctx, cancel := context.WithTimeout(afterSilence(t, address, 2*time.Second), 300*time.Millisecond)
	defer cancel()

	client, err := etcdclient.Config{InsecureTransport: true, CommandTimeout: 5 * time.Second}.DialWithin(ctx, address)
	expect.NoError(t, err)
	defer client.Close()

	_, err = client.MemberList(ctx)
	if ctx.Err() == nil {
		t.Errorf("the request has ended before its context, with %v", err)
	}
}

func TestAreMissingAmong(t *testing.T) {
	replies := []etcdclient.Reply[int]{{Endpoint: "alias:2379"}, {Endpoint: "10.0.0.2:2379", Err: etcdclient.ErrNotAwaited}}
	expect.Equal(t, "a listed member", etcdclient.AreMissingAmong(replies, []string{"https://10.0.0.2:2379"}), true)
	expect.Equal(t, "another port", etcdclient.AreMissingAmong(replies, []string{"https://10.0.0.2:12379"}), false)
}
