package apiserver

import (
	"io"
	"os"
	"testing"

	"github.com/etcdha/etcdha/internal/node/kubeprocess"
)

// roles has the programs that the test binary can be, by its first argument.
var roles = map[string]func(args []string){}

func TestMain(m *testing.M) {
	if kubeprocess.IsAPIServer(os.Args) {
		_, _ = io.WriteString(os.Stdout, "started\n")
		_, _ = io.Copy(io.Discard, os.Stdin) // ends with the parent
		return
	}
	if len(os.Args) > 1 && roles[os.Args[1]] != nil {
		roles[os.Args[1]](os.Args[2:])
		return
	}
	m.Run()
}
