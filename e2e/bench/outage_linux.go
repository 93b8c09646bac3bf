package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/e2e/lab"
)

func runPartOfLab() (bool, error) { return lab.RunPart() }

// Names of the times of an outage.
const (
	byRecover   = "`etcdha recover`"
	byOneFirst  = "stock tools: restore one member, and the others join"
	byAllAtOnce = "stock tools: restore all members at once"
	byLimit     = "the limit"

	untilVotes   = ", until three members vote" // follows the name of a recovery
	planning     = "before the question"
	limitRestore = "one restore"
	limitEtcd    = "one start of etcd"
	limitAPI     = "one start of kube-apiserver"
)

// stageLimit is for the setup, and for each recovery. It allows for a db of several GiB on a busy machine.
const stageLimit = 30 * time.Minute

// measureOutage measures how long three real nodes have no API after a loss of all disks of etcd.
func (t *tools) measureOutage(ctx context.Context, w io.Writer) (err error) {
	t.o.progress("starting the lab")
	l, err := lab.Start(ctx, t.o.bin, lab.Newest())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Close()) }()

	s := &site{tools: t, lab: l, data: t.o.usual}
	s.data.keys, s.data.group = s.data.keys*2/3, unservedGroup // 1 GiB by default
	if err := s.setUp(ctx); err != nil {
		return err
	}

	rounds := t.o.newRounds()
	for i, r := range rounds {
		t.o.progress("round %d", i+1)
		for _, way := range []func(context.Context, round) error{s.allAtOnce, s.oneFirst, s.limit, s.recover} {
			if err := s.afterLoss(ctx, r, way); err != nil {
				return err
			}
		}
	}

	printOutage(w, s.data, rounds)
	return nil
}

func (s *site) afterLoss(ctx context.Context, r round, way func(context.Context, round) error) error {
	ctx, cancel := context.WithTimeout(ctx, stageLimit)
	defer cancel()
	if err := s.loseDisks(ctx); err != nil {
		return err
	}
	return way(ctx, r)
}

// allAtOnce also takes the backup of etcdha for the round: the first cluster with all data is the result of this recovery.
func (s *site) allAtOnce(ctx context.Context, r round) error {
	if err := s.watch(ctx, r, byAllAtOnce, s.onFirst(stock+"all_at_once")); err != nil {
		return err
	}
	s.o.progress("taking the backup of etcdha")
	return runOn(ctx, s.nodes[0], "ssh w1 rm -rf objects/bench/etcdha; etcdha snapshot save --dial-timeout=1m --encrypt-to="+s.recipient)
}

func (s *site) oneFirst(ctx context.Context, r round) error {
	return s.watch(ctx, r, byOneFirst, s.onFirst(stock+"one_first"))
}

const kubeletHealth = "http://127.0.0.1:10248/healthz"

// limit measures the lower bound of a recovery: only the unavoidable steps, after everything was stopped.
func (s *site) limit(ctx context.Context, r round) error {
	first := s.nodes[0]
	const onAll = stock + "on 'cp1 cp2 cp3' "
	if err := runOn(ctx, first, onAll+"stop; "+onAll+"retry curl -fs "+kubeletHealth); err != nil {
		return err
	}

	restore := fmt.Sprintf("etcdha restore latest --identity=/share/key.txt --kubernetes --apiserver-stopped --data-dir=/var/lib/etcd "+
		"--name=%s --initial-cluster=%[1]s=%s --initial-advertise-peer-urls=%[2]s", first.Name, "https://"+first.Address+":2380")
	if err := s.clock(ctx, r, limitRestore, s.onFirst(restore)); err != nil {
		return err
	}
	if err := s.clock(ctx, r, limitEtcd, s.onFirst(stock+"start_etcd")); err != nil {
		return err
	}
	if err := s.clock(ctx, r, limitAPI, s.onFirst(stock+"put_back kube-apiserver"), s.awaitAPI); err != nil {
		return err
	}

	r[byLimit] = r[limitRestore].then(r[limitEtcd]).then(r[limitAPI])
	return s.checkData(ctx, s.nodes[:1])
}

