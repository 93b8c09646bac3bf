package jobs

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/restore/rehearsal"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status/jobname"
)

var _ = register(jobname.Rehearse, deferrable((*Worker).rehearse))

// rehearse test-restores the newest backup of each store, and then the changes captured after that backup. It covers
// every store, because only the remote stores survive the loss of this host.
func (w *Worker) rehearse(ctx context.Context, run cronjobs.Run) (string, error) {
	return w.forEachStore(ctx, run, func(ctx context.Context, v *openedStore) (string, error) {
		if _, err := v.listChecked(ctx); err != nil {
			return "", err
		}
		b, err := w.chooseToRehearse(ctx, run, v)
		if err != nil {
			return "", err
		}

		summary, err := w.rehearseOnce(ctx, run, v, b)
		if err != nil {
			return "", err
		}

		changes, err := w.rehearseChanges(ctx, run, v, b)
		return summary + changes, err
	})
}

// chooseToRehearse returns the newest backup. A retry keeps the earlier choice while that backup exists, because only its report may
// have failed.
func (w *Worker) chooseToRehearse(ctx context.Context, run cronjobs.Run, v *openedStore) (*snapshot.Backup, error) {
	b, err := cronjobs.Step(run, v.step("choose", snapshot.Latest), func() (*snapshot.Backup, error) { return w.latest(ctx, v) })
	if err != nil || run.Attempt <= 1 {
		return b, err
	}

	if gone, err := v.Gone(ctx, b); !gone {
		return b, err
	}
	return w.latest(ctx, v)
}

// rehearseOnce rehearses the latest backup, unless an earlier attempt has done so.
func (w *Worker) rehearseOnce(ctx context.Context, run cronjobs.Run, v *openedStore, b *snapshot.Backup) (string, error) {
	switch id, err := w.findRehearsed(ctx, v, b, run.Slot); {
	case err != nil:
		return "", err
	case id != "":
		return id + " was already rehearsed in an earlier attempt", nil
	}

	began := w.Now()
	if err := w.rehearseOne(ctx, run, v, b); err != nil {
		return "", fmt.Errorf("backup %s: %w", b.ID, err)
	}
	return fmt.Sprintf("%s restored and compared in %.1f s", b.ID, w.Now().Sub(began).Seconds()), nil
}

// findRehearsed returns the id of a backup that has passed a rehearsal since slot, the run's scheduled time. It returns
// "" if there is none. The candidates are the backup latest, and the backups taken since slot from the same history
// (lineage) of the cluster.
func (w *Worker) findRehearsed(ctx context.Context, v *openedStore, latest *snapshot.Backup, slot time.Time) (string, error) {
	all, err := v.Index(ctx)
	if err != nil {
		return "", err
	}

	for _, l := range slices.Backward(all) {
		began, ok := l.Began()
		isRecent := l.ID == latest.ID || !began.Before(slot)
		isCandidate := ok && l.Lineage == latest.Cluster.Lineage && isRecent
		if !isCandidate || l.ReportedAt(snapshot.ReportRehearsal).Before(slot) {
			continue
		}

		b, err := v.Read(ctx, l)
		if err != nil {
			continue // if the newest backup is unreadable, its rehearsal reports the error
		}

		r, err := v.LatestReport(ctx, b, snapshot.ReportRehearsal)
		hasPassed := err == nil && r != nil && r.Passed
		if hasPassed && w.RequiresKeys {
			hasPassed = source.CheckKeys(r.Checks) == nil // or the retry of a failed run would succeed
		}
		if hasPassed && !r.Time.Before(slot) && !w.isFuture(r.Time) {
			return b.ID, nil
		}
	}
	return "", nil
}

