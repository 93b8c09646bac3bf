package restorecmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore"
)

// This file fits a restore to the etcd that a unit or a static pod runs on this host.

// isForOwnEtcd reports whether etcdha can say how this host's etcd gets the restored data.
func (o *restoreOptions) isForOwnEtcd() bool {
	isOfAnotherEtcd := slices.ContainsFunc(etcdflags.All("/"), func(other *etcdflags.Setup) bool {
		return other.Name != o.own.Name && isSameDir(dataDirOf(o.member), other.DataDir())
	})
	isKnown := o.own.Path != "" && o.own.DataDir() != ""
	return isKnown && !o.own.IsManaged() && !isOfAnotherEtcd
}

// serviceOwner returns the value of [restore.Options.ServiceOwner].
func (o *restoreOptions) serviceOwner() *restore.Owner {
	// With --set-aside, the directory may hold the files of other programs.
	mayBeShared := o.setAside && !isSameDir(dataDirOf(o.member), o.own.DataDir())
	if !o.isForOwnEtcd() || o.own.User() == "" || mayBeShared {
		return nil
	}

	owner, _ := restore.ParseOwner(o.own.User()) // for a user from LDAP, the output ends with a chown command
	return owner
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

	stop, start := "etcdha host stop etcd", "etcdha host start etcd"
	if host.FindAPIServer() != nil {
		stop, start = "etcdha host stop apiserver etcd", "etcdha host start etcd apiserver"
	}
	if o.own.Path == etcdflags.Manifest {
		stop += "\nThis moves the manifest to " + o.stoppedPath(o.own.Path)
	}

	var steps []string
	if len(edits) > 0 && o.ownEtcdIsActive(ctx) {
		steps = append(steps, stop)
	}
	steps = slices.Concat(steps, edits, o.ownerSteps(dir))

	if o.hasOtherMembers() {
		start = "Once every host is restored: " + start
	}
	steps = append(steps, start)

	console.Printf(w, "\nOn this host, %s runs etcd on %s. To start it on the restored data:\n", o.own.Path, o.own.DataDir())
	if voters := len(r.Report.Members); voters > 1 && !o.hasOtherMembers() {
		fmt.Fprintf(w, "(The snapshot's cluster had %d members. Stop etcd on the other hosts, and let them join afterwards.)\n", voters)
	}
	for i, step := range steps {
		first, rest, _ := strings.Cut(step, "\n")
		console.Printf(w, "  %d. %s\n", i+1, first)
		console.PrintIndented(console.Verbatim(w), "     ", rest)
	}
	return nil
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

	for _, d := range []struct{ flag, own, restored string }{{"data-dir", o.own.DataDir(), dir}, {"wal-dir", ownWAL, wal}} {
		switch {
		case d.own == d.restored || d.restored != "" && isSameDir(d.restored, d.own):
		case o.own.InContainer() && d.restored != "":
			steps = append(steps, o.volumeStep(d.flag, d.restored))
		default:
			settings = append(settings, "--"+d.flag+"="+d.restored)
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
		step = fmt.Sprintf("In %s, change the hostPath %s to %s\nLeave --%s and the mountPath as they are.", file, source, dir, flag)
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
		if next, err := edited.Set(name, value); err == nil {
			edited = next
		} else {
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

// ownerSteps returns the steps that let etcd's user open the restored data in dir.
func (o *restoreOptions) ownerSteps(dir string) (steps []string) {
	user := o.own.User()
	if user == "" {
		return nil
	}

	wanted, err := restore.ParseOwner(user)
	if err != nil || statOf(filepath.Join(dir, "member")).Uid != uint32(wanted.UID) {
		line := "chown -R " + text.Quote(user) + " " + text.Quote(dir)
		if o.member.WALDir != "" {
			line += " " + text.Quote(o.member.WALDir)
		}
		steps = append(steps, "etcd runs as the user "+user+", who does not own the restored files. As root:\n"+line)
	}

	// A container reaches its volume without passing through the host's directories.
	for parent := filepath.Dir(dir); err == nil && parent != "/" && !o.own.InContainer(); parent = filepath.Dir(parent) {
		st := statOf(parent)
		isOfUser := st.Uid == uint32(wanted.UID) || st.Gid == uint32(wanted.GID) && st.Mode&0o010 != 0
		if !isOfUser && st.Mode&0o001 == 0 {
			steps = append(steps, fmt.Sprintf("The user %s may be unable to enter %s. Allow that, or restore elsewhere.", user, parent))
		}
	}
	return steps
}

// statOf returns the owner and the mode of a file, or zeros if it cannot be read.
func statOf(name string) *syscall.Stat_t {
	info, err := os.Stat(name)
	if err != nil {
		return new(syscall.Stat_t)
	}
	return info.Sys().(*syscall.Stat_t)
}
