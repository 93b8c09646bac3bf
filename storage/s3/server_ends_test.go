package s3_test

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// killed is a variable of a test binary that is started to be killed.
const killed = "S3_TEST_KILLED"

// A test that exceeds its time limit cleans nothing up. Its server ends all the same.
func TestServerEndsWithItsProcess(t *testing.T) {
	binary := need.Built(t, "versitygw")
	if os.Getenv(killed) != "" {
		_, _ = fmt.Fprintln(os.Stdout, s3test.Start(t, binary).Endpoint)
		select {}
	}

	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), killed+"=1", "TMPDIR="+t.TempDir())
	stdout, err := child.StdoutPipe()
	must.Do(err)
	must.Do(child.Start())
	endpoint, err := bufio.NewReader(stdout).ReadString('\n')
	_ = child.Process.Kill()
	_ = child.Wait()

	address, started := strings.CutPrefix(strings.TrimSpace(endpoint), "https://")
	if !started {
		t.Fatalf("it prints %q, %v", endpoint, err)
	}

	err = wait.For(t.Context(), 30*time.Second, func(context.Context) error {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			conn.Close()
		}
		return wait.That(err != nil, "the server still answers at %s", address)
	})
	if err != nil {
		t.Fatal(err)
	}
}
