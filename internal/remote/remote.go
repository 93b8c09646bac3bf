// Package remote runs commands as root on other hosts, over the ssh of this system, with the settings of its user.
//
// A command reaches its hosts through one [Session]. One connection to each host stays open, and this program serves its other end.
// Commands run without a shell. Commands, the lock of the host and temporary files end with the connection.
package remote

import (
	"context"
	"errors"
	"fmt"
	"net/rpc"
	"sync/atomic"
	"time"
)

// ErrDisconnected means that the connection has ended. The outcome of the call is not known.
var ErrDisconnected = errors.New("the connection is lost")

const (
	// heartbeat is how often the client asks for progress. That also shows that it is there: sshd would notice a lost client only after hours.
	heartbeat = 500 * time.Millisecond
	// silence is how long the server goes on without a request.
	silence = 20 * time.Second
)

// A Conn is a connection to a host. It runs one request at a time.
type Conn struct {
	process  *process
	client   *rpc.Client
	progress atomic.Pointer[func(line string)]
}

// Run runs the commands of a request until one fails, and returns their standard output. The error of a command is a [*Failure]. progress gets
// their last line twice a second, and may be nil. When ctx ends, so does the connection.
func (c *Conn) Run(ctx context.Context, r Request, progress func(line string)) (string, error) {
	if progress != nil {
		c.progress.Store(&progress)
		defer c.progress.Store(nil)
	}
	var result Result
	if err := c.call(ctx, "Run", r, &result); err != nil {
		return "", err
	}
	return result.Stdout, result.Failure.Err()
}

// Close ends the connection, and waits until the other end has cleaned up.
func (c *Conn) Close() { c.process.end() }

func (c *Conn) call(ctx context.Context, method string, request, reply any) error {
	defer context.AfterFunc(ctx, c.process.hangUp)()
	err := c.client.Call("host."+method, request, reply)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if _, isAnswer := errors.AsType[rpc.ServerError](err); err == nil || isAnswer {
		return err
	}
	c.process.end()
	if said := c.process.stderr.lastLine(); said != "" {
		return fmt.Errorf("%w: %s", ErrDisconnected, said)
	}
	return ErrDisconnected
}

// watch passes on progress until the connection ends.
func (c *Conn) watch() {
	for range time.Tick(heartbeat) {
		var line string
		if c.client.Call("host.Progress", true, &line) != nil {
			return
		}
		if report := c.progress.Load(); report != nil {
			(*report)(line)
		}
	}
}
