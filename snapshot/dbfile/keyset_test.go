package dbfile

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"unsafe"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// A keySet gives the same answers as a map with complete keys.
func TestKeySetAgainstMap(t *testing.T) {
	rounds.FullOnly(t)
	type state struct {
		main      int64
		tombstone bool
	}

	rng := rand.New(rand.NewPCG(1, 2))
	set, oracle := newKeySet(), make(map[string]state)
	key := func() string { return fmt.Sprintf("/registry/pods/namespace-%d/pod", rng.IntN(250_000)) }
	for main := int64(1); main <= 400_000; main++ {
		r := Record{Main: main, Key: []byte(key()), Tombstone: rng.IntN(3) == 0}
		set.put(r)
		oracle[string(r.Key)] = state{main, r.Tombstone}
	}
	if len(oracle) < 190_000 {
		t.Fatalf("only %d keys", len(oracle))
	}

	live := int64(0)
	for k, want := range oracle {
		main, tombstone, ok := set.newest([]byte(k))
		if !ok {
			t.Fatalf("%s is missing, want %+v", k, want)
		}
		if main != want.main || tombstone != want.tombstone {
			t.Fatalf("%s: got revision %d, tombstone %v; want %+v", k, main, tombstone, want)
		}
		if !want.tombstone {
			live++
		}
	}
	if got := set.live(); got != live {
		t.Errorf("%d live keys, want %d", got, live)
	}

	for range 100_000 {
		k := key() + "-never-seen"
		if main, _, ok := set.newest([]byte(k)); ok || main != 0 {
			t.Fatalf("%s was never put, found at %d", k, main)
		}
	}
}

func TestKeySetStaysSmall(t *testing.T) {
	rounds.FullOnly(t)
	// The minimum size of 256 shards.
	const fixed = 256 * firstSlots * unsafe.Sizeof(slot{})
	set := newKeySet()
	for n := 1; n <= 200_000; n++ {
		set.put(Record{Main: int64(n), Key: fmt.Append(nil, "key", n)})
		if n&(n-1) != 0 && n%9973 != 0 {
			continue
		}
		slots, used := 0, 0
		for _, s := range set.shards {
			slots += len(s.slots)
			used += s.used
		}
		if used != n {
			t.Errorf("%d keys take %d slots", n, used)
		}
		if size := uintptr(slots) * unsafe.Sizeof(slot{}); size > fixed+24*uintptr(n) {
			t.Errorf("%d keys take %d bytes, %d each", n, size, size/uintptr(n))
		}
	}
}

func TestKeySetHoldsAnyRevision(t *testing.T) {
	set := newKeySet()
	if _, _, ok := set.newest([]byte("a")); ok || set.live() != 0 {
		t.Error("an empty set knows a key")
	}
	for _, main := range []int64{0, 1, 1 << 61, 1 << 62, math.MaxInt64} {
		for _, tombstone := range []bool{true, false} {
			set.put(Record{Main: main, Key: []byte("a"), Tombstone: tombstone})
			got, dead, ok := set.newest([]byte("a"))
			what := fmt.Sprintf("revision %d, tombstone %v", main, tombstone)
			expect.Equal(t, what+": found", ok, true)
			expect.Equal(t, what+": revision", got, main)
			expect.Equal(t, what+": tombstone", dead, tombstone)
			if alive := set.live() == 1; alive == tombstone {
				t.Errorf("at %d, tombstone %v: %d live keys", main, tombstone, set.live())
			}
		}
	}
}
