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
	"time"
	_ "time/tzdata" // schedules need time zones, which a scratch image lacks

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

// Keep the main thread idle. Linux delivers signals to the main thread even while that thread hangs on a lost network
// share, and the signal handler then cannot run. The only way to keep other goroutines off the main thread is to call
// LockOSThread in an init function.
func init() { runtime.LockOSThread() }

func main() {
	code := make(chan int)
	go func() { code <- run() }()
	os.Exit(<-code)
}

// repeatedSignalWindow is how long a second signal counts as a copy of the first. timeout(1) signals its child, and then the group.
const repeatedSignalWindow = 250 * time.Millisecond

func run() int {
	ending := []os.Signal{os.Interrupt, syscall.SIGTERM}
	switch {
	case command.Reloads(os.Args):
		// Ignore SIGHUP until the daemon handles it. The configuration has not been read yet, so no reload is lost.
		signal.Ignore(syscall.SIGHUP)
	case !signal.Ignored(syscall.SIGHUP): // respect nohup
		ending = append(ending, syscall.SIGHUP)
	}

	// Do not call stop with defer. When a terminal is closed, the process receives a second signal. After stop, that signal
	// would kill the process.
	ctx, stop := signal.NotifyContext(context.Background(), ending...)
	go func() {
		<-ctx.Done()
		// A closed terminal sends SIGHUP several times. Catch and drop these signals, because signal.Ignore leaves a
		// short window in which a signal still kills the process.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
		time.Sleep(repeatedSignalWindow)
		stop() // a second SIGINT or SIGTERM ends the process immediately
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
	case ctx.Err() != nil: // after an interrupt, any error is only its consequence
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
