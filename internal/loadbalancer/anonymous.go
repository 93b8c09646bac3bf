package loadbalancer

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/anonymous"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
)

// Anonymous says whether apiservers report their readiness to clients without credentials. If they refuse, the load
// balancer's health check needs a client certificate, or it would mark every apiserver as down.
type Anonymous string

// Results of [AskAnonymously].
const (
	Unknown Anonymous = "" // no apiserver answered
	Allowed Anonymous = "allowed"
	Refused Anonymous = "refused" // at least one apiserver refused
)

// AskAnonymously checks whether apiservers answer /readyz for a client without credentials.
func AskAnonymously(ctx context.Context, servers []Server) Anonymous {
	answers := make([]Anonymous, len(servers))
	var all fail.Group
	for i, s := range servers {
		all.Go(func() { answers[i] = s.askAnonymously(ctx) })
	}
	all.Wait()

	for _, answer := range []Anonymous{Refused, Allowed} {
		if slices.Contains(answers, answer) {
			return answer
		}
	}
	return Unknown
}

// askAnonymously checks whether one apiserver answers /readyz without credentials. It retries after status 403, because a
// starting apiserver returns 403 for a few seconds, until it has loaded the RBAC rules.
func (s Server) askAnonymously(ctx context.Context) Anonymous {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	answer := Unknown
	for {
		status, err := s.readyz(ctx)
		switch {
		case err != nil:
			return answer
		case status == http.StatusOK, status == http.StatusInternalServerError: // 500 means "not ready", which is a valid answer
			return Allowed
		case status == http.StatusUnauthorized:
			return Refused
		case status != http.StatusForbidden:
			return Unknown
		}

		answer = Refused
		if timer.Sleep(ctx, time.Second) != nil {
			return answer
		}
	}
}

// readyz returns the status with which an apiserver answers a client without credentials.
func (s Server) readyz(ctx context.Context) (status int, err error) {
	conn, _, err := anonymous.Dial(ctx, s.Address.String(), "")
	if err != nil {
		return 0, err
	}
	status, _, err = anonymous.Get(ctx, conn, "/readyz")
	return status, err
}
