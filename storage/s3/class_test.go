package s3_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

func TestOnlyLargeBackupsGetAColdClass(t *testing.T) {
	rounds.FullOnly(t)
	var sent atomic.Value
	proxy := speaking(t, startServer(t), s3test.Dialect{Hear: func(r *http.Request) (int, string) {
		class := r.Header.Get("X-Amz-Storage-Class")
		if class == "GLACIER_IR" {
			return http.StatusBadRequest, "InvalidStorageClass"
		}
		if class != "" {
			sent.Store(class)
		}
		return 0, ""
	}})

	const minimum = 128 << 10
	sized := func(size int) io.Reader { return bytes.NewReader(random(1, size)) }
	for name, c := range map[string]struct {
		content     io.Reader
		class, want string
	}{
		"small":           {sized(minimum - 1), "STANDARD_IA", "STANDARD"},
		"large":           {sized(minimum), "STANDARD_IA", "STANDARD_IA"},
		"in parts":        {sized(part + 1), "STANDARD_IA", "STANDARD_IA"},
		"segment":         {appended{sized(minimum)}, "STANDARD_IA", "STANDARD"},
		"merged segments": {lasting{sized(part + 1)}, "STANDARD_IA", "STANDARD"},
		"no minimum":      {sized(1), "REDUCED_REDUNDANCY", "REDUCED_REDUNDANCY"},
	} {
		sent.Store("")
		err := open(t, proxy.URL(bucket, newPrefix(), "storage-class="+c.class)).Put(t.Context(), "object", c.content)
		if err != nil || sent.Load() != c.want {
			t.Errorf("%s: class %q, %v; want %s", name, sent.Load(), err, c.want)
		}
	}

	for class, accepted := range map[string]bool{"STANDARD_IA": true, "GLACIER_IR": false} {
		found := open(t, proxy.URL(bucket, newPrefix(), "storage-class="+class)).(storage.Prober).Probe(t.Context(), "check")
		last := found[len(found)-1]
		expect.Equal(t, class+": last finding", last.Name, "storage class")
		expect.Equal(t, class+": requested", last.Asked, true)
		expect.Equal(t, fmt.Sprintf("%s: accepted (%v)", class, last.Err), last.Err == nil, accepted)
	}
}
