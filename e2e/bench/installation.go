package main

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/jobs"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

// installation is what etcdha init sets up, with a member and a metered bucket.
type installation struct {
	*tools
	member  *member
	meter   *meter
	metered gateway // the S3 server, with the address of the meter
	file    string  // the configuration
	cluster config.Cluster
	ahead   atomic.Int64 // how far the clock of its workers is ahead, as a time.Duration
}

// withInstallation calls f with an installation that has an older backup of each age.
func (t *tools) withInstallation(ctx context.Context, isLocked bool, ages []time.Duration, f func(*installation) error) (err error) {
	dir, err := os.MkdirTemp(t.dir, "")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	g, err := startGateway(ctx, t.o, dir, isLocked)
	if err != nil {
		return err
	}
	defer g.close()

	in := &installation{tools: t, file: filepath.Join(dir, "config.yaml")}
	in.meter, err = startMeter(g)
	if err != nil {
		return err
	}
	defer in.meter.Close()
	in.metered = *g
	in.metered.endpoint = in.meter.URL

	in.member, err = startMember(ctx, t.o, dir, shape{keys: 100, valueSize: changeSize})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, in.member.close()) }()

	if err := in.initialize(ctx, isLocked); err != nil {
		return err
	}
	if err := in.addBackups(ctx, ages); err != nil {
		return err
	}
	return f(in)
}

// storeURL returns the URL of a store in the metered bucket.
func (in *installation) storeURL(prefix string) string {
	return in.metered.url(prefix) + "&ca-file=" + in.metered.caFile
}

func (in *installation) initialize(ctx context.Context, isLocked bool) error {
	store := in.storeURL("etcd")
	if isLocked {
		store += "&lock-mode=COMPLIANCE&lock-for=30d"
	}
	command := []string{in.etcdha, "init", "--store", store, "--config", in.file, "--recovery-key", in.file + ".key"}
	if _, err := in.runLine(ctx, append(command, in.member.connectionFlags()...)); err != nil {
		return err
	}
	file, err := config.Read(in.file, config.Options{})
	if err == nil {
		in.cluster = file.Clusters[0]
	}
	return err
}

// addBackups copies the first backup to earlier times. Each copy has the five objects of a backup of a kubeadm node. Every fifth has
// a report, as under the jobs of init.
func (in *installation) addBackups(ctx context.Context, ages []time.Duration) error {
	in.o.progress("storing %d backups", len(ages))
	configured := in.cluster.Stores[0]
	options := storage.OpenOptions{Now: time.Now, Random: rand.Reader, Secrets: configured.Secrets()}
	store, err := kinds.Open(ctx, configured.URL, false, options)
	if err != nil {
		return err
	}
	first, err := (&snapshot.Catalog{Store: store, Cluster: in.cluster.Name}).Resolve(ctx, snapshot.Latest, nil)
	if err != nil {
		return err
	}

	dir := path.Join(in.cluster.Name, first.Cluster.Lineage, "snapshots")
	stored, err := store.Open(ctx, path.Join(dir, first.ID, first.Stored.Name))
	if err != nil {
		return err
	}
	defer stored.Close()
	data, err := io.ReadAll(stored)
	if err != nil {
		return err
	}

	key, err := snapshot.ReadSignKey(in.cluster.Encryption.SignKeyFile)
	if err != nil {
		return err
	}

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(8)
	for i, age := range ages {
		m := *first.Manifest
		m.Started, m.Finished = m.Started.Add(-age), m.Finished.Add(-age)
		at := m.Started.Format("20060102T150405Z")
		m.ID = at + m.ID[len(at):]
		objects := map[string][]byte{m.Stored.Name: data, "files.tar.zst.age": {0}, "runbook.md": {0}, "manifest.json": asRecord(m)}
		objects["manifest.sig"] = ed25519.Sign(key, objects["manifest.json"])
		if name := "reports/" + at + "-stored-verification.json"; i%5 == 0 {
			objects[name] = asRecord(snapshot.Report{
				Format: snapshot.Format, Backup: m.ID, Kind: snapshot.ReportVerification, Name: name, Time: m.Finished, Passed: true,
			})
		}
		for name, content := range objects {
			group.Go(func() error { return store.Put(ctx, path.Join(dir, m.ID, name), bytes.NewReader(content)) })
		}
	}
	return group.Wait()
}

// asRecord encodes a manifest or a report as docs/store-format.md describes.
func asRecord(v any) []byte {
	body, _ := json.MarshalIndent(v, "", "  ") // neither type can fail
	body = bytes.TrimSuffix(body, []byte("\n}"))
	return fmt.Appendf(body, ",\n  \"sha256\": \"%x\"\n}\n", sha256.Sum256(body))
}

// every returns the multiples of a step, from first to last.
func every(step time.Duration, first, last int) (ages []time.Duration) {
	for n := first; n <= last; n++ {
		ages = append(ages, time.Duration(n)*step)
	}
	return ages
}

func (in *installation) now() time.Time { return time.Now().Add(time.Duration(in.ahead.Load())) }

// newWorker returns the part of a daemon that uses the store. The caller closes it.
func (in *installation) newWorker(c config.Cluster) (*jobs.Worker, error) {
	return jobs.New(c, jobs.Options{
		Instance: "bench", Version: "bench", SpoolDir: in.dir, MemberCommand: []string{filepath.Join(in.o.bin, "etcd37", "etcd")},
		Random: rand.Reader, Now: in.now, Log: slog.New(slog.DiscardHandler),
	})
}

// runJob runs a job and records it.
func (in *installation) runJob(ctx context.Context, w *jobs.Worker, name jobname.Name) error {
	slot := in.now().Truncate(time.Second)
	if _, err := w.Do(ctx, cronjobs.Run{Job: name, Slot: slot, Attempt: 1}); err != nil {
		return fmt.Errorf("job %s: %w", name, err)
	}
	return in.recordJob(ctx, w, name, slot)
}

func (in *installation) recordJob(ctx context.Context, w *jobs.Worker, name jobname.Name, slot time.Time) error {
	r := status.Record{Cluster: in.cluster.Name, Job: name, Slot: slot, Started: slot, Finished: in.now(), Passed: true, Etcdha: "bench"}
	return w.Add(ctx, r)
}

// quickInterval is the shortest interval of a capture.
const quickInterval = 100 * time.Millisecond

// capture captures some segments at [quickInterval]. Each has the bytes of the configured interval.
func (in *installation) capture(ctx context.Context, w *jobs.Worker, segments int) error {
	ctx, stop := context.WithTimeout(ctx, 5*time.Minute)
	var complete atomic.Int64
	group, ctx := errgroup.WithContext(ctx)

	group.Go(func() error {
		return w.Capture(ctx, cronjobs.CaptureRun{
			Store: in.cluster.Capture[0], MayAct: func() error { return nil },
			InTurn: func(ctx context.Context, save func(context.Context) error) error { return save(ctx) },
			Report: func(at time.Time, _, _ error) { complete.Store(at.UnixMicro()) },
		})
	})

	change := make([]byte, changesPerDay/int(day/in.cluster.CaptureInterval))
	var err error
	for n := 0; n < segments && err == nil; n++ {
		rand.Read(change)
		before := in.now().UnixMicro()
		_, err = in.member.client.Put(ctx, "change", string(change))
		for complete.Load() < before && ctx.Err() == nil {
			time.Sleep(time.Millisecond)
		}
	}

	stop()
	if ended := group.Wait(); err != nil {
		return errors.Join(err, ended)
	}
	return nil
}
