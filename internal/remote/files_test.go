package remote

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/rpc"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// roundTrip is how long a call of a farHost waits. In a bubble of package synctest, nothing else takes time.
const roundTrip = time.Second

// farHost has the files of this host. Of the chunks that it gets together, it writes the last one first.
type farHost struct {
	Files
	server server
}

func (h *farHost) Read(_ context.Context, at Chunk) (Chunk, error) {
	time.Sleep(roundTrip)
	return readFile(at)
}

func (h *farHost) Write(_ context.Context, c Chunk) error {
	time.Sleep(roundTrip - time.Duration(c.Offset/chunkSize))
	return h.server.Write(c, nil)
}

func TestChunksShareTheirRoundTrips(t *testing.T) {
	const chunks = 2 * window
	data := bytes.Repeat([]byte("data"), chunks*chunkSize/4)
	clear(data[len(data)-10:]) // a chunk travels without its trailing zeros

	source, target := filepath.Join(t.TempDir(), "source"), filepath.Join(t.TempDir(), "target")
	expect.NoError(t, os.WriteFile(source, data, 0o600))
	expect.NoError(t, os.WriteFile(target, bytes.Repeat([]byte("older"), len(data)/4), 0o600))

	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		expect.NoError(t, Copy(t.Context(), new(farHost), target, new(farHost), source))
		expect.Equal(t, "round trips", int(time.Since(began).Round(roundTrip)/roundTrip), 6)
	})

	copied, err := os.ReadFile(target)
	expect.NoError(t, err)
	expect.Equal(t, "the copy equals its source", bytes.Equal(copied, data), true)
}

func TestHeartbeatsGoOnWhileAReplyIsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		c := &Conn{client: rpc.NewClient(near)}
		defer c.client.Close()
		go c.pollProgress()

		isIdle := make(chan struct{}, 10)
		idle := time.AfterFunc(idleTimeout, func() { isIdle <- struct{}{} })
		go func() { _, _ = io.Copy(io.Discard, idleReader{far, idle}) }()

		time.Sleep(3 * idleTimeout)
		expect.Equal(t, "times that the server has found the connection idle", len(isIdle), 0)
	})
}
