package provision

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdversion"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/kubeprocess"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/quorum"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// A Change describes what a restart changes on one host. If it has no settings, certificates or upgrade, the member is
// only restarted.
type Change struct {
	Member       datadir.Owner     // zero if the host runs only etcd clients
	Settings     map[string]string // an empty value removes the setting
	Certificates []*Renewable      // already signed by [Reissue]
	Upgrades     bool              // install the binary that [StageEtcd] has staged
	Image        string            // the new etcd image, for a static pod

	Endpoint string // the client URL at which renewed certificates are tested
	IsFull   bool   // etcd refuses writes, so no apiserver can become ready
	Wait     time.Duration

	Resumption

	// IsUneven means that the changed settings had different values on different members before the change. Reverting the
	// change then takes a separate command for each member.
	IsUneven bool
}

// A Resumption is the command that resumes a restart.
type Resumption struct {
	RunOn string         // the name of the host on which the user runs the command
	Line  advice.Command // the command without Flags
	Flags string         // the options that define the change, each after a space
}

// Advice returns the whole command and where to run it, in the format of [unfinished.Ways].
func (r Resumption) Advice() advice.Hint {
	return unfinished.RunOn(r.RunOn, r.Line+advice.Command(r.Flags))
}

// ChangePlan is the state of a change on one host.
type ChangePlan struct {
	Files      []string // the files that must be edited
	Flags      []string // the flags with which etcd will start
	IsApplied  bool     // etcd is already running with the change
	IsOpen     bool     // an interrupted change was neither confirmed nor undone
	HasProcess bool     // etcd is running and has opened its data
	OldVersion string   // the etcd version that [UndoChange] would start

	ServesAPI bool // the host has a kube-apiserver that is ready
}

func (c Change) isMember() bool { return c.Member != datadir.Owner{} }
func (c Change) process() int   { return host.Process(c.Member.Cluster, quorum.ID(c.Member.Member)) }

func programOf(pid int) string { return fmt.Sprintf("/proc/%d/exe", pid) }
func apiserverProcess() string { return kubeprocess.Find("/proc", kubeprocess.IsAPIServer) }

// edit applies the change to this host's etcd setup in memory. It returns the new setup, and the new content of each
// changed file.
func (c Change) edit() (next *etcdflags.Setup, edits map[string]string, err error) {
	setup := etcdflags.OfHost("/")
	next = setup

	for _, name := range slices.Sorted(maps.Keys(c.Settings)) {
		next, err = next.Set(name, c.Settings[name])
		if err != nil {
			return nil, nil, err
		}
	}
	if c.Image != "" {
		next = next.SetImage(c.Image)
	}

	return next, next.EditsSince(setup), nil
}

// isApplied reports whether the files contain the change and etcd is running with those files. A plain restart or a
// certificate renewal changes no setting that could be compared. In those two cases, isApplied also consults n, the host's
// record of the change.
func (c Change) isApplied(n changeRecord, now time.Time) bool {
	next, edits, err := c.edit()
	pid := c.process()
	isOld := pid == 0 || n.IsOpen && pid == n.Etcd

	switch {
	case err != nil, len(edits) > 0, c.isMember() && isOld:
		return false
	case c.Upgrades:
		staged := localEtcd().StagedProgram()
		return sameContent(staged, programOf(pid)) && (c.Image != "" || sameContent(staged, next.Program()))
	case len(c.Settings) > 0: // the settings are compared below
	case n.IsOpen:
		return c.isMember()
	default:
		files := next.Files()
		for name, value := range etcdflags.Each(localEtcd().Flags) {
			if strings.HasSuffix(name, "-file") {
				files = append(files, value)
			}
		}

		isUnread := func(file string) bool { return c.isMember() && !hasRead(pid, file) }
		return now.Sub(n.At).Abs() < recordTTL && !slices.ContainsFunc(files, isUnread)
	}

	running := etcdflags.Map(etcdflags.OfProcess(pid))
	want := etcdflags.Map(next.Flags)
	for name := range c.Settings {
		if running[name] != want[name] {
			return false
		}
	}
	return next.ConfigFile == "" || hasRead(pid, next.ConfigFile)
}

