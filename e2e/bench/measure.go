package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/etcdha/etcdha/snapshot"
)

// usage is what a job used.
type usage struct {
	wall     time.Duration
	cpu      time.Duration // of its own processes
	anon     int64         // peak of anonymous memory in bytes; 0 if the system does not report it
	stored   int64         // bytes in the store of the job
	member   time.Duration // CPU time of the member
	lostPuts float64       // additional puts that a writer would have made without the job
	slowest  time.Duration // the slowest put of that writer
	etcds    time.Duration // of a rehearsal: the part in which its members start and compute their hashes
	output   []byte        // of the last command
	load     load          // of a turn of the writers
	requests []*request    // to a metered store
}

// then adds the usage of a later step. The times add up, the peaks of memory do not.
func (u usage) then(v usage) usage {
	return usage{wall: u.wall + v.wall, cpu: u.cpu + v.cpu, anon: max(u.anon, v.anon), output: v.output}
}

// measure runs a pipeline to its end.
func measure(ctx context.Context, p pipeline, env []string) (usage, error) {
	start := time.Now()
	r, err := p.start(ctx, env)
	if err != nil {
		return usage{}, err
	}
	done, peak := make(chan struct{}), make(chan int64)
	go func() { peak <- watchMemory(r.pids(), done) }()
	err = r.wait()
	u := usage{wall: time.Since(start), cpu: r.cpu(), output: r.printed[len(r.printed)-1].Bytes()}
	close(done)
	u.anon = <-peak
	return u, err
}

// timeOfEtcds reads the JSON of a rehearsal. Nothing but the members works in the stages that it adds up.
func timeOfEtcds(output []byte) (total time.Duration, err error) {
	var report struct{ Checks snapshot.Checks }
	if err := json.Unmarshal(output, &report); err != nil {
		return 0, fmt.Errorf("output of the rehearsal: %w", err)
	}
	for _, c := range report.Checks {
		if c.Name == "boot" || c.Name == "hash" {
			total += time.Duration(c.Seconds * float64(time.Second))
		}
	}
	return total, nil
}

// sampleInterval is short compared with the time in which a program can fill much memory, and long compared with the
// microseconds that a sample takes.
const sampleInterval = 10 * time.Millisecond

// watchMemory returns the peak of the anonymous memory that processes have together, until done is closed.
func watchMemory(pids []int, done <-chan struct{}) (peak int64) {
	var files []*os.File // stay open: another process with the same number cannot be mistaken for this one
	for _, pid := range pids {
		status, err := os.Open(fmt.Sprintf("/proc/%d/status", pid))
		if err != nil {
			continue // not Linux, or the process has ended
		}
		defer status.Close()
		files = append(files, status)
	}

	tick := time.NewTicker(sampleInterval)
	defer tick.Stop()
	buf := make([]byte, 8<<10)
	for {
		var anon int64
		for _, status := range files {
			if n, err := status.ReadAt(buf, 0); err == nil || err == io.EOF {
				anon += kilobytes(buf[:n], "RssAnon:")
			}
		}
		peak = max(peak, anon)
		select {
		case <-done:
			return peak
		case <-tick.C:
		}
	}
}

// kilobytes returns a field of a file in /proc with lines such as "Name:   123 kB" in bytes, or 0 if there is no such
// field.
func kilobytes(data []byte, name string) int64 {
	for line := range strings.Lines(string(data)) {
		if f := strings.Fields(line); len(f) == 3 && f[0] == name && f[2] == "kB" {
			n, _ := strconv.ParseInt(f[1], 10, 64)
			return n << 10
		}
	}
	return 0
}

// environment leaves out the variables of this process that change what a command does. Temporary files are on the
// disk on which everything is measured.
func environment(dir string) []string {
	return []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "TMPDIR=" + dir}
}
