package restorecmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore"
)

// This file fits a restore to the etcd that a unit or a static pod runs on this host.

// usedEtcd returns how this host runs etcd. It ignores an unused unit.
func usedEtcd() *etcdflags.Setup {
	if own := etcdflags.OfHost("/"); !own.IsUnused() {
		return own
	}
	return etcdflags.Empty("/")
}

// findOwnEtcd is like [usedEtcd], but an unused unit counts if the restore is for its directory or its member.
func (o *restoreOptions) findOwnEtcd() *etcdflags.Setup {
	own := etcdflags.OfHost("/")
	if isSameDir(dataDirOf(o.member), own.DataDir()) || hasCommon(o.member.PeerURLs, peerURLsOf(own)) {
		return own
	}
	return usedEtcd()
}

// checkUnmanaged refuses the data directory of an installer that runs etcd itself, such as k3s. The installer keeps the
// member's name and URLs in files of its own, which would not match the restored data.
func (o *restoreOptions) checkUnmanaged() error {
	if !o.own.IsManaged() || !isSameDir(dataDirOf(o.member), o.own.DataDir()) {
		return nil
	}

	i := o.own.Installer
	return fail.WithHint(fail.Unsafef("%s manages the data directory %s, and has its own restore procedure", i.Name, o.own.DataDir()),
		"to restore the cluster, follow %s\nto get only the data, pass another --data-dir", i.Page)
}

// hostDataDir returns where this host's etcd has kept its data. Without its settings, that is the usual directory.
func (o *restoreOptions) hostDataDir() string { return cmp.Or(o.own.DataDir(), datadir.Default) }

// isForOwnEtcd reports whether etcdha can say how this host's etcd gets the restored data.
func (o *restoreOptions) isForOwnEtcd() bool {
	isKnown := o.own.Path != "" && o.own.DataDir() != ""
	return isKnown && !o.own.IsManaged() && !o.isForAnotherEtcd()
}

// isForAnotherEtcd reports whether the restored member is meant to run beside this host's etcd. It then has the directory of
// another etcd, or a directory and a peer port of its own.
func (o *restoreOptions) isForAnotherEtcd() bool {
	dir := dataDirOf(o.member)
	if isSameDir(dir, o.own.DataDir()) {
		return false
	}

	hasDir := func(other *etcdflags.Setup) bool { return isSameDir(dir, other.DataDir()) }
	usualPorts := portsOf(append(peerURLsOf(o.own), host.DefaultPeerURL))
	return slices.ContainsFunc(etcdflags.All("/"), hasDir) || !hasCommon(portsOf(o.member.PeerURLs), usualPorts)
}

func portsOf(urls []string) (ports []string) {
	for _, raw := range urls {
		if u, err := url.Parse(raw); err == nil {
			ports = append(ports, u.Port())
		}
	}
	return ports
}

// printOwnSteps prints the steps that start this host's etcd on the restored data.
func (o *restoreOptions) printOwnSteps(ctx context.Context, w io.Writer, r *restore.Result) error {
	dir, err := filepath.Abs(dataDirOf(o.member))
	if err != nil {
		return err
	}
	edits, err := o.ownEdits(dir, r)
	if err != nil {
		return err
	}

	stop, start := advice.Command("etcdha host stop etcd"), advice.Command("etcdha host start etcd")
	if host.FindAPIServer() != nil {
		stop, start = advice.Command("etcdha host stop apiserver etcd"), advice.Command("etcdha host start etcd apiserver")
	}
	if host.CheckCanDisable(o.own) != nil {
		stop, start = advice.Command("systemctl stop "+o.own.Name), advice.Command("systemctl start "+o.own.Name)
	}
	if o.own.Path == etcdflags.Manifest {
		stop = advice.Commandf("%s  # moves the manifest to %s", stop, o.stoppedPath(o.own.Path))
	}

	var steps []advice.Hint
	if len(edits) > 0 && o.ownEtcdIsActive(ctx) {
		steps = append(steps, stop.Hint())
	}
	for _, edit := range edits {
		steps = append(steps, advice.Prose(edit))
	}
	steps = append(steps, o.ownerSteps(dir)...)

	last := start.Hint()
	if o.hasOtherMembers() {
		last = advice.Hintf("Once every host is restored, and its old etcd is stopped: %s", start)
	}
	steps = append(steps, last)

	console.Printf(w, "\nOn this host, %s runs etcd on %s. To start it on the restored data:\n", o.own.Path, o.own.DataDir())
	if voters := len(r.Report.Members); voters > 1 && !o.hasOtherMembers() {
		fmt.Fprintf(w, "(The snapshot's cluster had %d members. Stop etcd on the other hosts, and let them join afterwards.)\n", voters)
	}
	printNumbered(w, steps)
	return nil
}

// printNumbered prints a list of steps. Only the first line of a step is wrapped, because the others may be lines of a file.
func printNumbered(w io.Writer, steps []advice.Hint) {
	for i, step := range steps {
		first, rest, _ := strings.Cut(console.Unbroken(w, step), "\n")
		console.Printf(w, "  %d. %s\n", i+1, first)
		console.PrintIndented(console.Verbatim(w), "     ", advice.Prose(rest))
	}
}

