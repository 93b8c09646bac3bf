package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// Report is a follower's status. The follower writes it to the store, where the primary site reads it.
type Report struct {
	Format   int       `json:"format"`
	Name     string    `json:"name"` // the name of the follower's host
	Time     time.Time `json:"time"`
	Revision int64     `json:"revision"`
	Complete time.Time `json:"complete"` // see [State.Complete]
	Problem  string    `json:"problem,omitempty"`
}

const (
	// reportJob is the job name under which reports are stored as job records.
	reportJob = "follow"

	reportEvery = 5 * time.Minute

	// reportTimeout limits the time to store a report. The follower applies no changes during that time.
	reportTimeout = 10 * time.Second

	// maxReports is the number of stored reports at which a follower stops adding more. Followers delete their old reports,
	// but a store may forbid deletion.
	maxReports = 16
)

// Reports returns the newest report of each follower of a cluster. It skips damaged reports.
func Reports(ctx context.Context, catalog *snapshot.Catalog) (reports []Report, _ error) {
	records, err := catalog.JobRecords(ctx, reportJob)
	for _, record := range slices.Backward(records[max(len(records)-maxReports, 0):]) {
		var r Report
		err := catalog.ReadJobRecord(ctx, record, &r)
		switch {
		case errors.Is(err, storage.ErrUnavailable):
			return nil, err
		case err == nil && !slices.ContainsFunc(reports, func(newer Report) bool { return newer.Name == r.Name }):
			reports = append(reports, r)
		}
	}

	slices.SortFunc(reports, func(a, b Report) int { return cmp.Compare(a.Name, b.Name) })
	return reports, err
}

// Problem returns an error if the state shows that the standby is missing, is out of date, or failed verification.
func (s State) Problem(now time.Time) error {
	switch {
	case s.Revision == 0:
		return errors.New("the standby has not been built yet")
	case now.Sub(s.Complete) > staleAfter:
		return fmt.Errorf("the change log ends at revision %d, at %s: is the capture still running?",
			s.Revision, s.Time.UTC().Format(time.RFC3339))
	}
	return s.check()
}

// report sends the standby's state to the Report callback, the logger and the store. A persistent problem is logged only once.
func (f *follower) report(ctx context.Context, failure error) {
	s := f.state()
	if failure == nil {
		failure = s.check()
	}
	if failure == nil {
		failure = s.Problem(f.Now())
	}
	f.Report(s, failure)

	problem := ""
	if failure != nil {
		problem = failure.Error()
	}
	switch {
	case problem == f.lastWarning:
	case failure == nil:
		f.Log.Info("the standby follows again", "revision", s.Revision)
	default:
		f.Log.Warn("the standby is not up to date, or could not be verified", "error", failure, "hint", fail.Hint(failure))
	}
	f.lastWarning = problem

	if !f.hasBackup || f.Now().Before(f.reportAfter) || errors.Is(failure, storage.ErrUnavailable) {
		return
	}

	isFirst := f.reportAfter.IsZero()
	f.reportAfter = f.Now().Add(reportEvery)
	err := f.store(ctx, Report{
		Format: snapshot.Format, Name: f.Name, Time: f.Now().UTC(), Revision: s.Revision, Complete: s.Complete, Problem: problem,
	})
	if err != nil && isFirst {
		f.Log.Info("cannot store the standby's report, so the primary site's status page will not show this standby", "error", err)
	}
}

// store writes a report to the store, and removes this follower's earlier reports.
func (f *follower) store(ctx context.Context, r Report) error {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()

	earlier, err := f.catalog.JobRecords(ctx, reportJob)
	if err == nil && len(earlier) < maxReports {
		err = f.catalog.AddJobRecord(ctx, snapshot.JobRecord{Job: reportJob, Slot: r.Time}, r)
	}
	if errors.Is(err, storage.ErrExist) { // another follower has reported in the same second
		f.reportAfter = f.Now().Add(time.Second)
		return nil
	}

	for _, record := range earlier {
		var old Report
		if err == nil && f.catalog.ReadJobRecord(ctx, record, &old) == nil && old.Name == r.Name {
			err = f.catalog.RemoveJobRecord(ctx, record)
		}
	}
	return err
}
