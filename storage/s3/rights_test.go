package s3_test

import (
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// Each right for abandoned uploads may be missing. The store warns once, names the right, and passes its check.
func TestMissingPermissionForAbandonedUploadsOnlyWarns(t *testing.T) {
	server := startServer(t)
	for right, needsIt := range map[string]func(*http.Request) bool{
		"s3:ListBucketMultipartUploads": s3test.Matching(http.MethodGet, "uploads"),
		"s3:ListMultipartUploadParts":   s3test.Matching(http.MethodGet, "uploadId"),
		"s3:AbortMultipartUpload":       s3test.Matching(http.MethodDelete, "uploadId"),
	} {
		prefix := newPrefix()
		_, err := server.Client().CreateMultipartUpload(t.Context(),
			&sdk.CreateMultipartUploadInput{Bucket: new(bucket), Key: new(prefix + "/abandoned")})
		expect.NoError(t, err)

		proxy := server.NewProxy(t)
		proxy.Speak(s3test.Dialect{Hear: func(r *http.Request) (int, string) {
			if needsIt(r) {
				return http.StatusForbidden, "AccessDenied"
			}
			return 0, ""
		}})
		var log strings.Builder
		logging := opener
		logging.Log = slog.New(slog.NewTextHandler(&log, nil))
		s, err := logging.Open(t.Context(), proxy.URL(bucket, prefix), false)
		expect.NoError(t, err)

		for range 2 {
			found, err := s.(storage.Sweeper).Leftovers(t.Context(), time.Now().Add(time.Hour))
			expect.NoError(t, err)
			for _, l := range found {
				if err := l.Remove(t.Context()); !errors.Is(err, storage.ErrOptionalRight) {
					t.Errorf("without %s, remove: %v", right, err)
				}
			}
		}
		expect.Contains(t, log.String(), "lack the right "+right)

		for _, f := range probed(t, s) {
			if f.Asked && f.Err != nil {
				t.Errorf("without %s, %s: %v", right, f.Name, f.Err)
			}
		}
		if strings.Count(log.String(), "\n") != 1 {
			t.Errorf("want one warning:\n%s", &log)
		}
	}
}
