package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/client-go/rest"

	"github.com/etcdha/etcdha/e2e/lab"
	"github.com/etcdha/etcdha/internal/timer"
)

// Names of the times of a change of members.
const (
	growing    = "one node to three"
	restarting = "restart three members with a new setting"

	// These follow the name of a change.
	byScript    = ", by the script"
	longestWait = ": the longest write"
)

// measureMembers measures two planned changes of a stacked control plane that has the service, while clients write.
func (t *tools) measureMembers(ctx context.Context, w io.Writer) (err error) {
	t.o.progress("starting the lab")
	l, err := lab.Start(ctx, t.o.bin, lab.Newest())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Close()) }()

	s := &site{tools: t, lab: l}
	if err := inOrder(ctx, s.startStore, s.startFirst, s.logIn); err != nil {
		return err
	}

	rounds := t.o.newRounds()
	for i, r := range rounds {
		t.o.progress("round %d", i+1)
		ctx, cancel := context.WithTimeout(ctx, stageLimit)
		err := inOrder(ctx,
			s.leaveOnlyFirst, s.change(r, growing+byScript, stock+"grow"),
			s.leaveOnlyFirst, s.change(r, growing, "etcdha member add cp2 cp3 --ssh --control-plane --yes"),
			s.change(r, restarting+byScript, fmt.Sprint(stock, "restart ", 301+2*i)),
			s.change(r, restarting, fmt.Sprint("etcdha member restart --ssh --yes --set heartbeat-interval=", 302+2*i)))
		cancel()
		if err != nil {
			return err
		}
	}

	printMembers(w, rounds)
	return nil
}

// startFirst makes a cluster of one guarded node, with the service.
func (s *site) startFirst(ctx context.Context) error {
	n, err := s.boot(ctx, "cp1")
	if err != nil {
		return err
	}
	s.nodes = []*lab.Node{n}
	if err := (lab.Kubeadm{}).InitCluster(ctx, n); err != nil {
		return err
	}
	return runOn(ctx, n, "cp -rT "+lab.Patches+` /etc/kubernetes/patches
etcdha member guard --yes; etcdha init --store "$ETCDHA_STORE"; systemctl enable --now etcdha`)
}

// leaveOnlyFirst removes the other nodes, and boots two empty hosts.
func (s *site) leaveOnlyFirst(ctx context.Context) error {
	if len(s.nodes) > 1 {
		if err := runOn(ctx, s.nodes[0], "etcdha member remove cp2 cp3 --ssh --control-plane --yes"); err != nil {
			return err
		}
	}

	for _, n := range s.nodes[1:] {
		if err := n.Destroy(); err != nil {
			return err
		}
	}
	s.nodes = s.nodes[:1]

	for _, name := range []string{"cp2", "cp3"} {
		n, err := s.boot(ctx, name)
		if err != nil {
			return err
		}
		s.nodes = append(s.nodes, n)
	}
	return nil
}

// restTime lets the work of the step before end, such as the first jobs of a new service.
const restTime = 15 * time.Second

// change records how long a line takes until each apiserver is ready, and the longest write meanwhile.
func (s *site) change(r round, name, line string) action {
	return func(ctx context.Context) error {
		if err := timer.Sleep(ctx, restTime); err != nil {
			return err
		}
		stop, err := s.startWriters(ctx)
		if err != nil {
			return err
		}
		err = s.clock(ctx, r, name, s.showing(line), s.awaitAPIServers)
		r[name+longestWait] = usage{wall: stop()}
		s.o.progress("%s: %.1f s", name+longestWait, r[name+longestWait].wall.Seconds())
		return err
	}
}

// showing runs a line on the first node. Its output appears in the progress.
func (s *site) showing(line string) action {
	return func(ctx context.Context) error {
		cmd := s.nodes[0].Command(ctx, prelude+line+" 2>&1")
		screen, err := cmd.StdoutPipe()
		if err := errors.Join(err, cmd.Start()); err != nil {
			return err
		}
		s.showUntilQuestion(newScreen(screen))
		return cmd.Wait()
	}
}

func (s *site) awaitAPIServers(ctx context.Context) error {
	for _, n := range s.nodes {
		if err := poll(ctx, "the apiserver of "+n.Name, func() bool { return s.serves(ctx, n, "/readyz") }); err != nil {
			return err
		}
	}
	return nil
}

// startWriters starts clients of the load balancer. Three keep their connections, as controllers do, and start with one apiserver
// each. The fourth connects for each write, as kubectl does. stop returns the longest time that a write took, with its retries.
func (s *site) startWriters(ctx context.Context) (stop func() time.Duration, _ error) {
	tlsConfig, err := rest.TLSConfigFor(s.login)
	if err != nil {
		return nil, err
	}
	tlsConfig.NextProtos = nil

	ctx, cancel := context.WithCancel(ctx)
	var writing sync.WaitGroup
	var longest [4]time.Duration
	for i := range longest {
		transport := &http.Transport{DialContext: s.lab.DialContext, TLSClientConfig: tlsConfig.Clone(), ForceAttemptHTTP2: true}
		transport.DisableKeepAlives = i == len(longest)-1
		writing.Go(func() {
			defer transport.CloseIdleConnections()
			for ctx.Err() == nil {
				began := time.Now()
				_ = poll(ctx, "a write", func() bool { return writes(ctx, transport) }) // it fails when the writers stop
				longest[i] = max(longest[i], time.Since(began))
				_ = timer.Sleep(ctx, 500*time.Millisecond)
			}
		})
	}

	return func() time.Duration {
		cancel()
		writing.Wait()
		return max(longest[0], longest[1], longest[2], longest[3])
	}, nil
}

// writes reports whether the API has created a ConfigMap.
func writes(ctx context.Context, transport http.RoundTripper) bool {
	const url = "https://" + lab.Endpoint + "/api/v1/namespaces/default/configmaps"
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(`{"metadata":{"generateName":"written-"}}`))
	if err != nil {
		return false
	}
	request.Header.Set("Content-Type", "application/json")
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return false
	}
	defer answer.Body.Close()
	_, err = io.Copy(io.Discard, answer.Body)
	return err == nil && answer.StatusCode == http.StatusCreated
}

func printMembers(w io.Writer, rounds []round) {
	seconds := func(name string) []float64 {
		return each(rounds, func(r round) float64 { return r[name].wall.Seconds() })
	}
	fmt.Fprintf(w, "\nStacked kubeadm nodes with a small db. Times are medians of %d rounds; a write is the longest of all.\n\n", len(rounds))
	fmt.Fprint(w, "| change | etcdha | script | ratio | longest write: etcdha | script |\n|---|---|---|---|---|---|\n")
	for _, name := range []string{growing, restarting} {
		ratio := median(each(rounds, func(r round) float64 { return r[name].wall.Seconds() / r[name+byScript].wall.Seconds() }))
		fmt.Fprintf(w, "| %s | %.0f s | %.0f s | %.2f | %.1f s | %.1f s |\n", name, median(seconds(name)), median(seconds(name+byScript)),
			ratio, slices.Max(seconds(name+longestWait)), slices.Max(seconds(name+byScript+longestWait)))
	}
}
