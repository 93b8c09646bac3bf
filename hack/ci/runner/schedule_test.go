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
func TestAJobStartsWhenAnotherHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := []float64{0, 0, 95, 95, 190}
		step := suite.Step{Width: 2}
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
		})
		if !errors.Is(err, results[0]) || !slices.Equal(starts, want) {
			t.Errorf("jobs start at %v s (%v), want %v and the failure", starts, err, want)
		}
	})
}
