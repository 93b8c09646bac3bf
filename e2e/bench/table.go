package main

import (
	"debug/buildinfo"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
)

// row compares the use of a resource by jobs of etcdha with the use by other jobs, which do the same work.
type row struct {
	job, beside  string  // as the table names them
	atMost       float64 // the goal; 0 for a row that only shows a limit
	used         quantity
	unit         string
	ours, theirs []string // names of jobs, one after the other
}

// quantity is what a row compares: one function for the jobs of etcdha, and one for the others.
type quantity struct{ ours, theirs func(usage) float64 }

func same(f func(usage) float64) quantity { return quantity{f, f} }

var (
	seconds    = same(func(u usage) float64 { return u.wall.Seconds() })
	clientCPU  = same(func(u usage) float64 { return u.cpu.Seconds() })
	memberCPU  = same(func(u usage) float64 { return u.member.Seconds() })
	writesLost = same(func(u usage) float64 { return u.lostPuts })
	slowestPut = same(func(u usage) float64 { return u.slowest.Seconds() })
	spreadCPU  = quantity{func(u usage) float64 { return u.cpu.Seconds() / float64(runtime.NumCPU()) }, seconds.theirs}
	whole      = quantity{seconds.ours, func(u usage) float64 { return u.etcds.Seconds() }}
)

// sum adds up what jobs used in a round.
func sum(r round, used func(usage) float64, jobs []string) (total float64) {
	for _, job := range jobs {
		total += used(r[job])
	}
	return total
}

var rows = []row{
	{"`snapshot save FILE` on the member's host", "`etcdctl snapshot save`", 0.17, seconds, "s", []string{etcdhaHost}, []string{etcdctlSave}},
	{"- its limit: `cp` and `sync` of the same file", "`etcdctl snapshot save`", 0, seconds, "s", []string{copyFile}, []string{etcdctlSave}},
	{"- its limit: `openssl sha256` of the same file", "`etcdctl snapshot save`", 0, seconds, "s", []string{hashFile}, []string{etcdctlSave}},
	{"CPU of the member for it", "its CPU for etcdctl", 0.02, memberCPU, "s", []string{etcdhaHost}, []string{etcdctlSave}},
	{"puts that one writer loses over the save", "with etcdctl", 0.12, writesLost,
		"", []string{etcdhaHostWriter}, []string{etcdctlSaveWriter}},
	{"- its limit: `cp` and `sync` of the same file", "with etcdctl", 0, writesLost,
		"", []string{copyFileWriter}, []string{etcdctlSaveWriter}},
	{"the slowest put of that writer", "with etcdctl", 1, slowestPut, "s", []string{etcdhaHostWriter}, []string{etcdctlSaveWriter}},
	{"`snapshot save FILE` of a db a quarter as large", "`etcdctl snapshot save`", 0.2,
		seconds, "s", []string{etcdhaHostSmall}, []string{etcdctlSaveSmall}},
	{"- its limit: `cp` and `sync` of the same file", "`etcdctl snapshot save`", 0,
		seconds, "s", []string{copyFileSmall}, []string{etcdctlSaveSmall}},
	{"- of which the start: `etcdha --version`", "`etcdctl snapshot save`", 0,
		seconds, "s", []string{etcdhaVersion}, []string{etcdctlSaveSmall}},
	{"`snapshot save --store DIR`, read back", "`etcdctl snapshot save && etcdutl snapshot status && zstd -1`",
		0.3, seconds, "s", []string{etcdhaStore}, []string{etcdctlSave, etcdutlStatus, zstdFile}},
	{"- its limit: its CPU, spread over all cores", "the same", 0, spreadCPU, "s",
		[]string{etcdhaStore}, []string{etcdctlSave, etcdutlStatus, zstdFile}},
	{"`snapshot save --store s3 --encrypt-to`, read back", "`etcdctl snapshot save && zstd -1 \\| age \\| s5cmd`",
		0.4, seconds, "s", []string{etcdhaS3}, []string{etcdctlSave, zstdAgeS5cmd}},
	{"- its limit: its CPU, spread over all cores", "the same", 0, spreadCPU, "s", []string{etcdhaS3}, []string{etcdctlSave, zstdAgeS5cmd}},
	{"`snapshot save --from stream FILE`, as from another host", "`etcdctl snapshot save`",
		0.95, seconds, "s", []string{etcdhaStream}, []string{etcdctlSave}},
	{"CPU of etcdha for it", "CPU of etcdctl", 0.7, clientCPU, "s", []string{etcdhaStream}, []string{etcdctlSave}},
	{"`snapshot verify`", "`etcdutl snapshot status`", 1, seconds, "s", []string{etcdhaVerify}, []string{etcdutlStatus}},
	{"`restore`", "`etcdutl snapshot restore`", 0.7, seconds, "s", []string{etcdhaRestore}, []string{etcdutlRestore}},
	{"`restore rehearse`, three members", "what its etcds need to start and to hash",
		1.3, whole, "s", []string{etcdhaRehearse}, []string{etcdhaRehearse}},
}

