package main

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// sources are the ways in which etcdha gets a snapshot, as values of --from.
var sources = []string{"host", "stream"}

// stockBackup is the job that does the same with the stock tools.
const stockBackup = "etcdctl, zstd -1, age and s5cmd"

// freePagesResult has the rounds of saves to S3 for one db.
type freePagesResult struct {
	db     *dbfile.Report
	rounds []round
}

// measureFreePages measures how the share of free pages changes the size and the time of a save to S3.
func (t *tools) measureFreePages(ctx context.Context, w io.Writer) (err error) {
	dir, err := os.MkdirTemp(t.dir, "")
	if err != nil {
		return err
	}
	t.gateway, err = startGateway(ctx, t.o, dir, false)
	if err != nil {
		return err
	}
	defer t.gateway.close()

	// The overwrites leave about 60 % of the pages free. Both dbs have about the same size.
	used := shape{keys: t.o.usual.keys * 34 / 100, overwrites: t.o.usual.keys * 77 / 100, valueSize: t.o.usual.valueSize}

	var results []freePagesResult
	for _, s := range []shape{used, t.o.usual} {
		r := freePagesResult{rounds: t.o.newRounds()}
		err := t.withMember(ctx, &s, func(m *member) error { return t.measure(ctx, r.rounds, m, t.savesToS3(m)) })
		if err != nil {
			return err
		}

		err = dbfile.View(t.snapshot, func(db *dbfile.File) (err error) {
			r.db, err = db.Inspect(ctx)
			return err
		})
		if err != nil {
			return err
		}
		results = append(results, r)
	}

	printFreePages(w, t.o, results)
	return nil
}

// saveName is the name of the job in which a program saves to S3.
func saveName(program, from string) string { return program + " --from " + from }

// savesToS3 returns the jobs that store an encrypted backup of m.
func (t *tools) savesToS3(m *member) (jobs []job) {
	programs := map[string]string{"etcdha": t.etcdha, "baseline": t.o.baseline}
	store := t.gateway.path("etcdha")

	for _, from := range sources {
		for _, name := range []string{"etcdha", "baseline"} {
			if programs[name] == "" {
				continue
			}

			steps := t.save(m, from, "--store", t.gateway.url("etcdha"), "--encrypt-to", t.recipient)
			steps[0][0][0] = programs[name]
			jobs = append(jobs, job{name: saveName(name, from), steps: steps, env: t.gateway.env(), store: store, clear: []string{store}})
		}
	}

	file, piped := t.path("etcdctl.db"), t.gateway.path("piped")
	return append(jobs, job{
		name: stockBackup, steps: []pipeline{t.etcdctlSave(m, file), t.stockUpload(file)},
		env: t.gateway.env(), store: piped, clear: []string{file, piped},
	})
}

// sizeOf returns the size of all files in a directory, in bytes.
func sizeOf(dir string) (size int64, _ error) {
	err := filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}

		info, err := entry.Info()
		if err == nil {
			size += info.Size()
		}
		return err
	})
	return size, err
}

// printFreePages prints Markdown for docs/performance.md.
func printFreePages(w io.Writer, o *options, results []freePagesResult) {
	fmt.Fprintf(w, "\nSaves to S3, encrypted; medians of %d rounds.\n\n", o.rounds)
	fmt.Fprint(w, "| db | from | stored | time | memory | beside | stored | time | memory | ratio of sizes | ratio of times |\n")
	fmt.Fprint(w, "|---|---|---|---|---|---|---|---|---|---|---|\n")

	for _, r := range results {
		db := fmt.Sprintf("%.1f GiB, %.0f %% free", gibibytes(r.db.TotalSize), 100-100*float64(r.db.SizeInUse)/float64(r.db.TotalSize))
		for _, from := range sources {
			ours := saveName("etcdha", from)
			others := []string{stockBackup}
			if o.baseline != "" {
				others = slices.Insert(others, 0, saveName("baseline", from))
			}

			for _, theirs := range others {
				fmt.Fprintf(w, "| %s | %s | %s | `%s` | %s | %.2f | %.2f |\n", db, from, r.figures(ours), theirs, r.figures(theirs),
					r.ratio(ours, theirs, storedMiB), r.ratio(ours, theirs, seconds.ours))
			}
		}
	}
}

func storedMiB(u usage) float64 { return float64(u.stored) / (1 << 20) }

// figures returns the cells with the stored size, the time and the memory of a job.
func (r freePagesResult) figures(job string) string {
	of := func(used func(usage) float64) float64 {
		return median(each(r.rounds, func(one round) float64 { return used(one[job]) }))
	}
	return fmt.Sprintf("%.0f MiB | %.2f s | %d MiB", of(storedMiB), of(seconds.ours), peakMemory(r.rounds, job))
}

// ratio returns the median of the rounds' ratios.
func (r freePagesResult) ratio(ours, theirs string, used func(usage) float64) float64 {
	return median(each(r.rounds, func(one round) float64 { return used(one[ours]) / used(one[theirs]) }))
}
