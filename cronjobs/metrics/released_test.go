package metrics

import (
	"fmt"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/released"
)

// Released metrics keep their names, types and labels, because dashboards and alerts use them.
func TestReleasedMetrics(t *testing.T) {
	var offered []string
	for _, f := range families {
		offered = append(offered, fmt.Sprintf("%s %s %v", f.typeName(), f.name, f.labels))
	}
	released.Check(t, "testdata/released-metrics.txt", offered)
}
