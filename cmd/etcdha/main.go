// Command etcdha backs up, restores and changes the etcd clusters under Kubernetes.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	_ "time/tzdata" // schedules need time zones, and an image from scratch has none

	"github.com/etcdha/etcdha/cmd/etcdha/command"
	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
)

// version is set by the linker; see the Makefile.
var version string

// Exit codes, documented in docs/command-line.md.
const (
	exitDone         = 0
	exitFailed       = 1
	exitUsage        = 2
	exitVerification = 10
	exitUnsafe       = 11
	exitStore        = 12
	exitFindings     = 13
	exitInterrupted  = 130
)

// The main thread stays idle. Linux hands it every signal, even while it hangs in a system call on a lost share, where no handler can
// run. Only a lock in init keeps the other goroutines off that thread.
func init() { runtime.LockOSThread() }

func main() {
	code := make(chan int)
	go func() { code <- run() }()
	os.Exit(<-code)
}

func run() int {
	ending := []os.Signal{os.Interrupt, syscall.SIGTERM}
	switch {
	case command.Reloads(os.Args):
		signal.Ignore(syscall.SIGHUP) // until the daemon handles it: the configuration has not been read yet
	case !signal.Ignored(syscall.SIGHUP): // as nohup does
		ending = append(ending, syscall.SIGHUP)
	}
	// Not stopped at the end: a closed terminal sends a second signal, which would kill the process.
	ctx, stop := signal.NotifyContext(context.Background(), ending...)
	go func() {
		<-ctx.Done()
		// A closed terminal sends SIGHUP several times. The signals are caught and dropped, because one could
		// still end the process while the runtime changes to ignoring them.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
		stop() // a second signal of another kind ends the process at once
	}()
	err := command.Run(ctx, command.HideSecrets(os.Args), version)
	code := exitCode(ctx, err)
	switch {
	case code == exitDone, errors.Is(err, cmdline.ErrLogged):
	case code == exitInterrupted:
		fmt.Fprintln(os.Stderr, "etcdha: interrupted")
	default:
		cmdline.PrintError(err)
	}
	return code
}

func exitCode(ctx context.Context, err error) int {
	switch {
	case err == nil:
		return exitDone
	case ctx.Err() != nil: // the interrupt is the cause of any error
		return exitInterrupted
	case errors.Is(err, fail.ErrUsage):
		return exitUsage
	case errors.Is(err, fail.ErrVerification):
		return exitVerification
	case errors.Is(err, fail.ErrUnsafe):
		return exitUnsafe
	case errors.Is(err, storage.ErrUnavailable):
		return exitStore
	case errors.Is(err, fail.ErrFindings):
		return exitFindings
	}
	return exitFailed
}
