package jobs

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/status"
)

func TestDeletedLockedLogSegmentsAreADanger(t *testing.T) {
	w := newBucketWorld(t, "lock-mode=GOVERNANCE", "lock-for=30d")
	w.server.MakeLockBucket(t, "backups")
	store := w.config.Stores[0].Name
	w.config.Capture = []string{store}
	w.save(1)
	captures := w.capture(w.worker())
	for len(w.keys("/log/")) < 3 {
		captures.write(store)
	}
	captures.stop()

	worker := w.worker()
	headline := func() string {
		w.advance(time.Minute)
		return status.Judge(status.Cluster{Observation: worker.Observe(t.Context())}, w.now()).Headline
	}
	const want = "locked change log segments were deleted or overwritten"
	if got := headline(); strings.Contains(got, want) {
		t.Fatalf("before the deletion: %s", got)
	}

	w.remove(w.keys("/log/")[1])
	w.advance(logPeriod)
	headline() // finds the damage
	headline() // finds its cause
	for range 2 {
		if got := headline(); !strings.Contains(got, want) {
			t.Errorf("after the deletion: %s", got)
		}
	}

	client, bucket := w.server.Client(), new("backups")
	versions, err := client.ListObjectVersions(t.Context(), &s3.ListObjectVersionsInput{Bucket: bucket})
	w.must(err)
	for _, marker := range versions.DeleteMarkers {
		_, err := client.DeleteObject(t.Context(), &s3.DeleteObjectInput{
			Bucket: bucket, Key: marker.Key, VersionId: marker.VersionId, BypassGovernanceRetention: new(true),
		})
		w.must(err)
	}

	headline()
	if got := headline(); strings.Contains(got, want) {
		t.Errorf("two minutes after the repair: %s", got)
	}
}
