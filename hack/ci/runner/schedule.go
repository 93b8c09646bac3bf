package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/etcdha/etcdha/hack/ci/suite"
)

// An extra job starts only if the CPU was idle for sparePercent of the last sparePeriod.
const (
	sparePercent = 15
	sparePeriod  = 10 * time.Second
)

// schedule runs all jobs of a step, also after a failure. ticks returns the idle and the total time of the CPU. The waits have no limit
// of their own, because each job has one.
func schedule(step suite.Step, run func(suite.Job) error, ticks func() (idle, total int64)) error {
	ended := make(chan error)
	var results []error
	for started, job := range step.Jobs {
		for hasRoom := false; !hasRoom && started-len(results) >= step.Width; {
			idleBefore, totalBefore := ticks()
			select {
			case err := <-ended:
				results = append(results, err)
			case <-time.After(sparePeriod):
				idle, total := ticks()
				isIdle := 100*(idle-idleBefore) > sparePercent*(total-totalBefore)
				hasRoom = isIdle && started-len(results) < step.Width+step.Extra
			}
		}
		go func() { ended <- run(job) }()
	}
	for len(results) < len(step.Jobs) {
		results = append(results, <-ended)
	}
	return errors.Join(results...)
}

// cpuTicks sums up all cores; see proc_stat(5). Without that file it returns zeros, so that no extra job starts.
func cpuTicks() (idle, total int64) {
	stat, _ := os.ReadFile("/proc/stat")
	var user, nice, system, iowait, irq, softirq, steal int64
	_, _ = fmt.Sscan(strings.TrimPrefix(string(stat), "cpu"), &user, &nice, &system, &idle, &iowait, &irq, &softirq, &steal)
	return idle, user + nice + system + idle + iowait + irq + softirq + steal
}
