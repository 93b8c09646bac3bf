package runbook

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/internal/tied"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership"
)

// runner runs the commands of a runbook for the members of a temporary cluster.
type runner struct {
	runbook    *Cluster
	cluster    *throwaway.Cluster
	etcdha     string
	left, lost []*throwaway.Server // the surviving and the destroyed members; left[0] has the newest data
	ran        int                 // number of commands run so far
	variables  []string            // NAME=VALUE assignments made by earlier commands
}

// Pseudo-commands that the runner handles itself, in place of a host's service manager.
const (
	stopEtcd  = "stop etcd"
	startEtcd = "start etcd"
)

// describe returns a copy of the runbook's Cluster that describes the temporary test cluster instead of the real one. Its
// DataDir is the data directory of member m.
func (t *runner) describe(m *throwaway.Server) *Cluster {
	config := t.cluster.Config()
	c := *t.runbook

	c.Members = nil
	c.DataDir = m.DataDir
	c.WALDir = ""
	for _, m := range t.cluster.Members {
		c.Members = append(c.Members, membership.Listed{Name: m.Name, PeerURLs: []string{m.PeerURL}, ClientURLs: []string{m.ClientURL}})
	}
	c.Etcd = Service{Stop: []string{stopEtcd}, Start: []string{startEtcd}}

	// Any kube-apiserver on this host belongs to the real cluster, so leave it alone.
	c.APIServers = nil
	c.Stacked = false

	c.Connection = []string{
		"ETCDCTL_ENDPOINTS=" + strings.Join(config.Endpoints, ","),
		"ETCDCTL_CACERT=" + config.CACert, "ETCDCTL_CERT=" + config.Cert, "ETCDCTL_KEY=" + config.Key,
	}
	return &c
}

// startFile returns the path to which "etcdha member join" writes the etcd flags for m.
func (t *runner) startFile(m *throwaway.Server) string {
	return filepath.Join(t.cluster.Dir, m.Name+".start")
}

// run runs one command of the runbook as if on the host of member m.
func (t *runner) run(ctx context.Context, m *throwaway.Server, command string) error {
	t.ran++
	switch command {
	case stopEtcd:
		t.cluster.KillMember(m)
		return nil
	case startEtcd:
		return t.cluster.StartMember(m)
	}

	// Each command runs in a new shell, so remember assignments for the later commands.
	if assignment.MatchString(command) {
		t.variables = append(t.variables, command)
		return nil
	}

	cmd, output := t.shell(ctx, m, command)
	ended, err := tied.Start(cmd)
	if err != nil {
		return err
	}
	if err := t.waitAndStartMember(ctx, m, ended); err != nil {
		return err
	}

	if !cmd.ProcessState.Success() && ctx.Err() == nil {
		return fail.As(fail.ErrVerification, fmt.Errorf("%s: %s: %s", oneLine(command), cmd.ProcessState, oneLine(output.String())))
	}
	return ctx.Err()
}

// oneLine joins the lines of a command or its output, for use in a one-line error message.
func oneLine(s string) string {
	return strings.Join(strings.FieldsFunc(strings.ReplaceAll(s, " \\\n    ", " "), func(r rune) bool { return r == '\n' }), "; ")
}

// shell prepares an sh process that runs command with the runbook's settings. The returned buffer receives its output.
func (t *runner) shell(ctx context.Context, m *throwaway.Server, command string) (*exec.Cmd, *bytes.Buffer) {
	// This shell function wraps etcdha, so that the runbook's commands act on the temporary test cluster. The function adds
	// --apiserver-stopped, because any kube-apiserver on this host belongs to the real cluster and is irrelevant to the test.
	// It also passes the test member's settings to "member join" as flags. Otherwise, that command would read the settings
	// from this host's files, which describe the real cluster.
	const wrapped = `etcdha() {
  case "$*" in
  *--apiserver-stopped*) ;;
  *--kubernetes*) set -- "$@" --apiserver-stopped ;;
  "member join"*)
    export ETCDHA_CONFIG=/dev/null
    set -- "$@" "$MEMBER" --peer-urls="$PEER_URL" --data-dir="$DATA_DIR" --render=flags --out="$START_FILE" ;;
  esac
  "$ETCDHA" "$@"
}
`

	cmd := exec.CommandContext(ctx, "sh", "-c", wrapped+command)
	cmd.Dir = t.cluster.Dir
	cmd.Env = slices.Concat(slices.DeleteFunc(os.Environ(), isUserSetting), t.describe(m).Connection, t.runbook.Store, []string{
		"ETCDHA=" + t.etcdha, "MEMBER=" + m.Name, "PEER_URL=" + m.PeerURL, "DATA_DIR=" + m.DataDir, "START_FILE=" + t.startFile(m),
	}, t.variables)

	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGKILL) } // also kills the shell's children
	cmd.WaitDelay = time.Second

	output := new(bytes.Buffer)
	cmd.Stdout = output
	cmd.Stderr = output
	return cmd, output
}

// isUserSetting reports whether an environment variable must be hidden from the runbook's commands during a test. That
// applies to all ETCDHA_ and ETCDCTL_ variables except ETCDHA_SPOOL_DIR. They point to the real cluster, and some would
// override the runbook's settings.
func isUserSetting(variable string) bool {
	isOfEtcdha := strings.HasPrefix(variable, "ETCDHA_") && !strings.HasPrefix(variable, "ETCDHA_SPOOL_DIR=")
	return strings.HasPrefix(variable, "ETCDCTL_") || isOfEtcdha
}

var assignment = regexp.MustCompile(`^[A-Z]+=\S*$`)

var initialClusterFlag = regexp.MustCompile(`--initial-cluster=(\S+)`)

// waitAndStartMember waits for a runbook command to end, which is signaled by closing the channel ended.
//
// While it waits, it watches the file [runner.startFile]. The command "etcdha member join" writes the etcd flags for member m
// to that file. As soon as the flags appear, waitAndStartMember starts m.
func (t *runner) waitAndStartMember(ctx context.Context, m *throwaway.Server, ended <-chan struct{}) error {
	file := t.startFile(m)
	defer func() { _ = os.Remove(file) }() // a later command must not find the old file

	for started := false; ; {
		select {
		case <-ended:
			return nil
		default:
		}

		written, _ := textfile.Read(file)
		if flag := initialClusterFlag.FindSubmatch(written); flag != nil && !started {
			if err := t.cluster.Join(m, string(flag[1])); err != nil {
				return err
			}
			started = true
		}

		if err := timer.Sleep(ctx, 100*time.Millisecond); err != nil {
			<-ended
			return err
		}
	}
}
