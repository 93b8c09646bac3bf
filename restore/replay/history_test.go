package replay

import (
	"errors"
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage/file"
	"github.com/etcdha/etcdha/storage/seal"
)

func second(n int) time.Time { return time.Unix(1_800_000_000+int64(n), 0).UTC() }

// historyOf returns a backup of revision 1 at second 0, and a merged log with a revision for each header.
func historyOf(t *testing.T, headers []changelog.Header) *History {
	store, err := file.Open(t.Context(), &url.URL{Scheme: "file", Path: t.TempDir()}, false)
	if err != nil {
		t.Fatal(err)
	}

	catalog := &snapshot.Catalog{Store: store, Cluster: "c"}
	log, end := logOf(catalog, "1-2"), changelog.Header{}
	for i, h := range headers {
		h.First, h.Last, h.Until = int64(i+2), int64(i+2), h.Since
		s := &changelog.Segment{Header: h, Records: changelog.AppendRevision(nil, h.Since, nil)}
		if err := log.Append(t.Context(), end, s, seal.Options{}, nil); err != nil {
			t.Fatal(err)
		}
		end = s.Header
	}

	_, mergeErr := log.Merge(t.Context())
	h, err := Of(t.Context(), catalog, &snapshot.Backup{
		Manifest: &snapshot.Manifest{Cluster: snapshot.ClusterRef{Lineage: "1-2"}, Revision: 1, Started: second(0)},
	})
	if err := errors.Join(mergeErr, err); err != nil {
		t.Fatal(err)
	}
	return h
}

func TestARepeatedTimeResolvesToItsFirstCapturedRevision(t *testing.T) {
	var headers []changelog.Header
	for _, run := range [][2]int{{1, 50}, {21, 60}, {9000, 9001}, {63, 90}} { // it is set back, and later far ahead for a moment
		for n := run[0]; n <= run[1]; n++ {
			headers = append(headers, changelog.Header{Since: second(n), Late: n == 9000})
		}
	}
	h := historyOf(t, headers)
	for at, want := range map[int]string{10: "11 []", 30: "31 [61]", 55: "86 []", 70: "101 [91]"} {
		m, err := h.AtTime(t.Context(), second(at))
		if err != nil || m == nil {
			t.Errorf("second %d: got the moment %+v and the error %v, want %s", at, m, err, want)
			continue
		}
		expect.Equal(t, fmt.Sprint("revisions at second ", at), fmt.Sprint(m.Revision, m.Others), want)
	}
}

// A capture that catches up receives old revisions now. That says nothing about the cluster's present.
func TestABacklogDoesNotCompleteTheLog(t *testing.T) {
	h := historyOf(t, []changelog.Header{{Since: second(2), Complete: second(1)}, {Since: second(300), Late: true}})
	if got := h.Complete(); !got.Equal(second(1)) {
		t.Errorf("complete until %s", got)
	}
}
