// Package provision implements the steps that etcdha runs on a host. The steps prepare the host for a new member or
// address, restart its member with a change, and clean up after a removed member.
//
// Each [Step] runs as root, takes a request, and returns a result. It can be repeated after an interruption.
//
// The private keys of etcd never leave their hosts. A new member's key is generated on the member's host. Its
// certificate is signed on a host that has the CA's key.
package provision

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
)

// A Step is an operation that runs on a host through the hidden command "etcdha member step".
type Step[Request, Result any] struct{ name string }

// None is the result of a step that only succeeds or fails.
type None struct{}

// These steps do not modify the host, except that PlanChange may pull an image.
var (
	Look           = declare("look", (*Local).inspect)
	Describe       = declare("describe", (*Local).describe)
	PlanSetup      = declare("plan-setup", (*Local).planSetup)
	Connect        = declare("connect", (*Local).connect)
	Check          = declare("check", (*Local).check)
	CanSign        = declare("can-sign", (*Local).canSign)
	Sign           = declare("sign", (*Local).sign)
	FindOutdated   = declare("find-outdated", (*Local).findOutdated)
	ListMembers    = declare("list-members", (*Local).listMembers)
	FindRenewable  = declare("find-renewable", (*Local).findRenewable)
	Reissue        = declare("reissue", (*Local).reissue)
	PlanChange     = declare("plan-change", (*Local).planChange)
	CheckUnit      = declare("check-unit", (*Local).checkUnit)
	DescribeNode   = declare("describe-node", (*Local).describeNode)
	PlanNodeFiles  = declare("plan-node-files", (*Local).planNodeFiles)
	FindPodsNaming = declare("find-pods-naming", (*Local).findPodsNaming)
	FindMissing    = declare("find-missing", (*Local).findMissing)
	FindEtcdha     = declare("find-etcdha", (*Local).findEtcdha)
	PlaceEtcd      = declare("place-etcd", (*Local).placeEtcd)
	ProbeAPI       = declare("probe-api", (*Local).probeAPI)
)

// These steps modify the host.
var (
	MakeKey       = declare("make-key", (*Local).makeKey)
	Install       = declare("install", (*Local).install)
	Start         = declare("start", (*Local).start)
	Retire        = declare("retire", (*Local).retire)
	RecordMembers = declare("record-members", (*Local).recordMembers)
	SetEndpoints  = declare("set-endpoints", (*Local).setEndpoints)
	ScheduleAudit = declare("schedule-audit", (*Local).scheduleAudit)
	StopService   = declare("stop-service", (*Local).stopService)
	DeleteSecrets = declare("delete-secrets", (*Local).deleteSecrets)
	Invite        = declare("invite", (*Local).invite)
	PrepareNode   = declare("prepare-node", (*Local).prepareNode)
	JoinNode      = declare("join-node", (*Local).joinNode)
	AwaitNode     = declare("await-node", (*Local).awaitNode)
	Readdress     = declare("readdress", (*Local).readdress)
	StageEtcd     = declare("stage-etcd", (*Local).stageEtcd)
	Renew         = declare("renew", (*Local).renew)
	PostNotice    = declare("post-notice", (*Local).postNotice)
	RemoveNotice  = declare("remove-notice", (*Local).removeNotice)
	ApplyChange   = declare("apply-change", (*Local).applyChange)
	ConfirmChange = declare("confirm-change", (*Local).confirmChange)
	UndoChange    = declare("undo-change", (*Local).undoChange)
	ForgetChange  = declare("forget-change", (*Local).forgetChange)
	SetForKubeadm = declare("set-for-kubeadm", (*Local).setForKubeadm)
	ResetNode     = declare("reset-node", (*Local).resetNode)
)

// requestVariable is the environment variable that holds the path of the JSON request file.
const requestVariable = "ETCDHA_STEP_REQUEST"

// A Runner runs a request on a host, and returns its standard output.
type Runner interface {
	Run(context.Context, remote.Request) (string, error)
}

// Command returns the command that [Step.On] runs.
func (s Step[Request, Result]) Command() remote.Command {
	return remote.Command{Args: []string{"etcdha", "member", "step", s.name}}
}

// On runs the step on a host.
func (s Step[Request, Result]) On(ctx context.Context, h Runner, request Request) (result Result, _ error) {
	data, err := json.Marshal(request)
	if err != nil {
		return result, err
	}

	out, err := h.Run(ctx, remote.Request{
		Commands:    []remote.Command{s.Command()},
		Environment: remote.Environment{Files: map[string][]byte{requestVariable: data}},
	})
	if err == nil {
		err = json.Unmarshal([]byte(out), &result)
	}
	return result, err
}

// Local runs the steps on this host.
type Local struct {
	Control *host.Control
	Service Service
}

// Service describes the etcdha service on this host.
type Service struct {
	Config    string              // the configuration file; its directory also holds the secrets
	Clusters  int                 // the number of configured clusters; 0 if there is no configuration
	StoreDirs []string            // the backup stores that are directories
	Files     []string            // the paths and presets of the host files that backups include
	Clients   []etcdclient.Config // the service's connections to etcd

	// Program is where this host has the etcdha that the service runs, or "".
	Program string

	// LocateProgram returns the path of the etcdha that a copy of another host's service would run here. like is that host's Program.
	LocateProgram func(like string) (string, error)

	// SetEndpoints updates the etcd endpoints in the configuration, and reports whether they changed.
	SetEndpoints func(removed, current []string) (bool, error)

	// ScheduleAudit turns on the audit job that "etcdha init" has postponed. It is nil if the configuration has no such job.
	ScheduleAudit func() error
}

var steps = make(map[string]func(*Local, context.Context, []byte) (any, error))

func declare[Request, Result any](name string, run func(*Local, context.Context, Request) (Result, error)) Step[Request, Result] {
	steps[name] = func(l *Local, ctx context.Context, data []byte) (any, error) {
		var request Request
		if err := json.Unmarshal(data, &request); err != nil {
			return nil, err
		}
		return run(l, ctx, request)
	}
	return Step[Request, Result]{name}
}

// Serve runs the step that [Step.On] has requested, and writes its result.
func (l *Local) Serve(ctx context.Context, name string, w io.Writer) error {
	data, err := textfile.Read(os.Getenv(requestVariable))
	if err != nil || steps[name] == nil {
		return fail.Usagef("this command is only for etcdha itself: use --ssh with member add, replace, remove or apply")
	}

	result, err := steps[name](l, ctx, data)
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(result)
}

// output runs a program and returns its standard output. If the program fails, the error includes the last lines of its
// standard error.
func output(ctx context.Context, program string, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, program, args...).Output()
	if exit, is := errors.AsType[*exec.ExitError](err); is {
		const shown = 8
		lines := strings.Split(strings.TrimSpace(string(exit.Stderr)), "\n")
		err = fmt.Errorf("%s %s: %w: %s", program, args[0], err, strings.Join(lines[max(0, len(lines)-shown):], "\n  "))
	}
	return strings.TrimSpace(string(out)), err
}

func outputOf(ctx context.Context, line []string) (string, error) {
	return output(ctx, line[0], line[1:]...)
}

func run(ctx context.Context, program string, args ...string) error {
	_, err := output(ctx, program, args...)
	return err
}
