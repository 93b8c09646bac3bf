package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
)

// rates are the puts a second that are offered. Two cores can sustain the first rate, and are saturated by the second.
var rates = []int{2500, 10_000}

func turnName(rate int, captured bool) string {
	return fmt.Sprintf("%d puts a second, captured: %t", rate, captured)
}

// measureCapture measures what a capture costs the writers of a member, and how far it lags behind them.
func (t *tools) measureCapture(ctx context.Context, w io.Writer) error {
	var jobs []job
	for _, rate := range rates {
		for _, captured := range []bool{false, true} {
			jobs = append(jobs, job{
				name: turnName(rate, captured), clear: []string{t.path("store")},
				do: func(ctx context.Context) (usage, error) { return t.turn(ctx, rate, captured) },
			})
		}
	}
	rounds := t.o.newRounds()
	if err := t.measure(ctx, rounds, nil, jobs); err != nil {
		return err
	}
	printCapture(w, t.o, rounds)
	return nil
}

// turn lets the writers write to a new member, so that no turn inherits the db of another one. Of the result, cpu and
// anon are those of the capture.
func (t *tools) turn(ctx context.Context, rate int, captured bool) (used usage, err error) {
	m, err := startMember(ctx, t.o, t.dir, base)
	if err != nil {
		return used, fmt.Errorf("start member: %w", err)
	}
	defer func() { err = errors.Join(err, m.close()) }()

	var c *capture
	if captured {
		if c, err = t.startCapture(ctx, m); err != nil {
			return used, err
		}
		defer func() {
			var stopErr error
			used.anon, stopErr = c.stop()
			err = errors.Join(err, stopErr)
		}()
	}

	before := m.cpu()
	puts, err := m.offer(ctx, rate, t.o.turn)
	if err != nil {
		return used, err
	}

	used = usage{wall: t.o.turn, load: summarize(puts)}
	if captured {
		used.load.lags, err = c.lags(ctx, puts)
		used.cpu = processCPU(c.pid) - c.startCPU
	}
	used.member = m.cpu() - before
	return used, err
}

// capture is a running etcdha snapshot capture.
type capture struct {
	*arrivals
	pid      int
	startCPU time.Duration
	stop     func() (peakMemory int64, err error)
}

// startCapture returns when the capture has taken its backup and has stored a first segment.
func (t *tools) startCapture(ctx context.Context, m *member) (*capture, error) {
	store := t.path("store")
	if err := os.Mkdir(store, 0o700); err != nil {
		return nil, err
	}

	command := append([]string{t.etcdha, "snapshot", "capture", "--store", store, "--encrypt-to", t.recipient}, m.connectionFlags()...)
	r, err := pipeline{command}.start(ctx, environment(t.dir))
	if err != nil {
		return nil, err
	}

	done, peak := make(chan struct{}), make(chan int64)
	go func() { peak <- watchMemory(r.pids(), done) }()
	c := &capture{arrivals: watchArrivals(store, done), pid: r.pids()[0], stop: func() (int64, error) {
		err := errors.Join(r.cmds[0].Process.Signal(os.Interrupt), r.wait())
		close(done)
		return <-peak, err
	}}

	if _, err := c.of(ctx, 0); err != nil {
		_, stopErr := c.stop()
		return nil, errors.Join(err, stopErr)
	}
	c.startCPU = processCPU(c.pid)
	return c, nil
}

func printCapture(w io.Writer, o *options, rounds []round) {
	fmt.Fprintf(w, "\nPuts of 1 KiB by %d writers, in turns of %s; medians of %d rounds.\n\n| puts a second that are offered |",
		writers, o.turn, len(rounds))
	for _, rate := range rates {
		fmt.Fprintf(w, " %d |", rate)
	}
	fmt.Fprint(w, "\n|---|", strings.Repeat("---|", len(rates)))
	for _, row := range captureRows {
		fmt.Fprintf(w, "\n| %s |", row.name)
		for _, rate := range rates {
			fmt.Fprintf(w, " %s |", row.cell(rounds, turnName(rate, false), turnName(rate, true)))
		}
	}
	fmt.Fprintln(w)
}

// cell returns a cell of the table from the jobs without and with a capture.
type cell func(rounds []round, without, with string) string

var captureRows = []struct {
	name string
	cell cell
}{
	{"puts a second, without and with the capture",
		both("%.0f, %.0f", func(u usage) float64 { return float64(u.load.puts) / u.wall.Seconds() })},
	{"throughput lost (lowest and highest round)", throughputLost},
	{"99th percentile of a put, without and with", both("%.0f, %.0f ms", func(u usage) float64 { return 1000 * u.load.latency.Seconds() })},
	{"CPU of the member for 10,000 puts, without and with", both("%.2f, %.2f s", func(u usage) float64 { return u.forPuts(u.member) })},
	{"CPU of the capture for 10,000 puts", func(rounds []round, _, with string) string {
		return fmt.Sprintf("%.2f s", median(each(rounds, func(r round) float64 { return r[with].forPuts(r[with].cpu) })))
	}},
	{"its peak of anonymous memory", func(rounds []round, _, with string) string { return fmt.Sprintf("%d MiB", peakMemory(rounds, with)) }},
	{"lag of all puts, 50th and 99th percentile", lag},
}

// forPuts returns the CPU seconds per 10,000 puts of a turn.
func (u usage) forPuts(cpu time.Duration) float64 {
	return cpu.Seconds() * 10_000 / float64(u.load.puts)
}

func both(format string, figure func(usage) float64) cell {
	return func(rounds []round, without, with string) string {
		of := func(job string) float64 { return median(each(rounds, func(r round) float64 { return figure(r[job]) })) }
		return fmt.Sprintf(format, of(without), of(with))
	}
}

func throughputLost(rounds []round, without, with string) string {
	lost := each(rounds, func(r round) float64 { return 100 - 100*float64(r[with].load.puts)/float64(r[without].load.puts) })
	return fmt.Sprintf("%.1f %% (%.1f, %.1f)", median(lost), slices.Min(lost), slices.Max(lost))
}

func lag(rounds []round, _, with string) string {
	var lags []time.Duration
	for _, r := range rounds {
		lags = append(lags, r[with].load.lags...)
	}
	return fmt.Sprintf("%.2f, %.2f s", percentile(lags, 50).Seconds(), percentile(lags, 99).Seconds())
}
