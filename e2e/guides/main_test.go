package guides

import (
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
)

func TestMain(m *testing.M) { e2etest.Main(m) }
