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

	"github.com/etcdha/etcdha/internal/etcdversion"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/kubeprocess"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/quorum"
)

// A Change is what a restart changes on one host. Without settings, certificates or an etcd, the member only restarts.
type Change struct {
	Member       datadir.Owner     // zero on a host that has only clients
	Settings     map[string]string // "" removes one
	Certificates []*Renewable      // each with the result of [Reissue]
	Upgrades     bool              // to the program of [StageEtcd]
	Image        string            // which has that program, for a static pod

	Endpoint string // a client URL, to prove certificates
	IsFull   bool   // etcd takes no writes, so that no apiserver becomes ready
	Wait     time.Duration
	// Line followed by Flags resumes the restart, formatted as in [unfinished.Work]. Flags has the options that define the change.
	Line, Flags string
	IsUneven    bool // the members had different values, so that each needs its own line to get them back
}

// ChangePlan is the state of a change on one host.
type ChangePlan struct {
	Files      []string // that have to be edited
	Flags      []string // with which etcd will start
	IsApplied  bool     // etcd runs with the change
	IsOpen     bool     // an interrupted change was neither confirmed nor undone
	HasProcess bool     // etcd has opened its data
	OldVersion string   // of the etcd that [UndoChange] would start

	ServesAPI bool // the host has a kube-apiserver that is ready
}

func (c Change) isMember() bool { return c.Member != datadir.Owner{} }
func (c Change) process() int   { return host.Process(c.Member.Cluster, quorum.ID(c.Member.Member)) }

func programOf(pid int) string { return fmt.Sprintf("/proc/%d/exe", pid) }
func apiserverProcess() string { return kubeprocess.Find("/proc", kubeprocess.IsAPIServer) }

// edit returns the setup with the change, and the files that have to change for it.
func (c Change) edit() (next *etcdflags.Setup, edits map[string]string, err error) {
	setup := etcdflags.OfHost("/")
	next = setup
	for _, name := range slices.Sorted(maps.Keys(c.Settings)) {
		if next, err = next.Set(name, c.Settings[name]); err != nil {
			return nil, nil, err
		}
	}
	if c.Image != "" {
		next = next.SetImage(c.Image)
	}
	return next, next.EditsSince(setup), nil
}

// isApplied reports whether the files have the change, and etcd runs with it. Only the note shows a restart or a renewal.
func (c Change) isApplied(n note, now time.Time) bool {
	next, edits, err := c.edit()
	pid := c.process()
	isOld := pid == 0 || n.IsOpen && pid == n.Etcd
	switch {
	case err != nil, len(edits) > 0, c.isMember() && isOld:
		return false
	case c.Upgrades:
		staged := lookAtEtcd().StagedProgram()
		return sameContent(staged, programOf(pid)) && (c.Image != "" || sameContent(staged, next.Program()))
	case len(c.Settings) > 0:
	case n.IsOpen:
		return c.isMember()
	default:
		files := next.Files()
		for name, value := range etcdflags.Each(lookAtEtcd().Flags) {
			if strings.HasSuffix(name, "-file") {
				files = append(files, value)
			}
		}
		isUnread := func(file string) bool { return c.isMember() && !hasRead(pid, file) }
		return now.Sub(n.At).Abs() < noteLife && !slices.ContainsFunc(files, isUnread)
	}
	running, want := etcdflags.Map(etcdflags.OfProcess(pid)), etcdflags.Map(next.Flags)
	for name := range c.Settings {
		if running[name] != want[name] {
			return false
		}
	}
	return next.ConfigFile == "" || hasRead(pid, next.ConfigFile)
}

// hasRead reports whether a process has started after the last change of a file. Its start time is rounded down by up to a second.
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
	n, running := c.readNote(), programOf(c.process())
	p = ChangePlan{Files: slices.Sorted(maps.Keys(edits)), Flags: next.Flags, IsApplied: c.isApplied(n, l.Control.Now()), IsOpen: n.IsOpen}
	version, _ := askVersion(ctx, running)
	p.OldVersion, p.HasProcess = version, c.process() != 0
	if n.IsOpen {
		p.OldVersion = n.Version
	}
	if f := host.FindAPIServer(); f != nil {
		p.ServesAPI = host.APIServerReady(ctx, f) == nil
	}
	if version == "" || p.IsApplied { // without a running etcd, its start is the only check
		return p, nil
	}
	if err := c.checkValues(ctx, next.Flags); err != nil {
		return p, err
	}
	return p, c.checkAndPrepare(ctx, running, lookAtEtcd().StagedProgram(), next.Flags, host.ProgramOf(next).Prepare)
}

