package source

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot"
)

// checkMoment is the name of the check that a snapshot could be cut at a moment of its history.
const checkMoment = "moment"

// cut returns the verified snapshot in as it was at the moment of s, and closes in.
func (s *Source) cut(ctx context.Context, in *Opened, dir string) (*Opened, error) {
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
	out.Checks = append(in.Checks, snapshot.Check{
		Name: checkMoment, Verdict: snapshot.Match, Seconds: s.now().Sub(start).Seconds(),
		Detail: fmt.Sprintf("rolled back to revision %d: %s, HashKV %08x", r.CurrentRevision(), text.Count(r.TotalKeys, "key"), r.HashKV),
	})
	return out, nil
}

// rewrite returns the snapshot of an input at the moment of s, in a temporary file in dir.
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
	return verifyPlain(ctx, spool, spool.Size(), spool.Close, s.now)
}