// each returns a figure of every round.
func each(rounds []round, figure func(round) float64) (figures []float64) {
	for _, r := range rounds {
		figures = append(figures, figure(r))
	}
	return figures
}

// peakMemory returns the largest peak of a job in any round, in MiB.
func peakMemory(rounds []round, job string) (peak int64) {
	for _, r := range rounds {
		peak = max(peak, r[job].anon)
	}
	return peak >> 20
}

// printBackup prints Markdown for docs/performance.md.
func printBackup(w io.Writer, o *options, rounds []round, large round) {
	fmt.Fprintf(w, "\n%d keys, %.1f GiB; medians of %d rounds.\n\n", o.usual.keys, gibibytes(o.usual.size), len(rounds))
	fmt.Fprint(w, "| etcdha | used | beside | used | ratio | at most |\n|---|---|---|---|---|---|\n")
	for _, row := range rows {
		var ours, theirs, ratios []float64
		for _, r := range rounds {
			our, their := sum(r, row.used.ours, row.ours), sum(r, row.used.theirs, row.theirs)
			ours, theirs, ratios = append(ours, our), append(theirs, their), append(ratios, our/their)
		}
		goal := ""
		if row.atMost > 0 {
			goal = fmt.Sprint(row.atMost)
		}
		fmt.Fprintf(w, "| %s | %s | %s | %s | %.2f | %s |\n",
			row.job, amount(median(ours), row.unit), row.beside, amount(median(theirs), row.unit), median(ratios), goal)
	}
	printMemory(w, o, rounds, large)
}

func amount(n float64, unit string) string {
	if unit == "" {
		return fmt.Sprintf("%.0f", n)
	}
	return fmt.Sprintf("%.2f %s", n, unit)
}

// etcdha promises to keep within these bounds, whatever the size of the db.
const (
	boundBase   = 64  // MiB
	boundPerKey = 24  // bytes for each live key
	uploadBound = 128 // MiB with an upload to S3, of which parts are in memory
)

// printMemory prints the largest peak of any round.
func printMemory(w io.Writer, o *options, rounds []round, large round) {
	fmt.Fprintf(w, "\n| peak of anonymous memory | %.1f GiB | %.1f GiB | at most |\n|---|---|---|---|\n",
		gibibytes(o.usual.size), gibibytes(o.large.size))
	for _, job := range []string{etcdhaHost, etcdhaStream, etcdhaStore, etcdhaS3, etcdhaRestore} {
		bound := boundBase + boundPerKey*o.usual.keys>>20
		if job == etcdhaS3 {
			bound = uploadBound
		}
		fmt.Fprintf(w, "| `%s` | %d MiB | %d MiB | %d MiB |\n",
			strings.TrimPrefix(job, "etcdha "), peakMemory(rounds, job), large[job].anon>>20, bound)
	}
}

func gibibytes(n int64) float64 { return float64(n) / (1 << 30) }

// shaFeature is the name in /proc/cpuinfo, on amd64 and on arm64. A save and a verification spend much of their time on SHA-256.
var shaFeature = regexp.MustCompile(`\b(sha_ni|sha2)\b`)

// machine describes what the figures depend on.
func machine(o *options) string {
	memory := "unknown memory"
	if data, err := os.ReadFile("/proc/meminfo"); err == nil {
		memory = fmt.Sprintf("%.0f GiB", gibibytes(kilobytes(data, "MemTotal:")))
	}
	sha := "without"
	if info, _ := os.ReadFile("/proc/cpuinfo"); shaFeature.Match(info) && !strings.Contains(os.Getenv("GODEBUG"), "cpu.sha") {
		sha = "with"
	}
	return fmt.Sprintf("%d cores %s SHA instructions, %s, %s/%s; etcd %s, zstd %s, age %s, s5cmd %s; versitygw on the same machine",
		runtime.NumCPU(), sha, memory, runtime.GOOS, runtime.GOARCH,
		version(o, "etcd37/etcd"), output("zstd", "-qV"), output("age", "--version"), version(o, "s5cmd"))
}

func output(name, flag string) string {
	out, err := exec.Command(name, flag).Output()
	if err != nil {
		return "of unknown version"
	}
	return strings.TrimSpace(string(out))
}

// version returns the version of the module from which a program was built.
func version(o *options, program string) string {
	info, err := buildinfo.ReadFile(filepath.Join(o.bin, program))
	if err != nil {
		return "of unknown version"
	}
	return info.Main.Version
}
