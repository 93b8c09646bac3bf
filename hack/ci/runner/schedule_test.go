package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/hack/ci/suite"
)

// Five jobs take 95 seconds each, and the first one fails.
func TestExtraJobsNeedAnIdleCPU(t *testing.T) {
	for idlePercent, want := range map[int64][]float64{5: {0, 0, 95, 95, 190}, 50: {0, 0, 10, 95, 105}} {
		synctest.Test(t, func(t *testing.T) {
			step := suite.Step{Width: 2, Extra: 1}
			for i := range want {
				step.Jobs = append(step.Jobs, suite.Job{Name: fmt.Sprint(i)})
			}
			began, starts, results := time.Now(), make([]float64, len(want)), make([]error, len(want))
			results[0] = errors.New("failed")
			err := schedule(step, func(j suite.Job) error {
				i, _ := strconv.Atoi(j.Name)
				starts[i] = time.Since(began).Seconds()
				time.Sleep(95 * time.Second)
				return results[i]
			}, func() (idle, total int64) {
				total = time.Since(began).Milliseconds()
				return total * idlePercent / 100, total
			})
			if !errors.Is(err, results[0]) || !slices.Equal(starts, want) {
				t.Errorf("%d%% idle: jobs start at %v s (%v), want %v and the failure", idlePercent, starts, err, want)
			}
		})
	}
}
