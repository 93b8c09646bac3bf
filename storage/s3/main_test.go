package s3_test

import (
	"flag"
	"os"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// TestMain runs more tests at a time than there are cores, because most of them wait for a connection that
// does not respond. It also runs this binary as a racer.
func TestMain(m *testing.M) {
	if u, ok := os.LookupEnv(racerURL); ok {
		must.Do(race(u))
		return
	}
	s3test.Setenv()
	flag.Parse()
	must.Do(flag.Set("test.parallel", "24"))
	need.TimeForLongTests()
	m.Run()
}