// checkAndPrepare calls prepare, which may pull an image, unless the staged etcd of an upgrade refuses the flags.
func (c Change) checkAndPrepare(ctx context.Context, running, staged string, flags []string, prepare func(context.Context) error) error {
	if c.Upgrades {
		if err := checkSettings(ctx, running, staged, flags); err != nil {
			return err
		}
	}
	return prepare(ctx)
}

// applyChange notes the old files, writes the new ones, and restarts etcd.
func (l *Local) applyChange(ctx context.Context, c Change) (None, error) {
	n := c.readNote()
	next, edits, err := c.edit()
	if err != nil || c.isApplied(n, l.Control.Now()) {
		return None{}, err
	}
	if !n.IsOpen {
		n = note{Old: make(map[string][]byte), New: make(map[string][]byte)}
		n.Member, n.IsOpen, n.GiveUp = c.Member, true, c.takingBack()
		n.Version, _ = askVersion(ctx, programOf(c.process()))
	}
	f := host.FindAPIServer()
	usesOnlyThis := f != nil && c.isMember() && host.IsStacked(f)
	servesFromIt := usesOnlyThis && host.APIServerReady(ctx, f) == nil
	n.NeedsReady = n.NeedsReady || c.renewsApiserver() || servesFromIt
	n.Continue = c.Line + c.Flags
	n.At, n.Change, n.Etcd, n.Apiserver = l.Control.Now(), c.id(), c.process(), apiserverProcess()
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

func (c Change) install(n note, edits map[string]string, program string) (err error) {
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
		old, _ := textfile.Read(name) // a drop-in can be new
		if written, isNoted := n.New[name]; !isNoted || !bytes.Equal(old, written) {
			n.Old[name] = old
		}
		n.New[name] = []byte(text)
	}
	replaces := c.Upgrades && c.Image == ""
	if replaces && n.Program == "" {
		n.Program = program
		if !sameContent(lookAtEtcd().StagedProgram(), oldProgram(program)) { // the line that gives an upgrade up may be repeated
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
		return linkAs(lookAtEtcd().StagedProgram(), program)
	}
	return err
}

// confirmChange proves the change after the member has caught up, and waits for the apiserver that depends on it.
func (l *Local) confirmChange(ctx context.Context, c Change) (hasApiserver bool, err error) {
	n := c.readNote()
	l.Control.Wait = c.Wait
	if c.isMember() && !c.isApplied(n, n.At) {
		return false, errors.New("etcd does not run with the change")
	}
	for _, r := range c.Certificates {
		if err := r.prove(ctx, c.Endpoint); err != nil {
			return false, err
		}
	}
	f := host.FindAPIServer()
	if f != nil && n.NeedsReady && !c.IsFull {
		hasApiserver, err = true, l.renewApiserver(ctx, c, n)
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

// renewApiserver restarts an apiserver with a new certificate, unless it has restarted with its etcd.
func (l *Local) renewApiserver(ctx context.Context, c Change, n note) error {
	if !c.renewsApiserver() || apiserverProcess() != n.Apiserver {
		return nil
	}
	return l.Control.RestartWith(ctx, host.OnlyAPIServer(ctx), func() error { return nil })
}

// ErrPastReturn means that an upgrade cannot be undone.
var ErrPastReturn = fail.WithHint(errors.New("the new etcd stays, because the cluster has raised its version"),
	"to see the cause, run on its host: %s", installer.ReadLog)

// undoChange puts the old files back, and restarts etcd. It leaves a file that somebody has edited since.
func (l *Local) undoChange(ctx context.Context, c Change) (None, error) {
	n := c.readNote()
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
	return l.forgetChange(ctx, None{})
}

func (*Local) forgetChange(context.Context, None) (None, error) {
	return None{}, os.RemoveAll(noteFile)
}
