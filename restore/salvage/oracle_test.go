package salvage

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// No verdict claims more than its snapshot has. The oracle is the naive [state] of the cluster before the damage. e2e/salvage does
// the same with the files of real members.
func TestVerdictsAgreeWithTheOracle(t *testing.T) {
	for seed := range rounds.Of(1000, 60) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			c := newCrash(rand.New(rand.NewPCG(uint64(seed), 0)))
			t.Logf("script %q\ndisks %q\nacknowledged up to entry %d", c.script, c.disks, c.acknowledged)
			o := optionsFor(t, c.script, c.disks...)
			o.AcceptPartial = seed%2 == 0

			p := planFor(t, o)

			if c.isRecoverable {
				expect.Equal(t, "verdict", p.Verdict, Complete)
			}
			if p.Err() == nil {
				c.checkSnapshot(t, p)
			}
		})
	}
}

// A crash is a cluster that has stopped, and the disks that are left of it.
type crash struct {
	script        script
	disks         []disk
	acknowledged  int  // index of the last entry that a majority has stored
	isRecoverable bool // the WALs of a majority are left, each whole
}

func newCrash(random *rand.Rand) *crash {
	voters := 1 + 2*random.IntN(2)
	c := &crash{script: randomScript(random, voters)}

	// The followers lag behind the leader.
	last := len(c.script.words())
	ends := []int{last, last - random.IntN(3), last - 2 - random.IntN(3)}[:voters]
	c.acknowledged = ends[voters/2]

	wholeWALs := 0
	for _, i := range random.Perm(voters)[:1+random.IntN(voters)] {
		committed := min(ends[i], c.acknowledged) - random.IntN(3)
		applied := committed - random.IntN(8)
		walDamage := randomWALDamage(random, applied, ends[i])
		if walDamage == "" {
			wholeWALs++
		}

		dbDamage := randomDBDamage(random, c.script.stateAt(applied))
		c.disks = append(c.disks, disk(fmt.Sprintf("id:%d to:%d commit:%d db:%d previous:%d %s %s",
			i+1, ends[i], committed, applied, applied-1-random.IntN(3), dbDamage, walDamage)))
	}
	c.isRecoverable = wholeWALs > voters/2

	if random.IntN(3) == 0 {
		c.disks = append(c.disks, disk(fmt.Sprint("snapshot db:", 4+random.IntN(c.acknowledged-4))))
	}
	return c
}

func randomScript(random *rand.Rand, voters int) (s script) {
	if voters == 3 {
		s = "add:2 add:3"
	}

	now := s.stateAt(voters)
	for i := range 30 {
		key := string(rune('a' + random.IntN(6)))
		modified := now.live(now.revision)["/"+key].main
		lease := 1 + i/10
		choices := []string{
			fmt.Sprintf("%s=%d", key, i),
			fmt.Sprintf("%s=%d?%d", key, i, modified),
			fmt.Sprintf("%s=%d?%d", key, i, modified),
			fmt.Sprintf("%s=%d?%d", key, i, random.Int64N(now.revision)), // mostly fails
			fmt.Sprintf("%s=%d+x=%[2]d", key, i),
			fmt.Sprintf("%s=%d@%d", key, i, lease),
			fmt.Sprintf("%s=repeated", key),
			fmt.Sprintf("-%s?%d", key, modified),
		}
		rare := []string{"elect", "-b..d", fmt.Sprint("revoke:", lease)}
		if now.compacted+2 < now.revision {
			rare = append(rare, fmt.Sprint("compact:", now.revision-2))
		}
		choices = append(choices, rare[random.IntN(len(rare))], rare[random.IntN(len(rare))])

		word := choices[random.IntN(len(choices))]
		if i%10 == 0 {
			word = fmt.Sprint("grant:", lease)
		}
		now.apply(word)
		s += script(" " + word)
	}
	return s
}

// randomDBDamage returns damage that leaves a trace in the db. docs/salvage.md lists the other kinds as limits.
func randomDBDamage(random *rand.Rand, s *state) string {
	revision := 2 + random.Int64N(s.revision)
	lastPage := fmt.Sprint("lose:", s.revision)
	choices := []string{"", "no-db", "bad-auth", fmt.Sprint("zero:", revision), fmt.Sprint("lose:", revision), lastPage}
	return choices[random.IntN(len(choices))]
}

func randomWALDamage(random *rand.Rand, applied, last int) string {
	purged := fmt.Sprint("from:", 2+random.IntN(applied-1))
	hole := fmt.Sprint("hole:", last-random.IntN(15))
	choices := []string{"", "", purged, purged, hole, purged + " " + hole, fmt.Sprint("hole:", last), "no-wal"}
	return choices[random.IntN(len(choices))]
}

// checkSnapshot writes the snapshot, and compares it with what the cluster had.
func (c *crash) checkSnapshot(t *testing.T, p *Plan) {
	file := filepath.Join(t.TempDir(), "salvaged.db")
	result, err := p.Write(t.Context(), file)
	expect.NoError(t, err)
	revision := result.Report.CurrentRevision()
	got := readSnapshot(t, file).live(revision)

	if !p.Verdict.IsExact() {
		for key, r := range got {
			if !c.hasPut(key, r.value) {
				t.Errorf("%s has the value %.20q, which no client has written", key, r.value)
			}
		}
		return
	}

	index := len(c.script.words())
	for c.script.stateAt(index).revision > revision {
		index--
	}
	want := c.script.stateAt(index)
	expect.Equal(t, "revision", revision, want.revision)
	expect.Equal(t, "keys", got, want.live(revision))

	if acknowledged := c.script.stateAt(c.acknowledged).revision; p.Verdict == Complete && revision < acknowledged {
		t.Errorf("a complete snapshot is at revision %d, but revision %d was acknowledged", revision, acknowledged)
	}
}

func (c *crash) hasPut(key, value string) bool {
	return slices.ContainsFunc(c.script.words(), func(word string) bool {
		return slices.ContainsFunc(parseWrites(word), func(w scriptedWrite) bool { return w.key == key && valueOf(w.value) == value })
	})
}

func readSnapshot(t *testing.T, name string) *state {
	data := must.Get(os.ReadFile(name))
	file, err := dbfile.Open(bytes.NewReader(data), int64(len(data)))
	expect.NoError(t, err)

	s := new(state)
	expect.NoError(t, file.ForEachRecord(t.Context(), 0, func(r dbfile.Record) error {
		s.records = append(s.records, record{r.Main, r.Sub, string(r.Key), string(r.Value), r.CreateRevision, r.Version, r.Lease})
		return nil
	}))
	return s
}
