// Command bench measures etcdha beside the stock tools, with the same data on the same machine. docs/performance.md
// quotes its tables. Run it with make bench BENCH=FLAGS. The flag -only selects one part, and the part bill counts the
// requests behind docs/costs.md.
//
// Only ratios and memory can be compared between machines. A time depends on the disk, on the state of the memory and
// on other work. Therefore all commands run in turn, in several rounds, and the median of the ratios counts. A time is
// never a failure: the exit code is 0 if everything ran.
//
// # The published figures
//
// They are medians of three rounds, with versitygw as the S3 server, zstd 1.5.4, age 1.1.1 and s5cmd 2.3.0. Without SHA
// instructions, SHA-256 limits a save to a file, a verification and a restore. The parts differ in these details:
//
//   - backup: The disk limits a save to a file, and the CPU limits a save to a store. XFS is faster, because a copy shares
//     its blocks. The large db needs a disk that copies 6.6 GiB in 30 seconds; on a slower disk, lower -large-value-size.
//   - free-pages: Overwrites and a compaction free the pages. -baseline adds another build to the same rounds.
//   - service: The store is a directory on etcd's disk. The jobs run without the lower weights of the service's unit.
//     The memory includes the etcd of the rehearsal.
//   - capture: 256 clients write, with -rounds 7 -turn 5s. A turn is too short to include a merge or a HashKV.
//   - replay: The day has 1,036,800 revisions. Each segment needs a key exchange, so a longer interval replays faster.
//   - round-trips: The figures are from one run; see [lockstep]. A busy machine raises the counts of parallel reads. The
//     figure for init is from a single run outside this program.
//   - salvage: The figures are medians of two rounds.
//   - outage: It needs 12 GiB in /var/cache, and -keys 50000 gives the db of 54 MiB. The times of stock.sh include the
//     download. The lab's election timeout of 3 s lengthens each join. Members that start together on its one disk lose
//     22 s in etcd's initial corruption check.
//   - members: Four clients write through the load balancer. stock.sh takes no backup, checks no quorum, and sets up no
//     service. Its time for the joins varies by almost a factor of two, so the joins show no winner.
//
// The parts hosts-off, outage and members need root.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/throwaway"
)

const (
	exitFailed      = 1
	exitUsage       = 2
	exitInterrupted = 130
)

func main() { os.Exit(run()) }

func run() int {
	switch isPart, err := runPartOfLab(); {
	case err != nil:
		fmt.Fprintln(os.Stderr, "bench:", err)
		return exitFailed
	case isPart:
		return 0
	}

	o, err := parseFlags(os.Args[1:])
	if errors.Is(err, flag.ErrHelp) {
		return 0
	}
	if err != nil {
		return exitUsage // the flag package has printed the reason
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process at once

	err = bench(ctx, o)
	switch {
	case err == nil:
		return 0
	case ctx.Err() != nil:
		fmt.Fprintln(os.Stderr, "bench: interrupted")
		return exitInterrupted
	}
	fmt.Fprintln(os.Stderr, "bench:", err)
	return exitFailed
}

// options are the flags.
type options struct {
	usual  shape // all jobs are measured with it
	small  shape // a save is measured with it, too: the size that most clusters have
	large  shape // the memory of some jobs is measured with it, too
	rounds int
	turn   time.Duration // of the writers, with or without a capture
	only   string        // name of a part; "" for all
	dir    string        // parent of the working directory
	bin    string        // where make puts programs

	baseline string // another build of etcdha, or ""

	started   time.Time
	canRunLab bool
}

func parseFlags(args []string) (*options, error) {
	o := &options{started: time.Now(), canRunLab: runtime.GOOS == "linux" && os.Geteuid() == 0}
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	keys := flags.Int("keys", 1_000_000, "live keys; the dbs, the log of the replay and the number of backups are scaled alike")
	flags.IntVar(&o.usual.valueSize, "value-size", 1100, "bytes of each value: a million make a db of 1.5 GiB")
	flags.IntVar(&o.large.valueSize, "large-value-size", 5600,
		"bytes of each value of the large db, in which only memory is measured: a million make 6 GiB")
	flags.IntVar(&o.rounds, "rounds", 5, "measured runs of each job")
	flags.DurationVar(&o.turn, "turn", 4*time.Second, "how long the writers write, with and without a capture")
	flags.StringVar(&o.only, "only", "",
		"measure only this part: backup, free-pages, replay, capture, salvage, status, round-trips, bill, service, hosts-off, "+
			"outage or members")
	flags.StringVar(&o.dir, "dir", os.TempDir(), "directory for working files, with room for several times the db")
	flags.StringVar(&o.bin, "bin", "bin", "directory with etcdha, etcd37/{etcd,etcdctl,etcdutl}, versitygw and s5cmd")
	flags.StringVar(&o.baseline, "baseline", "", "another build of etcdha, with which the part free-pages compares this one")

	if err := flags.Parse(args); err != nil {
		return nil, err
	}

	o.usual.keys, o.large.keys = *keys, *keys
	o.small = shape{keys: *keys / 4, valueSize: o.usual.valueSize}
	err := o.check(flags.Args())
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
	}
	return o, err
}

