package recovercmd

import (
	"testing"

	"github.com/etcdha/etcdha/internal/testing/golden"
)

// Scripts rely on the fields of -w json.
func TestReleasedJSON(t *testing.T) {
	golden.Check(t, "testdata/released-json.txt", golden.Fields("recover", result{}))
}
