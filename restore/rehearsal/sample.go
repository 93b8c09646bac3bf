package rehearsal

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// These constants limit the sample of keys that is compared with the restored cluster. The sample has a few keys for each
// key prefix. Whether a key is sampled depends only on the hashes of the keys. Every run therefore chooses the same keys,
// and the scan of the db sees every record of a chosen key.
const (
	samplePerPrefix = 3
	samplePrefixes  = 10_000 // maximum number of prefixes; no cluster has that many resource types
)

// sampledKey is the expected state of a key in the sample.
type sampledKey struct {
	key   string
	hash  uint32 // the key's hash; the keys with the smallest hashes are sampled
	alive bool
	kv    dbfile.Record     // the key's newest record, with Key and Value cleared
	sum   [sha256.Size]byte // the value's digest
}

// sample holds the sampled keys of each prefix, sorted by hash.
type sample map[string][]*sampledKey

// prefixOf returns the key up to its third slash, for example "/registry/pods/".
func prefixOf(key []byte) []byte {
	n := 0
	for range 3 {
		i := bytes.IndexByte(key[n:], '/')
		if i < 0 {
			break
		}
		n += i + 1
	}
	return key[:n]
}

func (s sample) add(r dbfile.Record) {
	w := s.choose(r.Key)
	if w == nil {
		return
	}

	w.alive = !r.Tombstone
	w.sum = sha256.Sum256(r.Value)
	r.Key = nil
	r.Value = nil
	w.kv = r
}

// choose returns the sample's entry for a key, or nil if the key is not sampled. It is called for every record, so it
// allocates only when it adds a key to the sample.
func (s sample) choose(key []byte) *sampledKey {
	prefix := prefixOf(key)
	keys := s[string(prefix)]
	if keys == nil && len(s) >= samplePrefixes {
		return nil
	}
	if i := slices.IndexFunc(keys, func(w *sampledKey) bool { return w.key == string(key) }); i >= 0 {
		return keys[i]
	}

	hash := crc32.ChecksumIEEE(key)
	if len(keys) == samplePerPrefix {
		if keys[len(keys)-1].hash <= hash {
			return nil
		}
		keys = keys[:len(keys)-1]
	}

	w := &sampledKey{key: string(key), hash: hash}
	keys = append(keys, w)
	slices.SortFunc(keys, func(a, b *sampledKey) int { return cmp.Compare(a.hash, b.hash) })
	s[string(prefix)] = keys
	return w
}

// compareSample reads a sample of the keys from the members, at the snapshot's revision, and compares them with the snapshot.
func (s *stages) compareSample(ctx context.Context) (string, error) {
	sampled := make(sample)
	err := s.snap.DB.ForEachRecord(ctx, 0, func(r dbfile.Record) error {
		sampled.add(r)
		return nil
	})
	if err != nil {
		return "", err
	}

	n := 0
	for _, keys := range sampled {
		for _, w := range keys {
			if err := s.readBack(ctx, s.clients[n%len(s.clients)], w); err != nil {
				return "", err
			}
			n++
		}
	}

	return fmt.Sprintf("keys that match the snapshot: %d, prefixes: %d", n, len(sampled)), nil
}

func (s *stages) readBack(ctx context.Context, client *clientv3.Client, w *sampledKey) error {
	key := w.key
	if key == "" {
		// This is the record that an earlier restore added to raise (bump) the revision. It has no key, so it cannot be read
		// back.
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := client.Get(ctx, key, clientv3.WithRev(s.snap.Report.CurrentRevision()))
	if err != nil {
		return fmt.Errorf("read %q: %w", key, err)
	}

	switch {
	case !w.alive && len(resp.Kvs) == 0:
		return nil
	case w.alive != (len(resp.Kvs) == 1):
		return fmt.Errorf("key %q: etcd and the snapshot disagree (values returned by etcd: %d, key exists in the snapshot: %t)", key,
			len(resp.Kvs), w.alive)
	}

	kv := resp.Kvs[0]
	sameHistory := kv.ModRevision == w.kv.ModRevision && kv.CreateRevision == w.kv.CreateRevision && kv.Version == w.kv.Version
	if sha256.Sum256(kv.Value) != w.sum || !sameHistory || kv.Lease != w.kv.Lease {
		return fmt.Errorf("key %q differs from its value in the snapshot", key)
	}
	return nil
}
