package snapshot

import (
	"context"
	"io"

	"github.com/etcdha/etcdha/internal/fail"
)

// Temporary is a verified snapshot in a file without a name. The caller closes it.
type Temporary struct {
	*Verification
	spool *Spool
}

// Close frees the file.
func (t *Temporary) Close() error { return t.spool.Close() }

// SaveTemporary takes a snapshot from a member and verifies it, as [Save] does, but keeps it only until the result is closed. It
// needs room for one db in o.SpoolDir.
//
// File, Out and Catalogs must not be set. Emergency has no effect: the snapshot does not become a backup.
func SaveTemporary(ctx context.Context, o SaveOptions) (*Temporary, error) {
	if o.File != "" || o.Out != nil || len(o.Catalogs) > 0 {
		return nil, fail.Usagef("a temporary snapshot cannot also be saved to a file, a writer or a store")
	}

	o.Out = io.Discard // the caller reads the spool in place of Out, and needs the same bytes
	if err := o.checkAndSetDefaults(); err != nil {
		return nil, err
	}

	s := &save{SaveOptions: o, started: o.Now()}
	if err := s.prepare(ctx); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // releases the contexts that take derives

	if _, err := s.take(ctx); err != nil { // without catalogs, it starts no uploads
		s.cleanUp()
		return nil, err
	}
	return &Temporary{Verification: s.verified, spool: s.spool}, nil
}
