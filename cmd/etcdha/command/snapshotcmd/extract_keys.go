package snapshotcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// extractKeys prints one put command per key, in the input format of etcdctl txn.
//
// The commands are in the order of their revisions. Those of one revision are sorted, because a running member does not report in
// which order a transaction wrote its keys.
func extractKeys(ctx context.Context, db dbfile.Records, prefix string, revision int64, out io.Writer) error {
	var puts []string // the commands of the current revision
	var current int64
	flush := func() error {
		slices.Sort(puts)
		_, err := io.WriteString(out, strings.Join(puts, ""))
		puts = nil
		return err
	}

	err := db.ForEachLiveAt(ctx, revision, func(r dbfile.Record) error {
		if !strings.HasPrefix(string(r.Key), prefix) {
			return nil
		}
		if len(puts) > 0 && r.Main != current {
			if err := flush(); err != nil {
				return err
			}
		}

		current = r.Main
		puts = append(puts, fmt.Sprintf("put -- %q %q\n", r.Key, r.Value))
		return nil
	})
	if err != nil {
		return err
	}

	if len(puts) == 0 {
		return fmt.Errorf("no key begins with %s at revision %d", text.Quote(prefix), revision)
	}
	return flush()
}
