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

// jobsDir has the records of jobs. It is below the name of the cluster and not below a
// lineage, because a job is about all lineages.
const jobsDir = "jobs"

// JobRecord names the record of one slot of a job. The caller defines its content: a
// struct with the member "format", as in every record.
type JobRecord struct {
	Job  string    // an element of a key
	Slot time.Time // to the second
}

func (c *Catalog) jobKey(r JobRecord) string {
	return path.Join(c.Cluster, jobsDir, r.Job, r.Slot.UTC().Format(timeFormat)+".json")
}

// JobRecords lists the records of a job, the oldest slot first.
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

// JobName returns the name under which a cluster records a job. Clusters that share a name have one each, since their slots are the same.
func (o *Ownership) JobName(job string) string {
	if o.SharedSince.IsZero() {
		return job
	}
	return job + "." + cmp.Or(o.Lineage, "new")
}

// OwnJobRecords is [Catalog.JobRecords] without the runs of other clusters. Until a cluster has a record under [Ownership.JobName],
// it returns the runs that finished before the name was shared. It reads that time from the member "finished".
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

// AddJobRecord puts the record v. If there is a record with other content, the error is
// [storage.ErrExist].
func (c *Catalog) AddJobRecord(ctx context.Context, r JobRecord, v any) error {
	data, err := encodeRecord(v)
	if err != nil {
		return err
	}
	putErr := c.Store.Put(ctx, c.jobKey(r), newRecord(data))
	if putErr == nil {
		return c.holdsSame(ctx, c.jobKey(r), data)
	}
	// The put may have succeeded although its answer was lost.
	if there, err := c.readSmall(ctx, c.jobKey(r)); err == nil && bytes.Equal(there, data) {
		return nil
	}
	return fmt.Errorf("save the record of job %s for %s: %w", r.Job, r.Slot.UTC().Format(time.RFC3339), putErr)
}

// ReadJobRecord reads a record into v. Damage is [fail.ErrVerification].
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
