package recovercmd

import (
	"testing"

	"github.com/etcdha/etcdha/internal/testing/released"
)

// The output of -w json still has all released fields.
func TestReleasedJSON(t *testing.T) {
	released.Check(t, "testdata/released-json.txt", released.Fields("recover", result{}))
}
