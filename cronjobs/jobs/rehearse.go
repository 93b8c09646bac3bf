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
	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/restore/rehearsal"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

var _ = does(jobname.Rehearse, deferrable((*Worker).rehearse))

// rehearse restores the newest backup of every store, and then its newest moment. When this host is lost, only the remote ones are left.
func (w *Worker) rehearse(ctx context.Context, run cronjobs.Run) (string, error) {
	return w.eachVault(ctx, func(ctx context.Context, v *vault) (string, error) {
		if _, err := v.index(ctx); err != nil {
			return "", err
		}
		b, err := w.latest(ctx, v)
		if err != nil {
			return "", err
		}
		summary, err := w.rehearseOnce(ctx, v, b, run.Slot)
		if err != nil {
			return "", err
		}
		changes, err := w.rehearseNow(ctx, v, b)
		return summary + changes, err
	})
}

// rehearseOnce rehearses the latest backup, unless an earlier attempt has done so.
func (w *Worker) rehearseOnce(ctx context.Context, v *vault, b *snapshot.Backup, slot time.Time) (string, error) {
	switch id, err := w.rehearsed(ctx, v, b, slot); {
	case err != nil:
		return "", err
	case id != "":
		return id + " was already rehearsed in an earlier attempt", nil
	}
	began := w.Now()
	if err := w.rehearseOne(ctx, v, b); err != nil {
		return "", fmt.Errorf("backup %s: %w", b.ID, err)
	}
	return fmt.Sprintf("%s restored and compared in %.1f s", b.ID, w.Now().Sub(began).Seconds()), nil
}

// rehearsed returns the id of a backup that passed a rehearsal since the slot, or "". It considers the latest backup,
// and those of the same lineage that are not older than the slot.
func (w *Worker) rehearsed(ctx context.Context, v *vault, latest *snapshot.Backup, slot time.Time) (string, error) {
	all, err := v.Index(ctx)
	if err != nil {
		return "", err
	}
	for _, l := range slices.Backward(all) {
		began, ok := l.Began()
		counts := ok && l.Lineage == latest.Cluster.Lineage && (l.ID == latest.ID || !began.Before(slot))
		if !counts || l.ReportedAt(snapshot.ReportRehearsal).Before(slot) {
			continue
		}
		b, err := v.Read(ctx, l)
		if err != nil {
			continue // if it is the newest, its rehearsal fails
		}
		r, err := v.LatestReport(ctx, b, snapshot.ReportRehearsal)
		if err == nil && r != nil && r.Passed && !r.Time.Before(slot) && !w.future(r.Time) {
			return b.ID, nil
		}
	}
	return "", nil
}

// latest returns the newest backup of the current lineage. It asks the cluster only if the store
// has several lineages.
func (w *Worker) latest(ctx context.Context, v *vault) (*snapshot.Backup, error) {
	var silent error
	live := func(ctx context.Context) *pb.StatusResponse {
		cluster, err := w.connect(ctx)
		if err != nil {
			silent = err
			return nil
		}
		defer cluster.Close()
		return cluster.Newest().Status
	}
	choice, err := w.alone(v.Catalog).Choose(ctx, source.Query{Ref: snapshot.Latest, Live: live})
	if err == nil {
		for _, p := range choice.Passed {
			w.Log.Warn("skipped a backup", "store", v.name, "reason", p.Reason)
		}
		v.WarnOfSuspicious(snapshot.Latest, choice.Backup, choice.Later)
		return choice.Backup, nil
	}
	if silent != nil {
		err = fmt.Errorf("the store has backups from several lineages (histories of the cluster), "+
			"and etcd cannot be queried to find the current one: %w", silent)
	}
	return nil, err
}

// alone returns a store as if the others were lost. A rehearsal proves each one by itself, and so whichever a restore chooses.
func (w *Worker) alone(catalog *snapshot.Catalog) *source.Stores {
	return &source.Stores{Open: []source.Store{{URL: catalog.Store.String(), Catalog: catalog}}, Log: w.Log}
}

// rehearseOne rehearses one backup and stores a report.
func (w *Worker) rehearseOne(ctx context.Context, v *vault, b *snapshot.Backup) error {
	o := w.rehearsalOptions()
	o.Keys = b.TotalKeys
	if err := o.CheckHost(ctx, b.DB.Size, b.DB.Size); err != nil { // before it is downloaded
		return err
	}
	checks, logs, err := source.FromBackup(v.Catalog, b, w.Now).Rehearse(ctx, o)
	w.keepLogs(v.name, logs)
	if err != nil {
		return err
	}
	return v.Conclude(ctx, b, snapshot.Report{Kind: snapshot.ReportRehearsal, Time: w.Now(), Checks: checks, Etcdha: w.Version})
}

// keepLogs renames the logs of failed members, so that the next failed rehearsal replaces them. Otherwise they would
// fill the spool directory over time.
func (w *Worker) keepLogs(store string, logs []string) {
	for _, name := range logs {
		member := name[strings.LastIndexByte(name, '-')+1:] // as m1.log
		kept := filepath.Join(filepath.Dir(name), "etcdha-rehearsal-"+w.cluster.Name+"-"+store+"-"+member)
		if err := os.Rename(name, kept); err != nil {
			kept = name
		}
		w.Log.Info("member log kept", "file", kept)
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

// reportEncryption hands on or logs what a rehearsal has found about keys. A CronJob has no page that would show it.
func (w *Worker) reportEncryption(check snapshot.Check) {
	switch {
	case check.Name != snapshot.RungEncryption:
	case w.OnEncryption != nil:
		w.OnEncryption(check)
	case check.LacksKeys:
		w.Log.Warn("if this backup is restored on a new host, that host will be unable to decrypt some Kubernetes objects",
			"reason", check.Detail, "hint", installer.KeepKeys)
	}
}
