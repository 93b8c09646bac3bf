package replay

import (
	"context"
	"errors"
	"slices"

	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
)

// VerifyStored verifies the whole change log as it is stored. It needs no identity. See [changelog.Log.Verify].
func (h *History) VerifyStored(ctx context.Context) (size int64, _ error) {
	return h.log.Verify(ctx, h.signedSince(ctx))
}

// signedSince returns the revision of the oldest backup whose changes are signed. A cluster that begins to sign can sign its
// earlier backups, but not its earlier changes. The changes after the newest backup always need signatures.
func (h *History) signedSince(ctx context.Context) int64 {
	for _, b := range h.backups[:len(h.backups)-1] {
		revision := revisionOf(b)
		i := slices.IndexFunc(h.spans, func(s changelog.Span) bool { return s.Last > revision })
		if i < 0 || !h.log.IsUnsignedAfter(ctx, h.spans[i], revision) {
			return revision
		}
	}
	return revisionOf(h.backups[len(h.backups)-1])
}

// VerifyReachable is like [History.VerifyStored], but skips the changes before the oldest backup.
func (h *History) VerifyReachable(ctx context.Context) (size int64, _ error) {
	base := revisionOf(h.backups[0])
	for _, s := range h.spans {
		if s.Last >= base {
			return h.log.VerifyFrom(ctx, s.Position(base), h.signedSince(ctx))
		}
	}
	return 0, h.damage
}

// Proofs returns one [Moment] for the end of each span (unbroken part) of the change log. Building all these moments
// verifies the log: it replays the changes and compares every HashKV.
//
// Each replay starts from the span's oldest backup that can be decrypted. The changes before that backup are not verified,
// because they were encrypted to keys that have been retired. Neither are the changes from before the cluster began to sign.
func (h *History) Proofs(ctx context.Context) (moments []*Moment, _ error) {
	signedSince := h.signedSince(ctx)
	for _, s := range h.spans {
		bases := slices.DeleteFunc(h.bases(s, s.Last-1), func(b *snapshot.Backup) bool { return revisionOf(b) < signedSince })
		slices.Reverse(bases)

		for i, b := range bases {
			opens, err := h.catalog.Decrypts(ctx, b)
			if errors.Is(err, storage.ErrUnavailable) {
				return nil, err
			}
			if opens {
				moments = append(moments, &Moment{Revision: s.Last, Backup: b, history: h, span: s, bases: bases[i:], everyHash: true})
				break
			}
		}
	}

	return moments, nil
}

// WasPruned reports whether the backup of a moment, or the beginning of its span, has been removed since the history was read.
func (h *History) WasPruned(ctx context.Context, m *Moment) bool {
	if gone, _ := h.catalog.Gone(ctx, m.Backup); gone {
		return true
	}
	index, err := h.log.Index(ctx)
	return err == nil && len(index.Spans) > 0 && index.Spans[0].First > revisionOf(m.Backup)+1
}