// ownEtcdIsActive reports whether this host's etcd runs, or kubelet would start it.
func (o *restoreOptions) ownEtcdIsActive(ctx context.Context) bool {
	return o.own.Path == etcdflags.Manifest || host.ProgramOf(o.own).Runs(ctx)
}

// stoppedPath returns where one of etcd's files is while etcd is stopped.
func (o *restoreOptions) stoppedPath(file string) string {
	if file == etcdflags.Manifest {
		return staticpod.Aside(o.own.Name)
	}
	return file
}

// ownEdits returns the changes that the files of this host's etcd need, each as one step. dir is the restored data directory.
func (o *restoreOptions) ownEdits(dir string, r *restore.Result) (steps []string, err error) {
	settings, err := o.memberSettings(r)
	if err != nil {
		return nil, err
	}

	wal := o.member.WALDir
	if wal != "" {
		if wal, err = filepath.Abs(wal); err != nil {
			return nil, err
		}
	}
	ownWAL, _ := o.own.WALDir()

	if etcdflags.IsOn(o.own.Flags, "force-new-cluster") { // it would remove the other members
		settings = append(settings, "--force-new-cluster=")
	}

	for _, d := range []struct{ flag, own, restored string }{{"data-dir", o.own.DataDir(), dir}, {"wal-dir", ownWAL, wal}} {
		switch {
		case d.own == d.restored || d.restored != "" && isSameDir(d.restored, d.own):
		case o.own.InContainer() && d.restored != "":
			steps = append(steps, o.volumeStep(d.flag, d.restored))
		default:
			settings = append(settings, "--"+d.flag+"="+d.restored)
			if d.restored != "" && o.own.Unit != nil && o.own.Unit.Setting("ProtectSystem") == "strict" {
				steps = append(steps, fmt.Sprintf("In %s, add %s to ReadWritePaths=", o.own.Path, d.restored))
			}
		}
	}

	return append(steps, o.settingSteps(settings)...), nil
}

// memberSettings returns the flags with which this host's etcd becomes the restored member. It returns none if etcd has that
// name and those peer URLs, or if the restore has only etcdutl's defaults: etcd then starts with its own flags.
func (o *restoreOptions) memberSettings(r *restore.Result) ([]string, error) {
	isDefault := slices.Equal(o.member.PeerURLs, []string{host.DefaultPeerURL})
	isSame := o.member.Name == cmp.Or(o.own.Value("name"), host.DefaultName) && hasCommon(o.member.PeerURLs, peerURLsOf(o.own))
	if isDefault || isSame {
		return nil, nil
	}

	member := o.member
	member.Token = r.Token
	all, err := restore.StartFlags(member)
	if err != nil {
		return nil, err
	}

	own := all[slices.IndexFunc(all, func(flags []string) bool { return slices.Contains(flags, "--name="+member.Name) })]
	return slices.DeleteFunc(own, func(flag string) bool {
		return strings.HasPrefix(flag, "--data-dir=") || strings.HasPrefix(flag, "--wal-dir=")
	}), nil
}

// volumeStep returns the step that shows a restored directory to an etcd in a container. flag is data-dir or wal-dir.
func (o *restoreOptions) volumeStep(flag, dir string) string {
	file := o.stoppedPath(o.own.Path)
	source := o.own.VolumeAt(o.own.Value(flag))

	step := fmt.Sprintf("In %s, mount %s into the container, and set --%s to that mount", file, dir, flag)
	switch {
	case source != "" && o.own.Image != "":
		step = fmt.Sprintf("In %s, change the hostPath %s to %s, and nothing else", file, source, dir)
	case source != "":
		step = fmt.Sprintf("In %s, change the source of the volume %s to %s", file, source, dir)
	}

	if o.own.Image != "" && flag == "data-dir" {
		step += "\nAn upgrade by kubeadm goes back to the old directory, unless you set etcd.local.dataDir in kubeadm-config."
	}
	return step
}

// settingSteps returns one step for each file that has to change, with the lines that change. settings has the form of flags.
func (o *restoreOptions) settingSteps(settings []string) (steps []string) {
	edited := o.own
	for _, flag := range settings {
		name, value, _ := strings.Cut(strings.TrimPrefix(flag, "--"), "=")
		switch next, err := edited.Set(name, value); {
		case err == nil:
			edited = next
		case value == "":
			steps = append(steps, fmt.Sprintf("In the settings of %s, remove --%s", o.stoppedPath(o.own.Path), name))
		default:
			steps = append(steps, fmt.Sprintf("In the settings of %s, set --%s=%s", o.stoppedPath(o.own.Path), name, text.Quote(value)))
		}
	}

	texts := edited.EditsSince(o.own)
	for _, file := range slices.Sorted(maps.Keys(texts)) {
		step := "Edit " + o.stoppedPath(file) + ":"
		console.EachChange(file, []byte(o.own.Text(file)), []byte(texts[file]), func(_ bool, line string) { step += "\n" + line })
		steps = append(steps, step)
	}
	return steps
}
