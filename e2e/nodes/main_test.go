//go:build linux

package nodes

import (
	"fmt"
	"os"
	"testing"

	"github.com/etcdha/etcdha/e2e/lab"
)

// tree is the checkout, and bin the directory in which make builds programs.
const (
	tree = "../.."
	bin  = tree + "/bin"
)

func TestMain(m *testing.M) {
	isPart, err := lab.RunPart()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2) //nolint:forbidigo // a test binary's own exit
	}
	if !isPart {
		m.Run()
	}
}

// check ends the test unless err is nil.
func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