// hasRead reports whether a process started after a file was last modified. It allows one extra second, because the
// start time is rounded down.
func hasRead(pid int, file string) bool {
	process, _ := procfs.NewProc(pid)
	stat, statErr := process.Stat()
	started, startErr := stat.StartTime()
	info, err := os.Stat(file)
	return cmp.Or(statErr, startErr, err) == nil && float64(info.ModTime().Unix()) <= started+1
}

func (*Local) checkUnit(ctx context.Context, member datadir.Owner) (None, error) {
	return None{}, host.CheckHasUnit(ctx, member)
}

func (l *Local) planChange(ctx context.Context, c Change) (p ChangePlan, _ error) {
	next, edits, err := c.edit()
	if err != nil {
		return p, err
	}

	n := c.readRecord()
	running := programOf(c.process())
	p = ChangePlan{Files: slices.Sorted(maps.Keys(edits)), Flags: next.Flags, IsApplied: c.isApplied(n, l.Control.Now()), IsOpen: n.IsOpen}
	version, _ := queryVersion(ctx, running)
	p.OldVersion = version
	p.HasProcess = c.process() != 0
	if n.IsOpen {
		p.OldVersion = n.Version
	}

	if f := host.FindAPIServer(); f != nil {
		p.ServesAPI = host.APIServerReady(ctx, f) == nil
	}

	// Skip the validation of the settings if the change is already applied, or if etcd is not running. The validation
	// needs a running etcd.
	if version == "" || p.IsApplied {
		return p, nil
	}
	if err := c.checkValues(ctx, next.Flags); err != nil {
		return p, err
	}
	return p, c.checkAndPrepare(ctx, running, localEtcd().StagedProgram(), next.Flags, host.ProgramOf(next).Prepare)
}

// checkAndPrepare checks that the staged etcd accepts the flags, if the change is an upgrade. It then calls the given function,
// which may pull an image.
func (c Change) checkAndPrepare(ctx context.Context, running, staged string, flags []string, prepare func(context.Context) error) error {
	if c.Upgrades {
		if err := checkSettings(ctx, running, staged, flags); err != nil {
			return err
		}
	}
	return prepare(ctx)
}

// applyChange records the old files, writes the new files, and restarts etcd.
func (l *Local) applyChange(ctx context.Context, c Change) (None, error) {
	n := c.readRecord()
	next, edits, err := c.edit()
	if err != nil || c.isApplied(n, l.Control.Now()) {
		return None{}, err
	}

	if !n.IsOpen {
		n = n.onlyNotice()
		n.Old = make(map[string][]byte)
		n.New = make(map[string][]byte)
		n.Member = c.Member
		n.IsOpen = true
		n.Ways = unfinished.NewWays(c.Advice(), c.revertCommand(oldProgram(next.Program())))
		n.Version, _ = queryVersion(ctx, programOf(c.process()))
	}

	// An upgrade moves the old binary, so the notice must name its new path.
	if c.Upgrades && n.Notice != nil {
		n.Notice.Ways = unfinished.NewWays(n.Notice.ToContinue(), n.ToGiveUp())
	}

	f := host.FindAPIServer()
	isStacked := f != nil && c.isMember() && host.IsStacked(f)
	isServingFromMember := isStacked && host.APIServerReady(ctx, f) == nil
	n.NeedsReady = n.NeedsReady || c.renewsApiserver() || isServingFromMember

	n.Ways = unfinished.NewWays(c.Advice(), n.ToGiveUp())
	n.At = l.Control.Now()
	n.Change = c.id()
	n.Etcd = c.process()
	n.Apiserver = apiserverProcess()
	return None{}, l.restartWith(ctx, c, func() error { return c.install(n, edits, next.Program()) })
}

func (c Change) renewsApiserver() bool {
	return slices.ContainsFunc(c.Certificates, func(r *Renewable) bool { return r.OfApiserver })
}

func (l *Local) restartWith(ctx context.Context, c Change, change func() error) error {
	l.Control.Wait = c.Wait
	if !c.isMember() {
		return change()
	}
	return l.Control.RestartWith(ctx, host.Etcd(), change)
}

