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
	left, lost []*throwaway.Server // by the disaster; the first of left has the newest data
	ran        int                 // commands
	variables  []string            // NAME=VALUE, that were exported
}

// What the service manager of a host does, the runner does.
const (
	stopEtcd  = "stop etcd"
	startEtcd = "start etcd"
)

// describe returns the temporary cluster, as the host of a member sees it.
func (t *runner) describe(m *throwaway.Server) *Cluster {
	config := t.cluster.Config()
	c := *t.runbook
	c.Members, c.DataDir, c.WALDir = nil, m.DataDir, ""
	for _, m := range t.cluster.Members {
		c.Members = append(c.Members, membership.Listed{Name: m.Name, PeerURLs: []string{m.PeerURL}, ClientURLs: []string{m.ClientURL}})
	}
	c.Etcd = Service{Stop: []string{stopEtcd}, Start: []string{startEtcd}}
	c.APIServers, c.Stacked = nil, false // those of this host belong to the real cluster
	c.Connection = []string{
		"ETCDCTL_ENDPOINTS=" + strings.Join(config.Endpoints, ","), "ETCDCTL_CACERT=" + config.CACert, "ETCDCTL_CERT=" + config.Cert, "ETCDCTL_KEY=" + config.Key,
	}
	return &c
}

// startFile returns the file that gets how to start a member.
func (t *runner) startFile(m *throwaway.Server) string {
	return filepath.Join(t.cluster.Dir, m.Name+".start")
}

// do runs a command on the host of a member.
func (t *runner) do(ctx context.Context, m *throwaway.Server, command string) error {
	t.ran++
	switch command {
	case stopEtcd:
		t.cluster.KillMember(m)
		return nil
	case startEtcd:
		return t.cluster.StartMember(m)
	}
	if assignment.MatchString(command) { // each command has a shell of its own
		t.variables = append(t.variables, command)
		return nil
	}
	cmd, output := t.shell(ctx, m, command)
	ended, err := tied.Start(cmd)
	if err != nil {
		return err
	}
	if err := t.startWhenTold(ctx, m, ended); err != nil {
		return err
	}
	if !cmd.ProcessState.Success() && ctx.Err() == nil {
		return fail.As(fail.ErrVerification, fmt.Errorf("%s: %s: %s", oneLine(command), cmd.ProcessState, oneLine(output.String())))
	}
	return ctx.Err()
}

// oneLine returns a command or its output for the line of a check.
func oneLine(s string) string {
	return strings.Join(strings.FieldsFunc(strings.ReplaceAll(s, " \\\n    ", " "), func(r rune) bool { return r == '\n' }), "; ")
}

// shell returns a command line for sh, with the settings of the runbook.
func (t *runner) shell(ctx context.Context, m *throwaway.Server, command string) (*exec.Cmd, *bytes.Buffer) {
	// A kube-apiserver that runs on this host belongs to another cluster.
	// Nothing on it shows how a temporary member runs, and its configuration is that of the real members.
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
	cmd.Env = slices.Concat(slices.DeleteFunc(os.Environ(), isOwn), t.describe(m).Connection, t.runbook.Store, []string{
		"ETCDHA=" + t.etcdha, "MEMBER=" + m.Name, "PEER_URL=" + m.PeerURL, "DATA_DIR=" + m.DataDir, "START_FILE=" + t.startFile(m),
	}, t.variables)
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGKILL) } // with what the shell has started
	cmd.WaitDelay = time.Second
	output := new(bytes.Buffer)
	cmd.Stdout, cmd.Stderr = output, output
	return cmd, output
}

// isOwn reports whether a variable is one of etcdha or etcdctl. Those of the user connect to the real cluster, and some have
// priority over the ones of the runbook.
func isOwn(variable string) bool {
	return strings.HasPrefix(variable, "ETCDCTL_") || strings.HasPrefix(variable, "ETCDHA_") && !strings.HasPrefix(variable, "ETCDHA_SPOOL_DIR=")
}

var assignment = regexp.MustCompile(`^[A-Z]+=\S*$`)

var initialClusterFlag = regexp.MustCompile(`--initial-cluster=(\S+)`)

// startWhenTold waits until a command has ended. If the command has written how to start the member, it starts it.
func (t *runner) startWhenTold(ctx context.Context, m *throwaway.Server, ended <-chan struct{}) error {
	file := t.startFile(m)
	defer func() { _ = os.Remove(file) }() // a later command writes it again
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
