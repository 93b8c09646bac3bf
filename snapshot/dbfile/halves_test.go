package dbfile_test

import (
	"fmt"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/dbtest"
)

// largeMember has a key bucket of more than 16 MiB, which is read on two processors. Both halves have
// compacted, superseded and deleted records.
func largeMember(t testing.TB) *member {
	m := newMember(t)
	m.furnish()
	rng := seeded(31)
	key := func(i int) string { return fmt.Sprintf("/registry/pods/default/%05d", i) }
	for i := range 6000 {
		m.put(key(i), kubeValue(rng, 3000))
	}
	for i := range 500 {
		m.Delete(key(i * 7))
	}
	m.Compact(m.revision() - 100)
	for range 1000 {
		m.put(key(rng.IntN(6000)), kubeValue(rng, 3000))
		m.Delete(key(rng.IntN(6000)))
	}
	return m
}

func TestStatusOfALargeFile(t *testing.T) {
	m := largeMember(t)
	snap := m.Snapshot()
	if r := agreesWithEtcdutl(t, snap); r.TotalSize < 16<<20 {
		t.Fatalf("the file has only %d bytes", r.TotalSize)
	}
	var n tally
	n.agreesWithLive(t, m, snap, []int64{m.revision(), m.revision() - 1, m.revision() - 1500})
	if n.equal != 3 {
		t.Errorf("%d hashes were compared", n.equal)
	}
}

// Damage is found in either half, and where the second half refers to the first.
func TestDamageInALargeFile(t *testing.T) {
	snap := largeMember(t).Snapshot()
	root := image{dbtest.Unseal(snap)}.bucketRoot("key")
	if root.kind() != branchPage || root.count() < 4 {
		t.Fatalf("the key bucket has a root of type %d with %d elements", root.kind(), root.count())
	}
	last := root.count() - 1
	first, end := int(le.Uint64(root.child(0))), int(le.Uint64(root.child(last)))
	for _, c := range []struct {
		name   string
		damage func(m image)
		page   int
		want   string
	}{
		{"in the first half", func(m image) { put64(m.page(first).b, 1) }, first, "the page header has the wrong page number, 1"},
		{"in the second half", func(m image) { put64(m.page(end).b, 1) }, end, "the page header has the wrong page number, 1"},
	} {
		m := image{dbtest.Unseal(snap)}
		c.damage(m)
		_, err := open(t, dbtest.Seal(m.b)).Inspect(t.Context())
		isAt(t, err, c.page, c.want)
	}

	m := image{dbtest.Unseal(snap)}
	put64(m.bucketRoot("key").child(last), first)
	if v := judge(t, dbtest.Seal(m.b)); !refused(t, v, "a page of the first half in the second") {
		t.Error("only the digest differs")
	}
}
