package remote

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/filelock"
	"github.com/etcdha/etcdha/internal/tied"
	"github.com/etcdha/etcdha/internal/timer"
)

// Serve runs the scripts that it reads, one after the other, until in ends or is silent. A script that runs then is killed.
func Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if strings.HasPrefix(self, copies) {
		defer func() { _ = os.RemoveAll(filepath.Dir(self)) }()
	}
	return serve(ctx, self, in, out)
}

func serve(ctx context.Context, self string, in io.Reader, out io.Writer) error {
	if _, err := fmt.Fprintln(out, greeting); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	scripts := make(chan Script)
	go receive(ctx, cancel, in, scripts)
	var lock *os.File
	for answers := gob.NewEncoder(out); ; {
		select {
		case <-ctx.Done():
			return nil
		case s := <-scripts:
			var r Result
			var err error
			if s.Changes && lock == nil {
				if lock, err = takeLock(ctx); err == nil {
					defer lock.Close()
				}
			}
			if err == nil {
				r, err = s.run(ctx, self)
			}
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				r = Result{Stderr: err.Error(), Code: -1}
			}
			if err := answers.Encode(r); err != nil {
				return err
			}
		}
	}
}

// receive passes on scripts, and calls cancel at their end.
func receive(ctx context.Context, cancel func(), in io.Reader, scripts chan<- Script) {
	defer cancel()
	watch := time.AfterFunc(silence, cancel)
	defer watch.Stop()
	for requests := gob.NewDecoder(in); ; {
		var s Script
		if requests.Decode(&s) != nil {
			return
		}
		watch.Reset(silence)
		if s.Lines == "" { // only a heartbeat
			continue
		}
		select {
		case scripts <- s:
		case <-ctx.Done():
			return
		}
	}
}

// lockFile is in a directory where only root writes.
const lockFile = "/var/lib/etcdha-recover.lock"

// takeLock takes the lock of this host: two recoveries would undo each other's work. A connection that was lost gives it back when its silence is noticed.
func takeLock(ctx context.Context) (*os.File, error) {
	for waited := time.Duration(0); ; waited += time.Second {
		lock, err := filelock.Open(lockFile, os.O_CREATE|os.O_RDWR)
		if !errors.Is(err, unix.EWOULDBLOCK) {
			return lock, err
		}
		if waited > silence+heartbeat {
			return nil, errors.New("another recovery is running on this host")
		}
		if err := timer.Sleep(ctx, time.Second); err != nil {
			return nil, err
		}
	}
}

// run runs the script in a shell. self is etcdha in its lines.
func (s Script) run(ctx context.Context, self string) (r Result, err error) {
	dir, err := os.MkdirTemp(inMemory(), "etcdha-")
	if err != nil {
		return r, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	env, err := s.environment(dir)
	if err != nil {
		return r, err
	}
	cmd := exec.CommandContext(ctx, "sh", "-ec", "etcdha() { \"$ETCDHA_SELF\" \"$@\"; }\n"+s.Lines)
	cmd.Env = append(env, "ETCDHA_SELF="+self)
	cmd.Dir = dir
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGKILL) } // with what the shell has started
	cmd.WaitDelay = time.Second
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	ended, err := tied.Start(cmd)
	if err != nil {
		return r, err
	}
	<-ended
	return Result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}, nil
}

// environment returns the variables of the script beside those of this process, and writes its files.
func (s Script) environment(dir string) ([]string, error) {
	// Those of the user would connect to other clusters and stores.
	env := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "PATH=") || strings.HasPrefix(v, "ETCDCTL_") || strings.HasPrefix(v, "ETCDHA_")
	})
	env = append(env, "PATH="+os.Getenv("PATH")+":/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
	for name, value := range s.Env {
		env = append(env, name+"="+value)
	}
	for name, content := range s.Files {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, content, 0o600); err != nil {
			return nil, err
		}
		env = append(env, name+"="+file)
	}
	return env, nil
}

// inMemory returns a directory whose files are never on a disk, as far as the host has one.
func inMemory() string {
	const shared = "/dev/shm"
	if info, err := os.Stat(shared); err == nil && info.IsDir() {
		return shared
	}
	return ""
}
