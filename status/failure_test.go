package status_test

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/status/statustest"
)

func TestOneFailedAttemptEndsEverySafeState(t *testing.T) {
	for _, s := range statustest.Situations {
		if s.Level != status.Safe {
			continue
		}

		healthy := s.Cluster("production")
		failures := []status.Failure{{Job: jobname.Snapshot}, {Job: jobname.Verify}, {Job: jobname.Prune}}
		for _, capture := range healthy.Captures {
			failures = append(failures, status.Failure{Store: capture.Store})
		}

		for _, f := range failures {
			f.First, f.Last, f.Err, f.Hint = statustest.Now, statustest.Now, "access denied", "check the key"
			c := healthy
			c.Failures = []status.Failure{f}

			v := status.Judge(c, statustest.Now)

			if v.Level != status.Warning || len(v.Reasons) != 1 {
				t.Fatalf("%s with %+v: got %+v, want one warning", s.Name, f, v)
			}
			expect.Contains(t, v.Reasons[0].Text, "access denied")
			expect.Equal(t, s.Name+": hint", v.Reasons[0].Hint.Text, "check the key")
		}
	}
}

// The daemon may publish a failure for a while after somebody has run the job by hand.
func TestARecordTakesPrecedenceOverAPublishedFailure(t *testing.T) {
	for situation, want := range map[string]int{"healthy": 0, "job failing": 1} {
		c := statustest.In(situation, "production")
		failed := c.Job(jobname.Prune).Last.Finished.Add(-time.Second)
		c.Failures = []status.Failure{{Job: jobname.Prune, First: failed, Last: failed, Err: "access denied"}}

		expect.Equal(t, situation+": reasons", len(status.Judge(c, statustest.Now).Reasons), want)
	}
}
