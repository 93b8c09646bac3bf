package metrics

import (
	"fmt"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/golden"
)

// Dashboards and alerts rely on the names, types and labels of the metrics.
func TestReleasedMetrics(t *testing.T) {
	var lines []string
	for _, f := range families {
		lines = append(lines, fmt.Sprintf("%s %s %v", f.typeName(), f.name, f.labels))
	}
	golden.Check(t, "testdata/released-metrics.txt", lines)
}
