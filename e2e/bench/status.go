package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/status/jobname"
)

// hoursOfAYear is the number of backups for the default of -keys.
const hoursOfAYear = 8760

// usualSingles is the mean number of segments that wait for their merge: the newest 16, half of the next 64, and half a listing period.
const usualSingles = 54

// measureStatus measures etcdha status and the start of a daemon, with many backups in a remote store.
func (t *tools) measureStatus(ctx context.Context, w io.Writer) error {
	backups := max(2, hoursOfAYear*t.o.usual.keys/keysOfADay)
	return t.withInstallation(ctx, false, every(time.Hour, 1, backups-2), func(in *installation) error {
		without := []round{{}}
		first := in.remote("`status` before a job has stored a bundle", false, in.status)
		if err := t.measure(ctx, without, nil, []job{first}); err != nil {
			return err
		}
		if err := in.catchUp(ctx); err != nil {
			return err
		}
		rounds, jobs := t.o.newRounds(), []job{
			in.remote("`status`", false, in.status), in.remote("start of the daemon", false, in.start),
			in.remote("`status` with a capture", true, in.status), in.remote("start of the daemon with a capture", true, in.start),
		}
		if err := t.measure(ctx, rounds, nil, jobs); err != nil {
			return err
		}
		fmt.Fprintf(w, "\n%d backups, %s away; medians of %d rounds.\n\n", backups, roundTrip, len(rounds))
		fmt.Fprint(w, "| | time | of the first row | requests | of these, listings |\n|---|---|---|---|---|\n")
		printStatus(w, first, without, without[0][first.name].wall)
		for _, j := range jobs {
			printStatus(w, j, rounds, without[0][first.name].wall)
		}
		return nil
	})
}

func printStatus(w io.Writer, j job, rounds []round, reference time.Duration) {
	of := func(figure func(usage) float64) float64 {
		return median(each(rounds, func(r round) float64 { return figure(r[j.name]) }))
	}
	lists := func(u usage) float64 {
		return float64(len(where(u.requests, func(r *request) bool { return r.isList })))
	}
	fmt.Fprintf(w, "| %s | %.1f s | %.2f | %.0f | %.0f |\n", j.name, of(seconds.ours), of(seconds.ours)/reference.Seconds(),
		of(func(u usage) float64 { return float64(len(u.requests)) }), of(lists))
}

func where(requests []*request, wanted func(*request) bool) []*request {
	return slices.DeleteFunc(slices.Clone(requests), func(r *request) bool { return !wanted(r) })
}

// catchUp leaves the store as a running daemon would: with a bundle, a change log, and no job that is due.
func (in *installation) catchUp(ctx context.Context) error {
	c := in.cluster
	c.CaptureInterval = quickInterval
	w, err := in.newWorker(c)
	if err != nil {
		return err
	}
	defer w.Close()
	err = in.runJob(ctx, w, jobname.Snapshot)
	for _, j := range c.Jobs {
		if j.Name != jobname.Snapshot {
			err = errors.Join(err, in.recordJob(ctx, w, j.Name, in.now().Truncate(time.Second)))
		}
	}
	return errors.Join(err, in.capture(ctx, w, usualSingles))
}

// remote returns a job that calls do with a configuration, and counts its requests. No prune removes the backups meanwhile.
func (in *installation) remote(name string, captures bool, do func(context.Context, string) (usage, error)) job {
	return job{name: name, do: func(ctx context.Context) (usage, error) {
		written, err := os.ReadFile(in.file)
		changes := []string{"127.0.0.1:2391", "unix://" + in.path("socket"), "keep: {", "keep: {within: 60w, "}
		if !captures {
			changes = append(changes, "capture: true", "", "captureInterval:", "#", "moments: 3d, ", "")
		}
		file := in.file + ".changed"
		if err := errors.Join(err, os.WriteFile(file, []byte(strings.NewReplacer(changes...).Replace(string(written))), 0o600)); err != nil {
			return usage{}, err
		}
		in.meter.take()
		in.meter.isFar.Store(true)
		defer in.meter.isFar.Store(false)
		used, err := do(ctx, file)
		used.requests = append(used.requests, in.meter.take()...)
		return used, err
	}}
}

// status accepts warnings, since no daemon runs.
func (in *installation) status(ctx context.Context, file string) (usage, error) {
	return measure(ctx, pipeline{{"sh", "-c", `"$0" status --config "$1" || [ $? = 13 ]`, in.etcdha, file}}, environment(in.dir))
}

// start measures the time until the metrics have the store. The requests are those until the first second without any.
func (in *installation) start(ctx context.Context, file string) (used usage, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	began := time.Now()
	daemon, err := pipeline{{in.etcdha, "daemon", "--config", file, "--leader-elect=false"}}.start(ctx, environment(in.dir))
	if err != nil {
		return used, err
	}
	defer func() { err = errors.Join(err, daemon.cmds[0].Process.Signal(os.Interrupt), daemon.wait()) }()
	for err == nil && !bytes.Contains(in.metrics(ctx), []byte("store_last_read_timestamp_seconds{")) {
		err = timer.Sleep(ctx, 50*time.Millisecond)
	}
	used.wall = time.Since(began)
	for more := in.meter.take(); len(more) > 0 && err == nil; more = in.meter.take() {
		used.requests, err = append(used.requests, more...), timer.Sleep(ctx, time.Second)
	}
	return used, err
}

// metrics returns nothing while the daemon does not answer.
func (in *installation) metrics(ctx context.Context) []byte {
	dial := func(context.Context, string, string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", in.path("socket"))
	}
	client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, Timeout: 5 * time.Second}
	response, err := client.Get("http://localhost/metrics")
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return text
}
