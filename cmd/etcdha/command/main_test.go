package command

import (
	"context"
	"os"
	"testing"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
)

// TestMain lets the test binary run the built-in etcd, as etcdha does.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == cmdline.ThrowawayMember {
		_ = Run(context.Background(), os.Args, "test") // ends with the process
		return
	}
	m.Run()
}
