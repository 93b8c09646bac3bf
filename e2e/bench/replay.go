package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/file"
	"github.com/etcdha/etcdha/storage/seal"
)

// keysOfADay is the value of -keys for which the log is a whole day, and the smaller db has 200 MiB.
const keysOfADay = 1_000_000

// measureReplay measures how fast the encrypted log of a cluster with 100 nodes is restored and listed, from a remote store.
func (t *tools) measureReplay(ctx context.Context, w io.Writer) (err error) {
	dir, err := os.MkdirTemp(t.dir, "")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	near, err := startGateway(ctx, t.o, dir, false)
	if err != nil {
		return err
	}
	defer near.close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer l.Close()
	go forwardSlowly(l, strings.TrimPrefix(near.endpoint, "https://"))
	far := *near
	far.endpoint = "https://" + l.Addr().String()

	var jobs []job
	segments, keys := segmentsPerDay*t.o.usual.keys/keysOfADay, t.o.usual.keys/8
	for _, keys := range []int{keys, 10 * keys} {
		prefix := fmt.Sprint("keys-", keys)
		b, err := t.makeStore(ctx, near, prefix, shape{keys: keys, valueSize: t.o.usual.valueSize}, segments)
		if err != nil {
			return err
		}
		jobs = append(jobs, t.replayJobs(&far, prefix, b)...)
	}
	rounds := t.o.newRounds()
	if err = t.measure(ctx, rounds, nil, jobs); err == nil {
		printReplay(w, segments, jobs, rounds)
	}
	return err
}

func (t *tools) replayJobs(g *gateway, prefix string, b *snapshot.Backup) (jobs []job) {
	restored := t.path("now.etcd")
	for _, args := range [][]string{
		{"restore", "now", "--data-dir", restored},
		{"restore", b.ID, "--data-dir", restored},
		{"snapshot", "log", "--since", b.Finished.Format(time.RFC3339Nano)},
	} {
		jobs = append(jobs, job{
			name:  fmt.Sprintf("`%s %s`, db of %d MiB", args[0], strings.Replace(args[1], b.ID, "ID", 1), b.DB.Size>>20),
			steps: []pipeline{{slices.Concat([]string{t.etcdha}, args, []string{"--store", g.url(prefix), "--identity", t.identity})}},
			env:   g.env(), clear: []string{restored},
		})
	}
	return jobs
}

// makeStore puts a backup of some data below a prefix, and a log that continues it.
func (t *tools) makeStore(ctx context.Context, g *gateway, prefix string, data shape, segments int) (*snapshot.Backup, error) {
	dir, sealing := t.path(prefix), seal.Options{Recipients: new(seal.Recipients)}
	if err := sealing.Recipients.Add(t.recipient); err != nil {
		return nil, err
	}
	if err := t.saveCompacted(ctx, data, dir); err != nil {
		return nil, err
	}

	store, err := file.Open(ctx, &url.URL{Scheme: "file", Path: dir}, false)
	if err != nil {
		return nil, err
	}
	b, err := (&snapshot.Catalog{Store: store, Cluster: "default"}).Resolve(ctx, snapshot.Latest, nil)
	if err != nil {
		return nil, err
	}

	t.o.progress("writing a log with %d segments", segments)
	log := new(memoryStore)
	if err := writeLog(ctx, log, b, segments, sealing); err != nil {
		return nil, err
	}
	if err := log.copyTo(ctx, store); err != nil {
		return nil, err
	}

	_, err = t.run(ctx, nil, job{
		steps: []pipeline{{{t.s5cmd, "cp", dir + "/", "s3://" + bucket + "/" + prefix + "/"}}},
		env:   g.env(),
		clear: []string{dir},
	})
	return b, err
}

// saveCompacted takes a backup without history into a directory.
func (t *tools) saveCompacted(ctx context.Context, data shape, dir string) (err error) {
	m, err := startMember(ctx, t.o, t.dir, data)
	if err != nil {
		return fmt.Errorf("start member: %w", err)
	}
	defer func() { err = errors.Join(err, m.close()) }()
	last, err := m.client.Put(ctx, "compact_rev_key", "")
	if err == nil {
		_, err = m.client.Compact(ctx, last.Header.Revision, clientv3.WithCompactPhysical())
	}
	if err == nil {
		_, err = t.run(ctx, nil, job{steps: t.save(m, "stream", "--store", dir, "--encrypt-to", t.recipient)})
	}
	return err
}

func printReplay(w io.Writer, segments int, jobs []job, rounds []round) {
	fmt.Fprintf(w, "\n%d revisions in %d segments; medians of %d rounds.\n\n", segments*revisionsPerSegment, segments, len(rounds))
	fmt.Fprint(w, "| command | time | of the first row | CPU | peak of anonymous memory |\n|---|---|---|---|---|\n")
	for _, j := range jobs {
		took := func(r round) float64 { return r[j.name].wall.Seconds() }
		ratio := func(r round) float64 { return took(r) / r[jobs[0].name].wall.Seconds() }
		cpu := func(r round) float64 { return r[j.name].cpu.Seconds() }
		fmt.Fprintf(w, "| %s | %.1f s | %.2f | %.1f s | %d MiB |\n",
			j.name, median(each(rounds, took)), median(each(rounds, ratio)), median(each(rounds, cpu)), peakMemory(rounds, j.name))
	}
}
