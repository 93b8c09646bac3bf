package jobs

import (
	"maps"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/status/jobname"
)

func TestEveryJobHasItsFunction(t *testing.T) {
	got := slices.Sorted(maps.Keys(jobFuncs))
	if want := slices.Sorted(slices.Values(jobname.All)); !slices.Equal(got, want) {
		t.Errorf("jobs with a function: %q, jobs in the table: %q", got, want)
	}
}