// install saves the old files in the change record, and then writes the new settings, certificates and binary.
func (c Change) install(n changeRecord, edits map[string]string, program string) (err error) {
	files := make(map[string]string)
	maps.Copy(files, edits)
	for _, r := range c.Certificates {
		old, err := textfile.Read(r.CertFile)
		if err != nil {
			return err
		}
		files[r.CertFile] = r.replaceLeaf(string(old))
	}

	for name, text := range files {
		old, _ := textfile.Read(name) // a systemd drop-in may not exist yet
		if written, isRecorded := n.New[name]; !isRecorded || !bytes.Equal(old, written) {
			n.Old[name] = old
		}
		n.New[name] = []byte(text)
	}

	replaces := c.Upgrades && c.Image == ""
	if replaces && n.Program == "" {
		n.Program = program
		// Save the current binary, unless this change undoes an earlier upgrade. In that case, the binary to install is
		// the one that the upgrade saved. Overwriting that saved binary would make it impossible to repeat the undo
		// command.
		if !sameContent(localEtcd().StagedProgram(), oldProgram(program)) {
			err = keepProgram(program, programOf(n.Etcd))
		}
	}

	if err == nil {
		err = n.write()
	}
	for name, text := range files {
		if err == nil {
			err = host.WriteFile(name, text)
		}
	}

	if replaces && err == nil {
		return linkAs(localEtcd().StagedProgram(), program)
	}
	return err
}

// confirmChange verifies that the change is in effect, and waits for the local apiserver if the change affects it. It
// runs after the member has caught up.
func (l *Local) confirmChange(ctx context.Context, c Change) (hasApiserver bool, err error) {
	n := c.readRecord()
	l.Control.Wait = c.Wait
	if c.isMember() && !c.isApplied(n, n.At) {
		return false, errors.New("etcd does not run with the change")
	}

	for _, r := range c.Certificates {
		if err := r.checkConnections(ctx, c.Endpoint); err != nil {
			return false, err
		}
	}

	f := host.FindAPIServer()
	if f != nil && n.NeedsReady && !c.IsFull {
		hasApiserver = true
		err = l.renewApiserver(ctx, c, n)
		if err == nil {
			err = l.Control.AwaitAPIServer(ctx, f)
		}
	}

	if err == nil {
		n.IsOpen = false
		err = n.write()
	}
	return hasApiserver, err
}

// renewApiserver restarts the apiserver if its certificate was renewed, unless it has already restarted together with etcd.
func (l *Local) renewApiserver(ctx context.Context, c Change, n changeRecord) error {
	if !c.renewsApiserver() || apiserverProcess() != n.Apiserver {
		return nil
	}
	return l.Control.RestartWith(ctx, host.OnlyAPIServer(ctx), func() error { return nil })
}

// ErrPastReturn means that an upgrade cannot be undone.
var ErrPastReturn = fail.WithHint(errors.New("the new etcd stays, because the cluster has raised its version"),
	"to see the cause, run on its host: %s", installer.ReadLog)

// undoChange restores the old files and restarts etcd. It skips files that were edited after the change.
func (l *Local) undoChange(ctx context.Context, c Change) (None, error) {
	n := c.readRecord()
	if !n.IsOpen {
		return None{}, nil
	}
	if len(n.Old) == 0 && n.Program == "" {
		return None{}, fail.WithHint(errors.New("the restart has changed nothing, so it has no file to put back, and etcd may be down"),
			"correct the settings of etcd, and repeat the command")
	}

	db := host.ReadDB(ctx, slog.Default(), datadir.In(etcdflags.OfHost("/").DataDir()).DB)
	if etcdversion.Older(n.Version, db.ClusterVersion) {
		return None{}, ErrPastReturn
	}

	err := l.restartWith(ctx, c, func() (err error) {
		for name, old := range n.Old {
			switch now, _ := textfile.Read(name); {
			case !bytes.Equal(now, n.New[name]):
			case old == nil:
				err = errors.Join(err, os.Remove(name))
			default:
				err = errors.Join(err, host.WriteFile(name, string(old)))
			}
		}

		if n.Program != "" {
			err = errors.Join(err, linkAs(oldProgram(n.Program), n.Program))
		}
		return err
	})
	if err != nil {
		return None{}, err
	}

	return None{}, n.onlyNotice().writeOrDelete()
}

func (*Local) forgetChange(context.Context, None) (None, error) {
	return None{}, os.RemoveAll(recordFile)
}
