package e2e

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

// By default, one kill for each part of a run.
var kills = flag.Int("kills", moments, "how often each command is killed, for each kind of store")

// TestKilledSave_long kills saves. Older backups stay and can be verified, the new one is complete or not listed,
// and the next save works.
func TestKilledSave_long(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "37", 1)
	c.fillPlain(t, 4500) // two parts of an upload
	server := startS3(t)
	server.MakeBucket(t, "saves")
	file := filepath.Join(t.TempDir(), "snapshot.db")
	for _, p := range []struct {
		place
		name string
		more []string
	}{
		{dirPlace(t.TempDir()), "into a directory and a FILE", []string{file}},
		{s3Place(server, "saves", "kept/here"), "into s3", nil},
		{azurePlace(startAzurite(t), "kept/here"), "into azblob", nil},
	} {
		t.Run(p.name, func(t *testing.T) {
			k := newKiller(t, 1)
			save := with(with(c.flags(), "snapshot", "save", "--store="+p.url), p.more...)
			k.undisturbed(save)
			k.undisturbed(save)
			older := listed(t, p.url)
			for round := 1; k.kills < *kills; round++ {
				before := p.objects(t)
				if k.killed(save) {
					k.phases[added(before, p.objects(t))]++
				}
				older = wholeOnly(t, p.url, older)
				for _, file := range p.more { // the old file or the new one
					mustEtcdha(t, "snapshot", "verify", file)
				}
				if round%20 == 0 {
					verifyAll(t, p.url, older[:2])
					k.undisturbed(save)
				}
			}
			k.undisturbed(save)
			older = wholeOnly(t, p.url, older)
			verifyAll(t, p.url, older)
			sweep(t, p.place)
			if diff := cmp.Diff(older, listed(t, p.url), cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("prune --apply has changed the backups (-want +got):\n%s", diff)
			}
			k.report()
		})
	}
}

// TestKilledCopy_long kills copies into the same store until one completes. Every listed backup is complete all
// the time.
func TestKilledCopy_long(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "37", 1)
	c.fillPlain(t, 4500)
	server := startS3(t)
	server.MakeBucket(t, "copies")
	dir, bucket := dirPlace(t.TempDir()), s3Place(server, "copies", "source")
	azurite := startAzurite(t)
	mustEtcdha(t, with(c.flags(), "snapshot", "save", "--store="+dir.url, "--store="+bucket.url)...)
	mustEtcdha(t, with(c.flags(), "snapshot", "save", "--store="+dir.url, "--store="+bucket.url)...)
	for _, way := range []struct {
		name string
		from place
		to   func(n int) place
	}{
		{"from a directory to s3", dir, func(n int) place { return s3Place(server, "copies", fmt.Sprintf("target-%d", n)) }},
		{"from s3 to azblob", bucket, func(n int) place { return azurePlace(azurite, fmt.Sprintf("target-%d", n)) }},
		{"from s3 to a directory", bucket, func(int) place { return dirPlace(filepath.Join(t.TempDir(), "target")) }},
	} {
		t.Run(way.name, func(t *testing.T) {
			k := newKiller(t, 2)
			source := way.from.objects(t)
			ids := listed(t, way.from.url)
			copyTo := func(p place) []string {
				return []string{"snapshot", "copy", "--all", "--store=" + way.from.url, "--to=" + p.url}
			}
			k.undisturbed(copyTo(way.to(0)))
			for chain := 1; k.kills < *kills; chain++ {
				p := way.to(chain)
				var there []string
				for range 1 + k.rnd.IntN(4) {
					before := p.objects(t)
					if !k.killed(copyTo(p)) {
						break
					}
					k.phases[added(before, p.objects(t))]++
					there = wholeOnly(t, p.url, there)
				}
				mustEtcdha(t, copyTo(p)...)
				if now := wholeOnly(t, p.url, there); !slices.Equal(now, ids) {
					t.Fatalf("%v of %v were copied", now, ids)
				}
				sweep(t, p)
			}
			if diff := cmp.Diff(source, way.from.objects(t), cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("the source has changed (-want +got):\n%s", diff)
			}
			k.report()
		})
	}
}

// TestInterruptedSave_long interrupts saves, as Ctrl-C does. They end soon and leave neither parts of an upload
// nor temporary files.
func TestInterruptedSave_long(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "37", 1)
	c.fillPlain(t, 4500)
	server := startS3(t)
	server.MakeBucket(t, "interrupted")
	azurite := startAzurite(t)
	blobs := place{azurite.URL("x"), func(t *testing.T) []string { return azurite.Blobs(t, "x") }} // only Azure can remove blocks
	places := []place{dirPlace(filepath.Join(t.TempDir(), "store")), s3Place(server, "interrupted", "x"), blobs}
	file := filepath.Join(t.TempDir(), "snapshot.db")
	save := with(c.flags(), "snapshot", "save", file, "--store="+places[0].url, "--store="+places[1].url, "--store="+places[2].url)
	k := newKiller(t, 4)
	k.undisturbed(save)
	k.signal = os.Interrupt
	older := make([][]string, len(places))
	for k.kills < *kills {
		k.killed(save)
		for i, p := range places {
			if left := slices.DeleteFunc(p.objects(t), func(name string) bool { return !isUnfinished(name) }); len(left) > 0 {
				t.Fatalf("left behind: %v", left)
			}
			older[i] = wholeOnly(t, p.url, older[i])
		}
		if beside, err := os.ReadDir(filepath.Dir(file)); err != nil || len(beside) != 1 {
			t.Fatalf("beside FILE: %v, %v", beside, err)
		}
	}
	k.report()
}
