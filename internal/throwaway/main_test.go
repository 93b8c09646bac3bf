package throwaway_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/etcdmain"

	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
)

// First arguments with which the test binary runs as another program.
const (
	memberCommand = "throwaway-member" // etcd
	parentCommand = "cluster-parent"   // a process that starts a cluster and waits
)

func TestMain(m *testing.M) {
	switch {
	case len(os.Args) > 1 && os.Args[1] == memberCommand:
		etcdmain.Main(append([]string{"etcd"}, os.Args[2:]...))
	case len(os.Args) > 2 && os.Args[1] == parentCommand:
		haveCluster(os.Args[2])
	default:
		m.Run()
	}
}

// haveCluster starts a cluster below parent, prints its directory, and waits to be killed.
func haveCluster(parent string) {
	c, err := throwaway.New(options(parent, 2))
	if err == nil {
		ctx, cancel := context.WithTimeout(context.Background(), wait.Patience)
		defer cancel()
		err = c.Start(ctx)
	}
	if err != nil {
		_, _ = fmt.Fprintln(os.Stdout, "error:", err)
		return
	}
	_, _ = fmt.Fprintln(os.Stdout, c.Dir)
	_, _ = io.Copy(io.Discard, os.Stdin)
}

func options(parent string, members int) throwaway.Options {
	return throwaway.Options{
		Parent:  parent,
		Members: members,
		Command: []string{os.Args[0], memberCommand},
		Token:   "test",
		Memory:  256 << 20,
		Now:     time.Now,
	}
}

// newCluster returns a cluster that is killed at the end of the test. It does not start it.
func newCluster(t *testing.T, o throwaway.Options) *throwaway.Cluster {
	t.Helper()
	c, err := throwaway.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Kill) // not Close, which some tests call themselves
	return c
}
