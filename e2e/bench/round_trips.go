package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// manyBackups is the number of backups for the default of -keys.
const manyBackups = 2000

const changedLease = "/registry/leases/kube-node-lease/node-1"

// reader is a command that reads the catalog of backups.
type reader struct {
	name    string
	command []string

	// until, if set, recognizes the first request that no longer counts.
	until func(*request) bool
}

// count is what a reader has asked of the store.
type count struct{ trips, requests int }

func (c count) String() string { return fmt.Sprintf("%d (%d)", c.trips, c.requests) }

// measureRoundTrips counts how often each command waits for a bucket with many backups. Counts need only one round.
func (t *tools) measureRoundTrips(ctx context.Context, w io.Writer) error {
	backups := max(20, manyBackups*t.o.usual.keys/keysOfADay) // fewer backups get no bundle
	return t.withInstallation(ctx, false, every(time.Hour, 1, backups-2), func(in *installation) error {
		revision, err := in.saveChanges(ctx)
		if err != nil {
			return err
		}
		readers := in.readers(revision)

		without, err := in.countAll(ctx, readers)
		if err != nil {
			return err
		}
		if _, err := in.runLine(ctx, in.once("snapshot")); err != nil { // writes the bundle
			return err
		}
		with, err := in.countAll(ctx, readers)
		if err != nil {
			return err
		}

		fmt.Fprintf(w, "\n%d backups; round trips in a row, and requests in parentheses.\n\n", backups)
		fmt.Fprint(w, "| command | with the bundle | without it |\n|---|---|---|\n")
		for i, r := range readers {
			fmt.Fprintf(w, "| %s | %s | %s |\n", r.name, with[i], without[i])
		}
		return nil
	})
}

// saveChanges takes a backup after some changes, and returns a revision that only this backup has. The changes renew a Lease,
// from which snapshot log learns the time.
func (in *installation) saveChanges(ctx context.Context) (revision int64, err error) {
	const lease = `{"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "spec": {"renewTime": %q}}`

	for _, age := range []time.Duration{20 * time.Minute, time.Minute, 0} {
		renewed := time.Now().Add(-age).UTC().Format(metav1.RFC3339Micro)
		put, err := in.member.client.Put(ctx, changedLease, fmt.Sprintf(lease, renewed))
		if err != nil {
			return 0, err
		}
		revision = put.Header.Revision - 1
	}

	_, err = in.runLine(ctx, in.line("snapshot", "save"))
	return revision, err
}

// readers returns the rows of the table. The job comes last, because it ends by writing the bundle.
func (in *installation) readers(revision int64) []reader {
	rev, restored := strconv.FormatInt(revision, 10), in.path("restored")
	records := []string{"--include=*/manifest.*", "--include=*/reports/*", "s3://" + bucket + "/etcd/*", restored + "/"}

	return []reader{
		{name: "s5cmd, which copies the same records", command: append([]string{in.s5cmd, "cp"}, records...)},
		{name: "`snapshot list`", command: in.line("snapshot", "list")},
		{name: "`restore latest`", command: in.line("restore", "latest", "--data-dir", restored)},
		{name: "`restore --rev`", command: in.line("restore", "--rev", rev, "--data-dir", restored)},
		{name: "`snapshot log --since`", command: in.line("snapshot", "log", "--since", "10m")},
		{name: "`snapshot extract --before`", command: in.line("snapshot", "extract", "--before", rev, "--prefix", changedLease)},
		{name: "`audit`", command: in.line("audit")},
		{name: "the plan of `snapshot prune`", command: in.line("snapshot", "prune")},
		{name: "`snapshot copy --all` with nothing to copy", command: in.line("snapshot", "copy", "--all", "--to", in.storeURL("copies"))},
		{name: "the job `verify-sample`, until it has chosen", command: in.once("verify-sample"), until: readsData},
	}
}

func readsData(r *request) bool { return r.method == http.MethodGet && strings.Contains(r.key, "/db.") }

// line returns a command of etcdha that uses the configuration.
func (in *installation) line(args ...string) []string {
	return slices.Concat([]string{in.etcdha}, args, []string{"--config", in.file})
}

func (in *installation) once(job string) []string {
	return in.line("daemon", "--once", job, "--leader-elect=false")
}

func (in *installation) runLine(ctx context.Context, command []string) (usage, error) {
	return measure(ctx, pipeline{command}, append(environment(in.dir), in.metered.env()...))
}

// countAll gives the second store all backups of the first, and then runs each reader.
func (in *installation) countAll(ctx context.Context, readers []reader) (counts []count, err error) {
	copies := in.metered.path("copies")
	if err := os.RemoveAll(copies); err != nil {
		return nil, err
	}
	if _, err := in.runLine(ctx, []string{"cp", "-al", in.metered.path("etcd"), copies}); err != nil {
		return nil, err
	}

	for _, r := range readers {
		c, err := in.countTrips(ctx, r)
		if err != nil {
			return nil, err
		}
		in.o.progress("%s: %s", r.name, c)
		counts = append(counts, c)
	}
	return counts, nil
}

func (in *installation) countTrips(ctx context.Context, r reader) (c count, err error) {
	in.meter.take()
	in.meter.lockstep.Store(newLockstep(quietTime))
	defer in.meter.lockstep.Store(nil)

	if _, err := in.runLine(ctx, r.command); err != nil {
		return c, err
	}

	for _, request := range in.meter.take() {
		if r.until != nil && r.until(request) {
			break
		}
		c = count{trips: request.trip, requests: c.requests + 1}
	}
	return c, os.RemoveAll(in.path("restored"))
}
