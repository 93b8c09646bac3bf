package backup

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/etcdha/etcdha/e2e/e2etest"
)

// By default, one kill for each part of a run.
var kills = flag.Int("kills", moments, "how often each command is killed, for each kind of store")

// TestKilledSave_long kills saves. Older backups stay and can be verified, the new one is complete or not listed,
// and the next save works.
func TestKilledSave_long(t *testing.T) {
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	c.FillPlain(t, 4500) // two parts of an upload
	server := e2etest.StartS3(t)
	server.MakeBucket(t, "saves")
	file := filepath.Join(t.TempDir(), "snapshot.db")

	for _, p := range []struct {
		e2etest.Place
		name string
		more []string
	}{
		{e2etest.DirPlace(t.TempDir()), "into a directory and a FILE", []string{file}},
		{e2etest.S3Place(server, "saves", "kept/here"), "into s3", nil},
		{azurePlace(e2etest.StartAzurite(t), "kept/here"), "into azblob", nil},
	} {
		t.Run(p.name, func(t *testing.T) {
			k := newKiller(t, 1)
			save := e2etest.With(e2etest.With(c.Flags(), "snapshot", "save", e2etest.Plain, "--store="+p.URL), p.more...)
			k.undisturbed(save)
			k.undisturbed(save)
			older := e2etest.BackupIDs(t, p.URL)
			for round := 1; k.kills < *kills; round++ {
				before := p.Objects(t)
				if k.killed(save) {
					k.phases[added(before, p.Objects(t))]++
				}
				older = wholeOnly(t, p.URL, older)
				for _, file := range p.more { // the old file or the new one
					e2etest.MustEtcdha(t, "snapshot", "verify", file)
				}
				if round%20 == 0 {
					verifyAll(t, p.URL, older[:2])
					k.undisturbed(save)
				}
			}
			k.undisturbed(save)
			older = wholeOnly(t, p.URL, older)
			verifyAll(t, p.URL, older)
			sweep(t, p.Place)
			if diff := cmp.Diff(older, e2etest.BackupIDs(t, p.URL), cmpopts.EquateEmpty()); diff != "" {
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
	c := e2etest.StartCluster(t, "37", 1)
	c.FillPlain(t, 4500)
	server := e2etest.StartS3(t)
	server.MakeBucket(t, "copies")
	dir, bucket := e2etest.DirPlace(t.TempDir()), e2etest.S3Place(server, "copies", "source")
	azurite := e2etest.StartAzurite(t)

	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", e2etest.Plain, "--store="+dir.URL, "--store="+bucket.URL)...)
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", e2etest.Plain, "--store="+dir.URL, "--store="+bucket.URL)...)

	for _, way := range []struct {
		name string
		from e2etest.Place
		to   func(n int) e2etest.Place
	}{
		{"from a directory to s3", dir, func(n int) e2etest.Place { return e2etest.S3Place(server, "copies", fmt.Sprintf("target-%d", n)) }},
		{"from s3 to azblob", bucket, func(n int) e2etest.Place { return azurePlace(azurite, fmt.Sprintf("target-%d", n)) }},
		{"from s3 to a directory", bucket, func(int) e2etest.Place { return e2etest.DirPlace(filepath.Join(t.TempDir(), "target")) }},
	} {
		t.Run(way.name, func(t *testing.T) {
			k := newKiller(t, 2)
			source := way.from.Objects(t)
			ids := e2etest.BackupIDs(t, way.from.URL)
			copyTo := func(p e2etest.Place) []string {
				return []string{"snapshot", "copy", "--all", e2etest.Plain, "--store=" + way.from.URL, "--to=" + p.URL}
			}
			k.undisturbed(copyTo(way.to(0)))
			for chain := 1; k.kills < *kills; chain++ {
				p := way.to(chain)
				var there []string
				for range 1 + k.rnd.IntN(4) {
					before := p.Objects(t)
					if !k.killed(copyTo(p)) {
						break
					}
					k.phases[added(before, p.Objects(t))]++
					there = wholeOnly(t, p.URL, there)
				}
				e2etest.MustEtcdha(t, copyTo(p)...)
				if now := wholeOnly(t, p.URL, there); !slices.Equal(now, ids) {
					t.Fatalf("%v of %v were copied", now, ids)
				}
				sweep(t, p)
			}
			if diff := cmp.Diff(source, way.from.Objects(t), cmpopts.EquateEmpty()); diff != "" {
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
	c := e2etest.StartCluster(t, "37", 1)
	c.FillPlain(t, 4500)
	server := e2etest.StartS3(t)
	server.MakeBucket(t, "interrupted")
	azurite := e2etest.StartAzurite(t)
	// Only Azure can remove blocks.
	blobs := e2etest.Place{URL: azurite.URL("x"), Objects: func(t *testing.T) []string { return azurite.Blobs(t, "x") }}
	places := []e2etest.Place{e2etest.DirPlace(filepath.Join(t.TempDir(), "store")), e2etest.S3Place(server, "interrupted", "x"), blobs}
	file := filepath.Join(t.TempDir(), "snapshot.db")
	save := e2etest.With(c.Flags(), "snapshot", "save", file, e2etest.Plain,
		"--store="+places[0].URL, "--store="+places[1].URL, "--store="+places[2].URL)

	k := newKiller(t, 4)
	k.undisturbed(save)
	k.signal = os.Interrupt
	older := make([][]string, len(places))

	for k.kills < *kills {
		k.killed(save)
		for i, p := range places {
			if left := slices.DeleteFunc(p.Objects(t), func(name string) bool { return !e2etest.IsUnfinished(name) }); len(left) > 0 {
				t.Fatalf("left behind: %v", left)
			}
			older[i] = wholeOnly(t, p.URL, older[i])
		}
		if beside, err := os.ReadDir(filepath.Dir(file)); err != nil || len(beside) != 1 {
			t.Fatalf("beside FILE: %v, %v", beside, err)
		}
	}

	k.report()
}