func (o *options) check(rest []string) (err error) {
	switch {
	case len(rest) > 0:
		return fmt.Errorf("unexpected argument %q", rest[0])
	case o.small.keys < sharePart || min(o.usual.valueSize, o.large.valueSize) < 1 || o.rounds < 1:
		return fmt.Errorf("-keys must be at least %d, and the other numbers at least 1", 4*sharePart)
	case o.turn < time.Second:
		return errors.New("-turn must be at least 1s")
	case needsLab(o.only) && !o.canRunLab:
		return errNoLab
	case !slices.ContainsFunc(parts, o.wants):
		return fmt.Errorf("unknown part %q", o.only)
	}

	o.dir, err = filepath.Abs(o.dir)
	if err != nil {
		return err
	}
	o.bin, err = filepath.Abs(o.bin)
	return err
}

// progress prints what the bench does.
func (o *options) progress(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "[%6.1fs] %s\n", time.Since(o.started).Seconds(), fmt.Sprintf(format, args...))
}

// part measures some jobs, and prints their tables.
type part struct {
	name    string
	measure func(*tools, context.Context, io.Writer) error
}

var (
	backupPart   = part{"backup", (*tools).measureBackup}
	hostsOffPart = part{"hosts-off", (*tools).measureHostsOff}
	outagePart   = part{"outage", (*tools).measureOutage}
	membersPart  = part{"members", (*tools).measureMembers}
	parts        = []part{
		backupPart, {"free-pages", (*tools).measureFreePages},
		{"replay", (*tools).measureReplay}, {"capture", (*tools).measureCapture}, {"salvage", (*tools).measureSalvage},
		{"status", (*tools).measureStatus}, {"round-trips", (*tools).measureRoundTrips},
		{"bill", (*tools).measureBill}, {"service", (*tools).measureService},
		hostsOffPart, outagePart, membersPart,
	}
)

var errNoLab = errors.New("the parts hosts-off, outage and members make namespaces, and need root on Linux: see docs/lab.md")

func needsLab(name string) bool {
	return name == hostsOffPart.name || name == outagePart.name || name == membersPart.name
}

func (o *options) wants(p part) bool {
	isPossible := !needsLab(p.name) || o.canRunLab
	return isPossible && (o.only == "" || o.only == p.name)
}

// copies is the most copies of the db on disk, with a margin: in a snapshot and three members of a rehearsal, or in the
// member, a snapshot, the spool and a store.
const copies = 5

// bench does everything in one directory, which it removes. If it is killed, the next run removes the directory.
func bench(ctx context.Context, o *options) (err error) {
	if o.only == "" && !o.canRunLab {
		o.progress("skipped: %v", errNoLab)
	}

	throwaway.Sweep(o.dir)
	largest := o.usual.estimate()
	if o.wants(backupPart) {
		largest = max(largest, o.large.estimate())
	}
	if err := diskspace.Check(ctx, o.dir, copies*largest, "-dir names another directory, with more room"); err != nil {
		return err
	}

	dir, err := throwaway.NewDir(o.dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	t, err := newTools(o, dir.Path)
	if err != nil {
		return err
	}

	var tables bytes.Buffer // printed together, after the progress
	for _, p := range parts {
		if err == nil && o.wants(p) {
			err = p.measure(t, ctx, &tables)
		}
	}

	if tables.Len() > 0 {
		fmt.Printf("\n%s\n%s", machine(o), &tables)
	}
	return err
}
