package backup

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/storage/azblob/azblobtest"
)

func azurePlace(server *azblobtest.Server, prefix string) e2etest.Place {
	return e2etest.Place{URL: server.URL(prefix), Objects: func(t *testing.T) []string {
		t.Helper()
		names := server.Blobs(t, prefix)
		for _, name := range server.Uploads(t, prefix) {
			names = append(names, e2etest.UploadPrefix+name)
		}
		return names
	}}
}

// isManifest, isData and IsUnfinished report the kind of an object by its name.
func isManifest(name string) bool { return path.Base(name) == "manifest.json" }
func isData(name string) bool     { return path.Base(name) == "db.zst" && !e2etest.IsUnfinished(name) }

// moments is the number of equal parts of a run. Each part gets one kill.
const moments = 5

// killer runs the binary, and kills it at moments that are spread evenly over the duration of a complete run.
type killer struct {
	t       *testing.T
	rnd     *rand.Rand
	signal  os.Signal     // sent to the process
	tmp     string        // TMPDIR of the process
	whole   time.Duration // duration of a complete run
	kills   int
	moments []float64 // of the next kills, as fractions of whole
	phases  map[string]int
}

func newKiller(t *testing.T, seed uint64) *killer {
	return &killer{t: t, signal: os.Kill, rnd: rand.New(rand.NewPCG(seed, 7)), tmp: t.TempDir(), phases: make(map[string]int)}
}

func (k *killer) command(args []string) *exec.Cmd {
	cmd := exec.Command(e2etest.Tool("etcdha"), args...)
	cmd.Env = append(os.Environ(), "TMPDIR="+k.tmp)
	return cmd
}

// undisturbed makes a complete run, which has to succeed, and measures it.
func (k *killer) undisturbed(args []string) {
	k.t.Helper()
	start := time.Now()
	if out, err := k.command(args).CombinedOutput(); err != nil {
		k.t.Fatalf("%v: %v\n%s", args, err, out)
	}
	k.whole = time.Since(start)
}

// killed runs the binary and kills it. If the run completes before that, it returns false, and the run must
// have succeeded.
func (k *killer) killed(args []string) bool {
	k.t.Helper()
	if len(k.moments) == 0 {
		for _, i := range k.rnd.Perm(moments) {
			k.moments = append(k.moments, (float64(i)+k.rnd.Float64())/moments)
		}
	}
	moment := k.moments[0]
	k.moments = k.moments[1:]

	cmd := k.command(args)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	start := time.Now()
	if err := cmd.Start(); err != nil {
		k.t.Fatal(err)
	}

	timer := time.AfterFunc(time.Duration(moment*float64(k.whole)), func() { _ = cmd.Process.Signal(k.signal) })
	defer timer.Stop()
	err := cmd.Wait()
	if err == nil {
		k.whole = min(k.whole, time.Since(start)) // the first run may have been beside others
		return false
	}

	code := cmd.ProcessState.ExitCode()
	killed, interrupted := code == -1, k.signal != os.Kill && code == 130
	if !killed && !interrupted {
		k.t.Fatalf("%v failed by itself: %v\n%s", args, err, out.String())
	}
	k.kills++
	return true
}

// report logs in which phases the kills were, and checks that TMPDIR is empty.
func (k *killer) report() {
	k.t.Helper()
	var hits []string
	for _, phase := range slices.Sorted(maps.Keys(k.phases)) {
		hits = append(hits, fmt.Sprintf("%d %s", k.phases[phase], phase))
	}
	k.t.Logf("%d kills within %v %s", k.kills, k.whole.Round(time.Millisecond), strings.Join(hits, ", "))
	left, err := os.ReadDir(k.tmp)
	if err != nil || len(left) > 0 {
		k.t.Errorf("%d files are left in the temporary directory: %v", len(left), err)
	}
}

// verifyAll verifies backups up to their records.
func verifyAll(t *testing.T, url string, ids []string) {
	t.Helper()
	for _, id := range ids {
		out := e2etest.MustEtcdha(t, "snapshot", "verify", id, "--store="+url, "--endpoints=127.0.0.1:1")
		if !strings.Contains(out, "ok    records") {
			t.Fatalf("verify %s:\n%s", id, out)
		}
	}
}

// wholeOnly checks a store: no earlier backup is missing, and each new one is valid.
func wholeOnly(t *testing.T, url string, before []string) (now []string) {
	t.Helper()
	now = e2etest.BackupIDs(t, url)
	for _, id := range before {
		if !slices.Contains(now, id) {
			t.Fatalf("backup %s is gone", id)
		}
	}
	verifyAll(t, url, slices.DeleteFunc(slices.Clone(now), func(id string) bool { return slices.Contains(before, id) }))
	return now
}

// added returns the phase in which a save or copy was killed, according to the new objects.
func added(before, after []string) string {
	is := func(kind func(string) bool) bool {
		return slices.ContainsFunc(after, func(name string) bool { return kind(name) && !slices.Contains(before, name) })
	}
	switch {
	case is(isManifest):
		return "after a commit"
	case is(isData):
		return "between data and manifest"
	case is(e2etest.IsUnfinished):
		return "while it wrote"
	}
	return "before it wrote"
}
