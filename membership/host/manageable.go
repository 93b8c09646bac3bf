package host

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/textfile"
)

// CheckManageable returns a [fail.ErrUnsafe] if etcdha cannot stop, start and configure an etcd of this host. Its hint shows the way
// by hand. For a host without etcd, it checks that etcdha can install a unit or a manifest.
//
// Call it before the plan of any command that changes etcd. Do not call it in the daemon, whose sandbox makes all files read-only.
func CheckManageable(setup *etcdflags.Setup) error {
	if setup.Err != nil {
		return setup.Err
	}
	if reason := whyUnmanageable(setup, isReadOnly); reason != nil {
		return unmanageable(setup, reason)
	}
	return nil
}

func whyUnmanageable(setup *etcdflags.Setup, isReadOnly func(name string) bool) error {
	if err := setup.CheckEditable(); err != nil {
		return err
	}

	dir := UnitDir
	_, noManifests := os.Stat(staticpod.Dir)
	if setup.Image != "" || setup.Path == "" && noManifests == nil {
		dir = staticpod.Dir
	}

	for _, name := range append([]string{dir}, setup.EditedFiles()...) {
		if isReadOnly(name) {
			return errReadOnly(name)
		}
	}
	return nil
}

// CheckCanDisable returns an error if an etcd runs in a unit that etcdha cannot disable and enable. It is the part of
// [CheckManageable] that a [Control] needs.
func CheckCanDisable(setup *etcdflags.Setup) error {
	reason := setup.CheckInstalled()
	if reason == nil {
		reason = CheckUnitDir()
	}

	if reason != nil && setup.Unit != nil {
		return unmanageable(setup, reason)
	}
	return nil
}

// CheckUnitDir returns an error if no program can install, enable or disable a unit on this host.
func CheckUnitDir() error {
	if isReadOnly(UnitDir) {
		return errReadOnly(UnitDir)
	}
	return nil
}

func isReadOnly(name string) bool { return errors.Is(unix.Access(name, unix.W_OK), unix.EROFS) }

func errReadOnly(name string) error { return fmt.Errorf("%s is on a read-only file system", name) }

func unmanageable(setup *etcdflags.Setup, reason error) error {
	err := fail.Unsafef("etcdha cannot manage etcd on this host: %v", reason)
	if setup.Unit == nil {
		return fail.WithHint(err, "set up, stop and start etcd with the tool that configures this host; %s", byHandPage)
	}

	hint := advice.Hintf("to change a setting, edit it where it is defined, and run on one host at a time: %s\n"+
		"to add, replace or remove a member, omit --ssh, and start or stop etcd yourself", advice.Command("systemctl restart "+setup.Name))
	if !datadir.InUse(datadir.In(setup.DataDir()).DB) { // a restore would lose the newest writes of a member that is only stopped
		hint = advice.Lines(startHint(setup.Name), hint)
	}
	return fail.WithHint(err, "%s\n%s", hint, restoreHint(setup.DataDir()))
}

const byHandPage = "see docs/hosts.md#where-etcdha-cannot-manage-etcd"

func startHint(unit string) advice.Hint {
	return advice.Hintf("if etcd is stopped and still has its data, start it on each host: %s", advice.Command("systemctl start "+unit))
}

// restoreHint shows the restore by hand. dir is "" if the data directory is not known.
func restoreHint(dir string) advice.Hint {
	restore := advice.Command("etcdha restore now --target cluster.yaml --data-dir " + text.Quote(cmp.Or(dir, "DIR")))
	return advice.Hintf("to restore, stop etcd on every host, move its data away, and list the members in cluster.yaml, "+
		"as in docs/restore.md\n  %s\n%s", restore, byHandPage)
}

// RecordUnit writes the name of the main etcd's unit to [etcdflags.UnitRecord], so that the unit is still found when etcd does not
// run. If the unit needs no record, RecordUnit removes the file.
func RecordUnit() error {
	setup := etcdflags.OfHost("/")
	old, err := textfile.Read(etcdflags.UnitRecord)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	switch record := setup.Record(); {
	case setup.Err != nil, record == string(old):
		return nil
	case record == "":
		return os.Remove(etcdflags.UnitRecord)
	default:
		if err := WriteFile(etcdflags.UnitRecord, record); err != nil {
			return err
		}
		return os.Chmod(etcdflags.UnitRecord, 0o644) // the daemon reads it, too
	}
}
