package source

import (
	"context"

	"github.com/etcdha/etcdha/restore/rehearsal"
	"github.com/etcdha/etcdha/snapshot"
)

// Rehearse verifies the snapshot, tests the encryption keys in the backup's host files, and then rehearses a restore.
func (s *Source) Rehearse(ctx context.Context, r rehearsal.Options) (snapshot.Checks, []string, error) {
	in, err := s.Verify(ctx, r.Dir)
	if err != nil {
		return nil, nil, err
	}
	defer in.Close()

	encryption, err := s.checkEncryption(ctx, in.Verification)
	if err != nil {
		return nil, nil, err
	}
	in.Checks = append(in.Checks, encryption...)

	return rehearsal.RunVerified(ctx, in.Verification, in.Plain, in.Size, r)
}
