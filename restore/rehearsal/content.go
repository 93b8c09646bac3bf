package rehearsal

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// compareContent compares every live key of the members with the snapshot, after a restore with a revision bump. HashKV
// cannot be used, because all revisions before the bump are compacted. Instead, the digests of the keys are summed, so
// that their order does not matter.
func (s *stages) compareContent(ctx context.Context) (string, error) {
	want, borders, err := s.snapshotContent(ctx)
	if err != nil {
		return "", err
	}

	for i, client := range s.clients {
		got, err := memberContent(ctx, client, s.revision, borders)
		if err != nil {
			return "", s.explain(i, err)
		}
		if got != want {
			return "", fmt.Errorf("the content of %s (%d keys) differs from the snapshot (%d keys)", s.cluster.Members[i].Name,
				got.keys, want.keys)
		}
	}

	return fmt.Sprintf("%s equal on all %d", english.Plural(int(want.keys), "key", ""), len(s.clients)), nil
}

// contentSum is a digest of a set of key-values.
type contentSum struct {
	keys int64
	sum  [2]uint64
}

// add adds the digest of a key-value to the sum. It returns the last 64 bits of that digest, which the sum does not use.
func (c *contentSum) add(key, value []byte, revisions ...int64) uint64 {
	h := sha256.New()
	fmt.Fprintf(h, "%d %d %v ", len(key), len(value), revisions)
	_, _ = h.Write(key)
	_, _ = h.Write(value)
	d := h.Sum(nil)

	for i := range c.sum {
		c.sum[i] += binary.BigEndian.Uint64(d[i*8:])
	}
	c.keys++

	return binary.BigEndian.Uint64(d[len(d)-8:])
}

// The key space is split into ranges, and each range is read one page at a time. For each page, etcd counts all keys up
// to the end of the requested range. With a single range, the time would be quadratic in the number of pages.
const (
	pageKeys  = 64
	pageBytes = 4 << 20 // kept small, because etcd and this process each hold several copies of a page
	rangeKeys = 1024    // average number of keys in a range
)

// snapshotContent sums the digests of the snapshot's live keys.
//
// It also returns a sorted sample of the keys. These keys, the borders, split the key space into the ranges that are later
// read from the members. Every key with a large value becomes a border, so that no response from a member contains more than
// one large value.
func (s *stages) snapshotContent(ctx context.Context) (c contentSum, borders []string, err error) {
	err = s.snap.DB.ForEachLive(ctx, func(r dbfile.Record) error {
		if r.IsBump() {
			return nil
		}

		digest := c.add(r.Key, r.Value, r.CreateRevision, r.ModRevision, r.Version, r.Lease)
		chosen := digest%rangeKeys == 0
		isLarge := len(r.Value) > pageBytes/pageKeys
		if key := string(r.Key); (chosen || isLarge) && key != noEnd {
			borders = append(borders, key)
		}
		return nil
	})

	slices.Sort(borders)
	return c, borders, err
}

// noEnd is the range end that means "up to the last key" to etcd. It is also the smallest possible key.
const noEnd = "\x00"

// memberContent sums the digests of all keys of a member, including any keys that are not in the snapshot.
func memberContent(ctx context.Context, client *clientv3.Client, revision int64, borders []string) (c contentSum, err error) {
	begin := noEnd
	for _, end := range append(slices.Clone(borders), noEnd) {
		if err = c.addRange(ctx, client, revision, begin, end); err != nil {
			return c, err
		}
		begin = end
	}
	return c, nil
}

func (c *contentSum) addRange(ctx context.Context, client *clientv3.Client, revision int64, next, end string) error {
	for {
		pageCtx, cancel := context.WithTimeout(ctx, requestTimeout)
		resp, err := client.Get(pageCtx, next,
			clientv3.WithRange(end), clientv3.WithRev(revision), clientv3.WithLimit(pageKeys), clientv3.WithSerializable())
		cancel()
		if err != nil {
			return err
		}

		for _, kv := range resp.Kvs {
			c.add(kv.Key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease)
		}

		if !resp.More {
			return nil
		}
		next = string(resp.Kvs[len(resp.Kvs)-1].Key) + "\x00"
	}
}

// checkCompacted checks that revisions before the bump cannot be read, so that every watcher has to restart.
func (s *stages) checkCompacted(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	_, err := s.clients[0].Get(ctx, "\x00", clientv3.WithRev(max(s.snap.Report.Revision, 1)))
	if err == nil {
		return "", errors.New("the snapshot's revision can still be read after the restore. " +
			"The restore should have marked it as compacted, so that all watchers start again")
	}
	if !strings.Contains(err.Error(), "required revision has been compacted") {
		return "", s.explain(0, err)
	}

	return fmt.Sprintf("compacted up to revision %d", s.revision), nil
}
