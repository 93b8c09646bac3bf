package source

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot"
)

// checkMoment names the check that rolls a snapshot back to an earlier moment.
const checkMoment = "moment"

// rollBack rolls a verified snapshot back to s.Moment, and returns the result. It closes the original snapshot.
func (s *Source) rollBack(ctx context.Context, in *Opened, dir string) (*Opened, error) {
	defer in.Close()

	start := s.now()
	out, err := s.rewrite(ctx, restore.FileInput(in.Plain, in.Size), dir)
	if err != nil {
		return nil, err
	}
	if out.Checks.Err() != nil {
		out.Checks = append(in.Checks, out.Checks...)
		return out, nil
	}

	r := out.Report
	out.RolledBackFrom = in.Report.CurrentRevision()
	out.Checks = append(in.Checks, snapshot.Check{
		Name: checkMoment, Verdict: snapshot.Match, Seconds: s.now().Sub(start).Seconds(),
		Detail: fmt.Sprintf("rolled back to revision %d: %s, HashKV %08x",
			r.CurrentRevision(), english.Plural(int(r.TotalKeys), "key", ""), r.HashKV),
	})
	return out, nil
}

// rewrite writes the input, rolled back to s.Moment, to a temporary snapshot in dir. It then verifies that snapshot.
func (s *Source) rewrite(ctx context.Context, in restore.Input, dir string) (*Opened, error) {
	if dir == "" {
		dir = os.TempDir()
	}
	spool, err := snapshot.NewSpoolFor(ctx, dir, 2*in.Size+in.Size/8)
	if err != nil {
		return nil, err
	}

	if _, err := restore.CutSnapshot(ctx, in, s.Moment, dir, spool); err != nil {
		return nil, errors.Join(err, spool.Close())
	}
	return verifyUnpacked(ctx, spool, spool.Size(), spool.Close, s.now)
}
