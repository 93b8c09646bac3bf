package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/timer"
)

// cost is what the service takes from a node, in bytes, and what a writer notices.
type cost struct {
	backup, spool, memory int64
	alone, slowest        time.Duration // the slowest write without and with the service
}

// serviceJobs are the jobs of etcdha init that cost the most. The benchmark runs them one after the other, as their schedules do.
var serviceJobs = []string{"snapshot", "verify", "rehearse"}

// measureService measures the configuration of etcdha init, with a directory as its store, beside a client that writes.
func (t *tools) measureService(ctx context.Context, w io.Writer) error {
	fmt.Fprintf(w, "\nMedians of %d rounds.\n", t.o.rounds)
	fmt.Fprint(w,
		"\n| database | one backup | temporary disk space | peak memory | slowest write | without etcdha |\n|---|---|---|---|---|---|\n")

	for _, keys := range []int{t.o.usual.keys / 15, t.o.usual.keys * 2 / 3} {
		s := shape{keys: max(keys, sharePart), valueSize: t.o.usual.valueSize}
		costs := make([]cost, t.o.rounds)

		err := t.withMember(ctx, &s, func(m *member) error {
			for i := range costs {
				if err := t.serve(ctx, m, &costs[i]); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}

		printCosts(w, s.size, costs)
	}
	return nil
}

// printCosts prints the medians of the rounds as one row. db is the size of the database in bytes.
func printCosts(w io.Writer, db int64, costs []cost) {
	var backup, spool, memory, slowest, alone []float64
	for _, c := range costs {
		backup = append(backup, float64(c.backup>>20))
		spool = append(spool, float64(c.spool>>20))
		memory = append(memory, float64(c.memory>>20))
		slowest = append(slowest, c.slowest.Seconds())
		alone = append(alone, c.alone.Seconds())
	}

	fmt.Fprintf(w, "| %d MiB | %.0f MiB | %.0f MiB | %.0f MiB | %.2f s | %.2f s |\n",
		db>>20, median(backup), median(spool), median(memory), median(slowest), median(alone))
}

// initService returns the configuration of a control-plane node, in a directory of its own.
func (t *tools) initService(ctx context.Context, m *member) (config string, err error) {
	dir, err := os.MkdirTemp(t.dir, "service")
	if err != nil {
		return "", err
	}
	config = filepath.Join(dir, "config.yaml")
	line := []string{t.etcdha, "init", "--config", config, "--recovery-key", dir + "/key", "--store", dir + "/store"}
	if _, err := measure(ctx, pipeline{append(line, m.connectionFlags()...)}, environment(t.dir)); err != nil {
		return "", err
	}
	text, err := os.ReadFile(config)
	if err != nil {
		return "", err
	}
	// The user of the service cannot read the member's file.
	asOnNode := strings.NewReplacer("kubernetes: false", "kubernetes: true",
		"  stores: [main]\n", "  stores: [main]\n  snapshotFrom: stream\n")
	return config, os.WriteFile(config, []byte(asOnNode.Replace(string(text))), 0o600)
}

func (t *tools) serve(ctx context.Context, m *member, c *cost) (err error) {
	config, err := t.initService(ctx, m)
	if err != nil {
		return err
	}

	first, _ := filepath.Glob(filepath.Join(filepath.Dir(config), "store/*/*/snapshots/*/db*")) // the pattern is valid
	info, err := os.Stat(strings.Join(first, ""))
	if err != nil {
		return err
	}
	c.backup = info.Size()

	quiet := m.writeSteadily(ctx)
	err = timer.Sleep(ctx, 5*t.o.turn)
	if c.alone = quiet(); err != nil {
		return err
	}

	stop := m.writeSteadily(ctx)
	defer func() { c.slowest = stop() }()
	capture, err := pipeline{{t.etcdha, "snapshot", "capture", "--config", config}}.start(ctx, environment(t.dir))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, capture.cmds[0].Process.Signal(os.Interrupt), capture.wait()) }()

	for _, job := range serviceJobs {
		t.o.progress("job %s", job)
		if err := t.runJob(ctx, config, job, capture.pids()[0], c); err != nil {
			return err
		}
	}
	return nil
}

// runJob notes the peaks of a job and of the capture beside it. Other writers to the disk falsify the disk space.
func (t *tools) runJob(ctx context.Context, config, job string, capture int, c *cost) error {
	before, err := diskspace.Free(t.dir)
	if err != nil {
		return err
	}

	r, err := pipeline{{t.etcdha, "daemon", "--config", config, "--leader-elect=false", "--once", job}}.start(ctx, environment(t.dir))
	if err != nil {
		return err
	}
	pid, ended := r.pids()[0], make(chan error)
	go func() { ended <- r.wait() }()

	for {
		select {
		case err := <-ended:
			return err
		case <-time.After(5 * sampleInterval):
		}
		if free, err := diskspace.Free(t.dir); err == nil {
			c.spool = max(c.spool, before-free)
		}
		c.memory = max(c.memory, memoryWithChildren(strconv.Itoa(pid))+memoryWithChildren(strconv.Itoa(capture)))
	}
}

// memoryWithChildren returns the anonymous memory of a process and its descendants in bytes. An ended process has none.
func memoryWithChildren(pid string) int64 {
	status, _ := os.ReadFile("/proc/" + pid + "/status")
	anon := kilobytes(status, "RssAnon:")
	lists, _ := filepath.Glob("/proc/" + pid + "/task/*/children")
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		for child := range strings.FieldsSeq(string(children)) {
			anon += memoryWithChildren(child)
		}
	}
	return anon
}

// writeSteadily writes about 50 times a second, until stop returns the time of the slowest write.
func (m *member) writeSteadily(ctx context.Context) (stop func() time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	result := make(chan time.Duration)
	go func() {
		var slowest time.Duration
		for timer.Sleep(ctx, 20*time.Millisecond) == nil {
			start := time.Now()
			_, _ = m.client.Put(ctx, "/writer", "value") // a write that times out shows as a slow one
			slowest = max(slowest, time.Since(start))
		}
		result <- slowest
	}()
	return func() time.Duration {
		cancel()
		return <-result
	}
}