// latest returns the newest backup from the cluster's current history (lineage). If the store has backups from several
// histories, latest queries etcd to find out which history is current.
func (w *Worker) latest(ctx context.Context, v *openedStore) (*snapshot.Backup, error) {
	var connectErr error
	live := func(ctx context.Context) *pb.StatusResponse {
		cluster, err := w.connect(ctx)
		if err != nil {
			connectErr = err
			return nil
		}
		defer cluster.Close()
		return cluster.Newest().Status
	}

	choice, err := w.singleSource(v.Catalog).Choose(ctx, source.Query{Ref: snapshot.Latest, Live: live})
	if err == nil {
		for _, p := range choice.Passed {
			w.Log.Warn("skipped a backup", "store", v.name, "reason", p.Reason)
		}
		v.WarnOfSuspicious(snapshot.Latest, choice.Backup, choice.Later)
		return choice.Backup, nil
	}

	if connectErr != nil {
		err = fmt.Errorf(
			"the store has backups from several lineages (histories of the cluster), and etcd cannot be queried to find the current one: %w",
			connectErr)
	}
	return nil, err
}

// singleSource returns a restore source that consists of only one store. A real restore may use any of the stores, so
// each store must pass a rehearsal on its own.
func (w *Worker) singleSource(catalog *snapshot.Catalog) *source.Stores {
	return &source.Stores{Open: []source.Store{{URL: catalog.Store.String(), Catalog: catalog}}, Log: w.Log}
}

// rehearseOne rehearses one backup and stores a report. If only the report fails, a retry does not restore the backup again.
func (w *Worker) rehearseOne(ctx context.Context, run cronjobs.Run, v *openedStore, b *snapshot.Backup) error {
	checks, err := cronjobs.Step(run, v.step("rehearse", b.ID), func() (snapshot.Checks, error) {
		o := w.rehearsalOptions()
		o.Keys = b.TotalKeys
		if err := o.CheckHost(ctx, b.DB.Size, b.DB.Size); err != nil { // fail before downloading the backup
			return nil, err
		}

		checks, logs, err := source.FromBackup(v.Catalog, b, w.Now).Rehearse(ctx, o)
		w.keepLogs(v.name, logs)
		return checks, err
	})
	if err != nil {
		return err
	}

	err = v.conclude(ctx, run, b, snapshot.Report{Kind: snapshot.ReportRehearsal, Time: w.Now(), Checks: checks, Etcdha: w.Version})
	if err != nil {
		return err
	}

	if w.RequiresKeys {
		return fail.WithHint(source.CheckKeys(checks), "%s", installer.KeepKeys)
	}
	return nil
}

// keepLogs gives the member logs of a failed rehearsal fixed names, so that the next failed rehearsal overwrites them.
// Otherwise they would fill the spool directory over time.
func (w *Worker) keepLogs(store string, logs []string) {
	for _, name := range logs {
		member := name[strings.LastIndexByte(name, '-')+1:] // for example "m1.log"
		kept := filepath.Join(filepath.Dir(name), "etcdha-rehearsal-"+w.cluster.Name+"-"+store+"-"+member)
		if err := os.Rename(name, kept); err != nil {
			kept = name
		}
		w.Log.Info("kept the log of a member", "file", kept)
	}
}

func (w *Worker) rehearsalOptions() rehearsal.Options {
	r := w.cluster.Rehearsal
	command := w.MemberCommand
	if r.Etcd != "" {
		command = []string{r.Etcd}
	}

	return rehearsal.Options{
		Members: r.Members, Command: command, Dir: w.SpoolDir, Kubernetes: r.Kubernetes,
		Now: w.Now, Random: w.Random, Log: w.Log, OnCheck: w.reportEncryption,
	}
}

// reportEncryption passes the result of a rehearsal's encryption check to OnEncryption. Without that callback, it logs
// missing keys, unless they fail the job.
func (w *Worker) reportEncryption(check snapshot.Check) {
	switch {
	case check.Name != snapshot.RungEncryption:
	case w.OnEncryption != nil:
		w.OnEncryption(check)
	case check.LacksKeys && !w.RequiresKeys:
		w.Log.Warn("if this backup is restored on a new host, that host will be unable to decrypt some Kubernetes objects",
			"reason", check.Detail, "hint", installer.KeepKeys)
	}
}
