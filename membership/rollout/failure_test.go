package rollout

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// onWait is a [Progress] that is called when the rollout waits.
type onWait func()

func (onWait) Doing(string)     {}
func (onWait) Done(string)      {}
func (f onWait) Waiting(string) { f() }

// onOneHost returns a rollout that has reached one host, and has no endpoints.
func onOneHost(t *testing.T) (*Rollout, *machine) {
	s := newSite(t, "m1 leader")
	r := newRollout(s.newCommand(0).options(), new(membership.Observation))
	h, err := r.reach(t.Context(), remote.Target{Name: "m1"})
	expect.NoError(t, err)
	return r, h
}

// fullRegistry has two reports of one host, and refuses to delete them.
type fullRegistry struct {
	apiserver.Registry
	tried []string
}

func (*fullRegistry) Endpoints(context.Context) ([]apiserver.Endpoint, error) {
	return []apiserver.Endpoint{{Report: &apiserver.Report{Host: "cp2", File: "a"}}, {Report: &apiserver.Report{Host: "cp2", File: "b"}}}, nil
}

func (r *fullRegistry) Forget(_ context.Context, report apiserver.Report) error {
	r.tried = append(r.tried, report.File)
	return errors.New("database space exceeded")
}

func TestDeletionOfReportsEndsAtTheFirstFailure(t *testing.T) {
	r, h := onOneHost(t)
	registry := new(fullRegistry)
	r.Apiservers = &controlplane.Apiservers{Options: controlplane.Options{Registry: registry}}
	h.Host.(*login).becomeNode()
	r.journal.Arrivals = []*arrival{{place: place{Place: unfinished.Place{IsNode: true}, host: h}}}
	d := &departure{place: place{Place: unfinished.Place{Name: "cp2", PeerURLs: []string{"https://cp2:2380"}}}}
	expect.Contains(t, r.deleteNode(t.Context(), d), "space exceeded")
	if !slices.Equal(registry.tried, []string{"a"}) {
		t.Errorf("tried to delete %q, want only a", registry.tried)
	}
}

// listingRegistry lists one apiserver, until it is dropped.
type listingRegistry struct {
	apiserver.Registry
	listed    apiserver.Endpoint
	isDropped func() bool
}

func (r listingRegistry) Endpoints(context.Context) ([]apiserver.Endpoint, error) {
	if r.isDropped() {
		return nil, nil
	}
	return []apiserver.Endpoint{r.listed}, nil
}

// Right after a recovery, Kubernetes still lists the apiservers of the lost hosts.
func TestACommandWaitsOnlyForALostApiserverThatKubernetesMayForget(t *testing.T) {
	const lost = "192.0.2.77"
	onlyListed := apiserver.Endpoint{Address: lost, Port: 6443}
	reported := apiserver.Endpoint{Address: lost, Port: 6443, Report: &apiserver.Report{Host: "cp3"}}

	for _, tc := range []struct {
		name                 string
		listed               apiserver.Endpoint
		droppedAfter, waited time.Duration
		isRefused            bool
	}{
		{"Kubernetes forgets it", onlyListed, 24 * time.Second, 24 * time.Second, false},
		{"it keeps running", onlyListed, time.Hour, listedTimeout, true},
		{"it has left a report", reported, time.Hour, 0, true},
		{"an unfinished change names it", apiserver.Endpoint{Address: lost}, time.Hour, 0, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r, _ := onOneHost(t)
			r.Wait = membership.DefaultWait
			var waited time.Duration
			r.Progress = onWait(func() { waited += probePause })
			registry := listingRegistry{listed: tc.listed, isDropped: func() bool { return waited >= tc.droppedAfter }}
			r.Apiservers = &controlplane.Apiservers{Options: controlplane.Options{Registry: registry}}

			err := r.reachApiservers(t.Context(), new(Work))

			expect.Equal(t, "the wait", waited, tc.waited)
			expect.Equal(t, "refused", err != nil, tc.isRefused)
			expect.Equal(t, "the hint names --unconfirmed", strings.Contains(fail.Hint(err).Text, "--unconfirmed"), tc.isRefused)
		})
	}
}

// The renewal for apiservers begins with an observation.
func TestApiserversAreNotRenewedIfTheWaitForMembersFails(t *testing.T) {
	expired := new(provision.Renewable)
	expired.Issued = certificateUntil(t, time.Now().AddDate(100, 0, 0))

	rollout, h := onOneHost(t)
	member := &hostTask{host: h, change: provision.Change{Certificates: []*provision.Renewable{expired}}}
	r := &Restarts{Rollout: rollout, tasks: []*hostTask{member}, lacksClients: true}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r.Progress = onWait(func() {
		r.observeErr = nil
		cancel()
	})
	expect.Contains(t, r.renewExpired(ctx), "context canceled")
	if r.observeErr != nil {
		t.Errorf("the cluster was observed again after the failure: %v", r.observeErr)
	}
}

func TestARestartWaitsForTheBalancerIfAnApiserverIsDown(t *testing.T) {
	rollout, _ := onOneHost(t)
	ready := &hostTask{ChangePlan: provision.ChangePlan{ServesAPI: true}}
	for third, want := range map[*hostTask]time.Duration{ready: 0, new(hostTask): balancerPause} {
		r := &Restarts{Rollout: rollout, tasks: []*hostTask{ready, ready, third}}
		began := r.Now()
		expect.NoError(t, r.awaitSpareApiserver(t.Context()))
		if got := r.Now().Sub(began); got != want {
			t.Errorf("the third apiserver is ready: %v; paused for %s, want %s", third.ServesAPI, got, want)
		}
	}
}
