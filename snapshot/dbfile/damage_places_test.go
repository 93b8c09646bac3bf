package dbfile_test

import (
	"errors"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// places of smallSnapshot that the table below damages.
type places struct {
	image
	root   imagePage // of the file: a leaf with the buckets
	branch imagePage // of the key bucket
	leaf   imagePage // the second of the key bucket
	last   imagePage // the last of the key bucket
}

func placesIn(db []byte) places {
	m := image{db}
	branch := m.bucketRoot("key")
	return places{
		image:  m,
		root:   m.page(m.root()),
		branch: branch,
		leaf:   m.page(int(le.Uint64(branch.child(1)))),
		last:   m.page(int(le.Uint64(branch.child(branch.count() - 1)))),
	}
}

func put16(b []byte, v int) { le.PutUint16(b, uint16(v)) }
func put32(b []byte, v int) { le.PutUint32(b, uint32(v)) }
func put64(b []byte, v int) { le.PutUint64(b, uint64(v)) }

// Inspect reports each damaged part of the structure, with its page, without the help of the digest.
func TestDamageIsNamedAndLocated(t *testing.T) {
	for _, c := range []struct {
		name   string
		damage func(places) (page int)
		want   string
	}{
		{"name of the key bucket", func(m places) int {
			_, i := m.bucket("key")
			m.root.key(i)[2] = 'z'
			return m.root.id
		}, `its bbolt bucket "key" is missing`},
		{"page number", func(m places) int { put64(m.leaf.b, 999); return m.leaf.id }, "the page header has the wrong page number, 999"},
		{"page type", func(m places) int { put16(m.leaf.b[8:], 3); return m.leaf.id }, "expected a branch or leaf page, found type 0x3"},
		{"leaf as branch", func(m places) int { put16(m.leaf.b[8:], branchPage); return m.leaf.id }, "element 0 starts at byte"},
		{"meta page in the tree", func(m places) int { put16(m.leaf.b[8:], 4); return m.leaf.id },
			"expected a branch or leaf page, found type 0x4"},
		{"one element less", func(m places) int { put16(m.leaf.b[10:], m.leaf.count()-1); return m.leaf.id }, "element 0 starts at byte"},
		{"too many elements", func(m places) int { put16(m.leaf.b[10:], 256); return m.leaf.id }, "256 elements do not fit in the page"},
		{"no children", func(m places) int { put16(m.branch.b[10:], 0); return m.branch.id }, "branch page without children"},
		{"no elements", func(m places) int { put16(m.leaf.b[10:], 0); return m.leaf.id }, "empty leaf page below a branch page"},
		{"overflow behind the end", func(m places) int { put32(m.leaf.b[12:], 1000); return m.leaf.id },
			"1000 overflow pages extend past the end of the file"},

		{"position", func(m places) int { m.leaf.element(2)[4]++; return m.leaf.id }, "element 2 starts at byte"},
		{"position in a branch", func(m places) int { m.branch.element(1)[0]--; return m.branch.id }, "element 1 starts at byte"},
		{"key size", func(m places) int { m.leaf.element(0)[8]++; return m.leaf.id }, "element 1 starts at byte"},
		{"value size", func(m places) int { m.leaf.element(0)[12]--; return m.leaf.id }, "element 1 starts at byte"},
		{"last value size", func(m places) int { put32(m.leaf.element(m.leaf.count() - 1)[12:], 1<<30); return m.leaf.id }, "ends at byte"},
		{"key and value sizes that overflow", func(m places) int {
			last := m.leaf.element(m.leaf.count() - 1)
			put32(last[8:], 1<<32-1)
			put32(last[12:], 1<<32-1)
			return m.leaf.id
		}, "ends at byte"},
		{"flags", func(m places) int { m.leaf.element(1)[0] = 2; return m.leaf.id }, "element 1 has unknown flags 0x2"},

		{"keys out of order", func(m places) int { copy(m.leaf.key(1), m.leaf.key(0)); return m.leaf.id }, "key 1 is out of order"},
		{"branch keys out of order", func(m places) int { copy(m.branch.key(1), m.branch.key(2)); return m.branch.id },
			"key 2 is out of order"},
		{"key below its parent's", func(m places) int { clear(m.leaf.key(0)[:8]); return m.leaf.id },
			"the first key is smaller than the key in the parent page"},
		{"key of a later page", func(m places) int { m.leaf.key(m.leaf.count() - 1)[0] = 1; return m.leaf.id },
			"too large for this page's key range"},

		{"child twice", func(m places) int { copy(m.branch.child(0), m.branch.child(1)[:8]); return m.leaf.id },
			"too large for this page's key range"},
		{
			"child that is an ancestor",
			func(m places) int { put64(m.branch.child(1), m.branch.id); return m.branch.id },
			"referenced more than once",
		},
		{"child that is the root", func(m places) int { put64(m.branch.child(1), m.root.id); return m.root.id }, "referenced more than once"},
		{"child behind the end", func(m places) int { put64(m.branch.child(1), m.pages()); return m.branch.id }, "valid pages: 2 to"},
		{"child that is a meta page", func(m places) int { put64(m.branch.child(1), 1); return m.branch.id }, "page number 1"},
		{"last child behind the end", func(m places) int {
			put64(m.branch.child(m.branch.count()-1), -1)
			return m.branch.id
		}, "page number 18446744073709551615"},

		{"bucket flag lost", func(m places) int { m.root.element(0)[0] = 0; return m.root.id }, "is not in any bucket"},
		{"record as bucket", func(m places) int { m.leaf.element(1)[0] = 1; return m.leaf.id }, "is out of range (valid pages"},
		{"bucket root behind the end", func(m places) int {
			_, i := m.bucket("key")
			put64(m.root.value(i), m.pages())
			return m.root.id
		}, "is out of range (valid pages"},
		{"inline bucket that is a branch", func(m places) int {
			_, i := m.bucket("meta")
			put16(m.root.value(i)[16+8:], branchPage)
			return m.root.id
		}, "element 0 starts at byte"},
		{"inline bucket with overflow", func(m places) int {
			_, i := m.bucket("meta")
			put32(m.root.value(i)[16+12:], 1)
			return m.root.id
		}, "inline bucket is not a single leaf page"},
		{"inline bucket with too much", func(m places) int {
			_, i := m.bucket("meta")
			put16(m.root.value(i)[16+10:], 200)
			return m.root.id
		}, "200 elements do not fit in the page"},
	} {
		t.Run(c.name, func(t *testing.T) {
			db := dbtest.Unseal(smallSnapshot(t))
			page := c.damage(placesIn(db))
			err := judge(t, db).inspect
			isAt(t, err, page, c.want)
			if isRecord(err) {
				t.Errorf("%v names a record", err)
			}
			resealed := judge(t, dbtest.Seal(db))
			expect.ErrorIs(t, resealed.digest, nil)
			expect.ErrorIs(t, resealed.form, nil)
			if resealed.inspect == nil {
				t.Error("Inspect accepts a file that was sealed after the damage, want an error")
			}
		})
	}
}

// If the tree is valid but an entry is not one of etcd, the error says so.
func TestDamagedRecordsAreNamedAndLocated(t *testing.T) {
	for _, c := range []struct {
		name   string
		damage func(places) (page int)
		want   string
	}{
		{
			"separator in a revision key",
			func(m places) int { m.leaf.key(m.leaf.count() - 1)[8] = '-'; return m.leaf.id },
			"is not a revision key",
		},
		{"negative sub revision", func(m places) int { m.leaf.key(m.leaf.count() - 1)[9] = 0x80; return m.leaf.id }, "is not a revision key"},
		{"last revision key", func(m places) int { m.last.key(m.last.count() - 1)[8] = '-'; return m.last.id }, "is not a revision key"},
		{"protobuf tag", func(m places) int { m.leaf.value(0)[0] = 0x7a; return m.leaf.id }, "is not a valid key-value pair: "},
		{"wire type", func(m places) int { m.leaf.value(0)[0] = 0x0d; return m.leaf.id },
			"is not a valid key-value pair: protobuf field 1 has unexpected wire type 5"},
		{"length in a record", func(m places) int { m.leaf.value(0)[1] = 0x7f; return m.leaf.id }, "is not a valid key-value pair: "},
		{"another record's value", func(m places) int {
			a, b := m.leaf.key(0), m.leaf.key(1)
			a[16], b[16] = 1, b[16]+2 // another sub revision is valid, another main revision is not
			b[7]++
			return m.leaf.id
		}, "carries another modification revision"},
	} {
		t.Run(c.name, func(t *testing.T) {
			db := dbtest.Unseal(smallSnapshot(t))
			page := c.damage(placesIn(db))
			err := judge(t, db).inspect
			isAt(t, err, page, c.want)
			if !isRecord(err) {
				t.Errorf("%v does not name a record", err)
			}
		})
	}
}

func isRecord(err error) bool {
	e, ok := errors.AsType[*dbfile.CorruptError](err)
	return ok && e.Record
}
