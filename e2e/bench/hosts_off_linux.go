package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/timer"
)

const (
	// headStart is how long a command runs alone. After that time it only waits, and the next one may use the cores.
	headStart = time.Second

	// settleTime is how long the members get to notice a loss. A leader without quorum resigns within two election timeouts.
	settleTime = 3 * time.Second
)

// apiserverManifest is all that apiserver show needs. Its argument is the list of servers.
const apiserverManifest = `apiVersion: v1
kind: Pod
metadata: {name: kube-apiserver, namespace: kube-system}
spec:
  containers:
  - name: kube-apiserver
    command:
    - kube-apiserver
    - --etcd-servers=%s
`

// waiter is a command that has to cope with hosts that are off.
type waiter struct {
	name    string
	command []string
}

// outcome is how a waiter has ended.
type outcome struct {
	took   time.Duration
	failed error // nil if the command gave an answer, which may be that it found problems
}

func (o outcome) String() string {
	if o.failed != nil {
		return fmt.Sprintf("%.1f s, fails", o.took.Seconds())
	}
	return fmt.Sprintf("%.1f s", o.took.Seconds())
}

// measureHostsOff times commands while more and more hosts drop all packets. These hosts come first in each list of endpoints.
// Time-outs decide the result, so one round is enough.
func (t *tools) measureHostsOff(ctx context.Context, w io.Writer) (err error) {
	namespace, err := newNamespace()
	if err != nil {
		return fmt.Errorf("make a network namespace: %w", err)
	}
	l := &lan{tools: t, namespace: namespace}
	defer func() { err = errors.Join(err, l.close()) }()

	if err := inOrder(ctx, l.start, l.install); err != nil {
		return err
	}

	waiters := l.waiters()
	columns := [][]outcome{l.timeAll(ctx, waiters)}
	for _, o := range columns[0] {
		if o.failed != nil {
			return fmt.Errorf("with all hosts on: %w", o.failed)
		}
	}

	for host := range hostsOfLAN {
		t.o.progress("turning off the host of %s", memberName(host))
		if err := l.powerOff(ctx, host); err != nil {
			return err
		}
		if err := timer.Sleep(ctx, settleTime); err != nil {
			return err
		}
		columns = append(columns, l.timeAll(ctx, waiters))
	}

	printHostsOff(w, waiters, columns)
	return ctx.Err()
}

// install writes the files that the commands read, and one key.
func (l *lan) install(ctx context.Context) error {
	endpoints := ofAllHosts(clientURL)
	if _, err := l.runInside(ctx, l.etcdctl, "put", "/one", "1", "--endpoints", endpoints); err != nil {
		return err
	}

	_, err := l.runInside(ctx, l.etcdha, "init", "--endpoints", endpoints, "--store", l.path("lan-store"),
		"--config", l.path("lan.yaml"), "--recovery-key", l.path("lan.key"))
	if err != nil {
		return err
	}
	return os.WriteFile(l.path("kube-apiserver.yaml"), fmt.Appendf(nil, apiserverManifest, endpoints), 0o600)
}

// waiters returns the rows of the table.
func (l *lan) waiters() []waiter {
	endpoints, config := "--endpoints="+ofAllHosts(clientURL), "--config="+l.path("lan.yaml")
	etcdha := func(line string, args ...string) waiter {
		return waiter{"`" + line + "`", append(append([]string{l.etcdha}, strings.Fields(line)...), args...)}
	}
	etcdctl := func(line string) waiter {
		return waiter{"`etcdctl " + line + "`", append([]string{l.etcdctl, endpoints}, strings.Fields(line)...)}
	}

	return []waiter{
		etcdha("member list", endpoints),
		etcdctl("member list"),
		etcdha("alarm list", endpoints),
		etcdctl("alarm list"),
		etcdha("endpoint status --cluster", endpoints),
		etcdctl("endpoint status --cluster"),
		etcdha("snapshot save", endpoints, "--store", l.path("lan-store"), "--cluster=saved"),
		etcdha("snapshot extract --now", endpoints, "--prefix=/one"),
		etcdha("status", config),
		etcdha("member status", endpoints),
		etcdha("audit", endpoints),
		etcdha("apiserver show", "--file", l.path("kube-apiserver.yaml")),
		etcdha("daemon check", config),
	}
}

func (l *lan) timeAll(ctx context.Context, waiters []waiter) []outcome {
	outcomes := make([]outcome, len(waiters))
	var all sync.WaitGroup
	for i, w := range waiters {
		alone, ended := context.WithTimeout(ctx, headStart)
		all.Go(func() {
			defer ended()
			outcomes[i] = l.timeOne(ctx, w)
			l.o.progress("%s: %s", w.name, outcomes[i])
		})
		<-alone.Done()
	}

	all.Wait()
	return outcomes
}

func (l *lan) timeOne(ctx context.Context, w waiter) outcome {
	const foundProblems = 13 // see the exit codes in docs/command-line.md

	used, err := l.runInside(ctx, w.command...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == foundProblems {
		err = nil
	}
	return outcome{took: used.wall, failed: err}
}

func printHostsOff(w io.Writer, waiters []waiter, columns [][]outcome) {
	fmt.Fprint(w, "\n| hosts that are off | none | one | two | all three |\n|---|---|---|---|---|\n")
	for i, waiter := range waiters {
		fmt.Fprintf(w, "| %s |", waiter.name)
		for _, column := range columns {
			fmt.Fprintf(w, " %s |", column[i])
		}
		fmt.Fprintln(w)
	}
}
