package apiserver

import (
	"fmt"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/golden"
)

// The routes and metrics of etcdha apiserver follow have not changed.
func TestReleasedFollower(t *testing.T) {
	f := &Follower{FollowOptions: FollowOptions{Now: time.Now}, metrics: newMetrics()}
	var lines []string
	for _, path := range []string{"/healthz", "/readyz", "/metrics"} {
		w := httptest.NewRecorder()
		f.Handler().ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		lines = append(lines, fmt.Sprintf("GET %s %d", path, w.Code)) // before the first observation, it is neither alive nor ready
	}

	families, err := f.metrics.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		line := fmt.Sprintf("%s %s", family.GetType(), family.GetName())
		for _, label := range family.GetMetric()[0].GetLabel() {
			line += " " + label.GetName()
		}
		lines = append(lines, line)
	}

	golden.Check(t, "testdata/released-follower.txt", lines)
}
