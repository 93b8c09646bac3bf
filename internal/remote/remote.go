// Package remote runs commands as root on other hosts. It uses the system's ssh program, with the user's ssh settings.
//
// An etcdha command reaches its hosts through one [Session], which keeps one connection to each host open. The other end of
// a connection is also etcdha, and runs the commands without a shell. When a connection ends, its commands are stopped, the
// lock of the host is released, and its temporary files are removed.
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
	// heartbeatInterval is how often the client asks for progress. These requests also show that the client is alive. sshd would
	// take hours to notice a lost client.
	heartbeatInterval = 500 * time.Millisecond

	// idleTimeout is how long the server waits for a request before it ends the connection.
	idleTimeout = 20 * time.Second
)

// A Conn is a connection to a host. It runs one [Request] at a time.
type Conn struct {
	process  *process
	client   *rpc.Client
	progress atomic.Pointer[func(line string)]
}

// Run runs the commands of a request until one fails, and returns their standard output. The error of a failed command is a
// [*Failure]. When ctx ends, the connection is closed.
//
// If progress is not nil, it is called twice a second with the last line of the running command's standard error.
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
func (c *Conn) Close() { c.process.close() }

// call calls a method of the server. If ctx ends or the transport fails, it closes the connection.
func (c *Conn) call(ctx context.Context, method string, request, reply any) error {
	defer context.AfterFunc(ctx, c.process.closeAsync)()

	err := c.client.Call("host."+method, request, reply)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if _, isServerError := errors.AsType[rpc.ServerError](err); err == nil || isServerError {
		return err
	}

	c.process.close()
	if lastOutput := c.process.stderr.lastLine(); lastOutput != "" {
		return fmt.Errorf("%w: %s", ErrDisconnected, lastOutput)
	}
	return ErrDisconnected
}

// pollProgress polls the server for progress and reports it, until the connection ends.
func (c *Conn) pollProgress() {
	for range time.Tick(heartbeatInterval) {
		line, err := c.askProgress()
		if err != nil {
			return
		}
		if report := c.progress.Load(); report != nil {
			(*report)(line)
		}
	}
}

// askProgress returns the server's progress. On a slow link, the reply may queue behind chunks for longer than [idleTimeout].
// askProgress therefore keeps sending heartbeats while it waits.
func (c *Conn) askProgress() (line string, _ error) {
	call := c.client.Go("host.Progress", true, &line, nil)
	for {
		select {
		case <-call.Done:
			return line, call.Error
		case <-time.After(idleTimeout / 4):
			c.client.Go("host.Progress", true, new(string), nil)
		}
	}
}
