package kubernetes

import (
	"hash/maphash"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// comparison compares the values of keys in two dbs. It uses at most 24 bytes for each key of the first db.
type comparison struct {
	seed maphash.Seed

	// numbers encodes the state of each key of the first db:
	//
	//   - An odd number is the digest of the value. The key has not been seen in the second db.
	//   - 0 means that the second db has the same value.
	//   - Any other even number is twice the revision at which the second db has a different value.
	numbers *dbfile.KeyMap
}

func newComparison() comparison { return comparison{maphash.MakeSeed(), dbfile.NewKeyMap()} }

func (c *comparison) digest(value []byte) uint64 { return maphash.Bytes(c.seed, value) | 1 }

// addBefore adds a record of the first db.
func (c *comparison) addBefore(r dbfile.Record) { c.numbers.Set(r.Key, c.digest(r.Value)) }

// addAfter adds a record of the second db, and reports whether the key exists in the first db.
func (c *comparison) addAfter(r dbfile.Record) (existed bool) {
	before, existed := c.numbers.Get(r.Key)
	switch {
	case !existed:
	case before == c.digest(r.Value):
		c.numbers.Set(r.Key, 0)
	default:
		c.numbers.Set(r.Key, uint64(r.Main)<<1)
	}
	return existed
}

// keyState describes a key in the second of two compared dbs.
type keyState struct {
	exists   bool
	same     bool  // true if both dbs have the same value
	revision int64 // revision of the value, if it differs
}

// after takes a key of the first db. It reports whether the second db also has this key, and whether the value is the same.
func (c *comparison) after(key []byte) keyState {
	number, _ := c.numbers.Get(key)
	if number&1 != 0 {
		return keyState{}
	}
	return keyState{true, number == 0, int64(number >> 1)}
}
