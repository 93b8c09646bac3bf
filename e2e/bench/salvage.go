package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/etcdha/etcdha/internal/node/datadir"
)

// Names of the jobs of a salvage.
const (
	salvageSound   = "a sound db, and the WAL"
	salvageBackup  = "zeroed pages, a snapshot file, and the WAL"
	salvagePartial = "zeroed pages, with `--accept-missing`"
	salvageCopy    = "`cp` and `sync` of the db"
)

// measureSalvage measures the ways of a salvage with a member that was killed after some changes.
func (t *tools) measureSalvage(ctx context.Context, w io.Writer) error {
	s := t.o.usual
	s.keys += s.keys * 2 / 5 // more than etcd's default quota of 2 GiB
	return t.withMember(ctx, &s, func(m *member) error {
		if err := m.change(ctx, max(t.o.usual.keys/1000, 1)); err != nil {
			return err
		}
		m.cluster.Kill()
		db, out := datadir.In(m.dataDir()).DB, t.path("salvaged.db")
		salvages := func(name string, args ...string) job {
			return job{
				name:  name,
				clear: []string{out},
				steps: []pipeline{{append([]string{t.etcdha, "restore", "salvage", "--out", out, m.dataDir()}, args...)}},
			}
		}
		rounds := t.o.newRounds()
		err := t.measure(ctx, rounds, nil, []job{salvages(salvageSound), {name: salvageCopy, steps: copyAndSync(db, out), clear: []string{out}}})
		if err != nil {
			return err
		}
		size, err := zeroMiddle(db)
		if err == nil {
			err = t.measure(ctx, rounds, nil, []job{salvages(salvageBackup, t.snapshot), salvages(salvagePartial, "--accept-missing")})
		}
		if err == nil {
			printSalvage(w, size, s.keys, rounds)
		}
		return err
	})
}

// zeroMiddle zeroes enough of a db to hit the beginning of a leaf page, and returns the size of the file.
func zeroMiddle(db string) (size int64, err error) {
	f, err := os.OpenFile(db, os.O_WRONLY, 0)
	if err != nil {
		return 0, err
	}
	if size, err = f.Seek(0, io.SeekEnd); err == nil {
		_, err = f.WriteAt(make([]byte, 64<<10), size/2)
	}
	return size, errors.Join(err, f.Close())
}

func printSalvage(w io.Writer, size int64, keys int, rounds []round) {
	fmt.Fprintf(w, "\nA db of %d MiB with %d keys; medians of %d rounds.\n\n", size>>20, keys, len(rounds))
	fmt.Fprint(w, "| salvage of | time | times the copy | peak of anonymous memory |\n|---|---|---|---|\n")
	for _, name := range []string{salvageSound, salvageBackup, salvagePartial, salvageCopy} {
		took := func(r round) float64 { return r[name].wall.Seconds() }
		ratio := func(r round) float64 { return took(r) / r[salvageCopy].wall.Seconds() }
		fmt.Fprintf(w, "| %s | %.1f s | %.1f | %d MiB |\n",
			name, median(each(rounds, took)), median(each(rounds, ratio)), peakMemory(rounds, name))
	}
}