// question is the prompt that follows the plan of etcdha recover.
const question = "Type yes: "

// recover runs etcdha recover on a terminal, and approves its plan. Its steps appear in the progress.
func (s *site) recover(ctx context.Context, r round) error {
	line := "etcdha recover --hosts=cp1,cp2,cp3 --identity=/share/key.txt --encrypt-to=" + s.recipient
	cmd := s.nodes[0].Command(ctx, prelude+"NO_COLOR=1 script -qec '"+line+"' /dev/null")
	keyboard, inErr := cmd.StdinPipe()
	screen, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return err
	}

	lines := newScreen(screen)
	asks := func() bool { return s.showUntilQuestion(lines) }
	began := time.Now()
	if !asks() {
		return errors.Join(errors.New("etcdha recover ended without a question"), cmd.Wait())
	}
	r[planning] = usage{wall: time.Since(began)}

	return s.watch(ctx, r, byRecover, func(context.Context) error {
		_, err := io.WriteString(keyboard, "yes\n")
		if asks() {
			err = errors.Join(errors.New("it needs a second plan"), cmd.Cancel())
		}
		return errors.Join(err, cmd.Wait())
	})
}

// newScreen returns a scanner of lines, for which the question also ends a line.
func newScreen(r io.Reader) *bufio.Scanner {
	lines := bufio.NewScanner(r)
	lines.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		return bufio.ScanLines(data, atEOF || bytes.HasSuffix(data, []byte(question)))
	})
	return lines
}

// showUntilQuestion prints lines as progress. It returns false if they end without a question.
func (s *site) showUntilQuestion(lines *bufio.Scanner) bool {
	for lines.Scan() {
		s.o.progress("    %s", lines.Text())
		if strings.HasSuffix(lines.Text(), question) {
			return true
		}
	}
	return false
}

// watch runs a recovery, records when the API answers and when all members vote, and checks the data.
func (s *site) watch(ctx context.Context, r round, name string, recovery action) error {
	votes := make(round) // r is in use meanwhile
	group, running := errgroup.WithContext(ctx)
	group.Go(func() error { return s.clock(running, r, name, s.awaitAPI) })
	group.Go(func() error { return s.clock(running, votes, name+untilVotes, s.awaitVoters) })
	group.Go(func() error { return recovery(running) })
	if err := group.Wait(); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	r[name+untilVotes] = votes[name+untilVotes]
	return s.checkData(ctx, s.nodes)
}

// clock records how long some actions take.
func (s *site) clock(ctx context.Context, r round, name string, actions ...action) error {
	began := time.Now()
	if err := inOrder(ctx, actions...); err != nil {
		return err
	}
	r[name] = usage{wall: time.Since(began)}
	s.o.progress("%s: %.1f s", name, r[name].wall.Seconds())
	return nil
}

func printOutage(w io.Writer, data shape, rounds []round) {
	took := func(name string) float64 {
		return median(each(rounds, func(r round) float64 { return r[name].wall.Seconds() }))
	}
	fmt.Fprintf(w, "\nThree nodes, a db of %d MiB with %d keys; medians of %d rounds.\n\n", data.size>>20, data.keys, len(rounds))
	fmt.Fprint(w, "| from the approval | until `kubectl` answers | times the limit | until three members vote |\n|---|---|---|---|\n")
	for _, name := range []string{byRecover, byOneFirst, byAllAtOnce} {
		ratio := median(each(rounds, func(r round) float64 { return r[name].wall.Seconds() / r[byLimit].wall.Seconds() }))
		fmt.Fprintf(w, "| %s | %.1f s | %.2f | %.1f s |\n", name, took(name), ratio, took(name+untilVotes))
	}
	fmt.Fprintf(w, "| %s | %.1f s | 1.00 | |\n", byLimit, took(byLimit))
	for _, name := range []string{limitRestore, limitEtcd, limitAPI} {
		fmt.Fprintf(w, "| - %s | %.1f s | | |\n", name, took(name))
	}
	fmt.Fprintf(w, "\nBefore its question, `recover` took %.1f s to observe the hosts, and to fetch and verify the backup.\n", took(planning))
}
