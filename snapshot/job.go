package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
)

// jobsDir is the directory for job records. It is directly below the cluster's directory, because a job applies to all lineages.
const jobsDir = "jobs"

// JobRecord identifies the record of one scheduled run of a job. The caller defines the content, which must be a struct
// with the JSON field "format".
type JobRecord struct {
	Job  string    // the job's name, used as one path element
	Slot time.Time // the scheduled time, in whole seconds
}

func (c *Catalog) jobKey(r JobRecord) string {
	return path.Join(c.Cluster, jobsDir, r.Job, r.Slot.UTC().Format(timeFormat)+".json")
}

// JobRecords lists the records of a job, sorted by scheduled time, oldest first.
func (c *Catalog) JobRecords(ctx context.Context, job string) ([]JobRecord, error) {
	prefix := path.Join(c.Cluster, jobsDir, job) + "/"
	var all []JobRecord
	for o, err := range c.Store.List(ctx, prefix) {
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", c.Store, err)
		}

		name, ok := strings.CutSuffix(strings.TrimPrefix(o.Key, prefix), ".json")
		if slot, err := time.Parse(timeFormat, name); ok && err == nil {
			all = append(all, JobRecord{Job: job, Slot: slot})
		}
	}

	return all, nil
}

// JobName returns the name under which the cluster records a job. If several clusters share a cluster name, the lineage is
// appended. Without the lineage, two clusters that run the job at the same scheduled time would write the same record.
func (o *Ownership) JobName(job string) string {
	if o.SharedSince.IsZero() {
		return job
	}
	return job + "." + cmp.Or(o.Lineage, "new")
}

// OwnJobRecords is like [Catalog.JobRecords], but omits the runs of other clusters with the same name.
//
// Once several clusters share a name, each records its runs under a separate job name; see [Ownership.JobName]. If this
// cluster has no such record yet, OwnJobRecords returns the runs that finished before the clusters began to share the name.
// It takes the time at which a run finished from the record's JSON field "finished".
func (c *Catalog) OwnJobRecords(ctx context.Context, own *Ownership, job string) ([]JobRecord, error) {
	all, err := c.JobRecords(ctx, own.JobName(job))
	since := own.SharedSince
	if err != nil || len(all) > 0 || since.IsZero() {
		return all, err
	}

	all, err = c.JobRecords(ctx, job)
	for i, r := range slices.Backward(all) {
		var run struct {
			Finished time.Time `json:"finished"`
		}
		if r.Slot.Before(since) && c.ReadJobRecord(ctx, r, &run) == nil && run.Finished.Before(since) {
			return all[:i+1], nil
		}
	}

	return nil, err
}

// AddJobRecord stores v as the record r. It returns [storage.ErrExist] if the record exists with different content.
func (c *Catalog) AddJobRecord(ctx context.Context, r JobRecord, v any) error {
	data, err := encodeRecord(v)
	if err != nil {
		return err
	}

	putErr := c.Store.Put(ctx, c.jobKey(r), newRecordReader(data))
	if putErr == nil {
		return c.checkContent(ctx, c.jobKey(r), data)
	}

	// The Put may have succeeded even though its response was lost.
	if stored, err := c.readSmall(ctx, c.jobKey(r)); err == nil && bytes.Equal(stored, data) {
		return nil
	}
	return fmt.Errorf("save the record of job %s for %s: %w", r.Job, r.Slot.UTC().Format(time.RFC3339), putErr)
}

// ReadJobRecord reads a record into v. It returns [fail.ErrVerification] if the record is damaged.
func (c *Catalog) ReadJobRecord(ctx context.Context, r JobRecord, v any) error {
	data, err := c.readSmall(ctx, c.jobKey(r))
	if err == nil {
		err = decodeRecord(data, v)
	}
	if err != nil {
		return fmt.Errorf("record %s: %w", c.jobKey(r), err)
	}
	return nil
}

// RemoveJobRecord removes a record.
func (c *Catalog) RemoveJobRecord(ctx context.Context, r JobRecord) error {
	return c.Store.Delete(ctx, c.jobKey(r))
}
