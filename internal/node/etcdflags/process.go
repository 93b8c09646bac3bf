package etcdflags

import (
	"cmp"
	"os"
	"os/user"
	"slices"
	"strconv"

	"github.com/prometheus/procfs"

	"github.com/etcdha/etcdha/internal/node/datadir"
)

// ProcessOf returns the PID of a member that runs on this host, or 0 if no such process is visible. readSetup returns the host's
// setup, and is called only if a process has the member's data open.
//
// Any user could start an etcd on a copy of the member's data. So if the setup has the member's data, the process must have opened
// that very db. Otherwise, the process must be the only one with the member's ids.
func ProcessOf(member datadir.Owner, readSetup func() *Setup) int {
	found := slices.DeleteFunc(datadir.Running(), func(files datadir.Files) bool {
		owner, err := files.ProcessOwner()
		return err != nil || owner != member
	})
	if len(found) == 0 {
		return 0
	}

	if setup := readSetup(); setup.Owner() == member {
		found = slices.DeleteFunc(found, func(files datadir.Files) bool { return !files.HasOpen(datadir.In(setup.DataDir()).DB) })
	}
	if len(found) != 1 {
		return 0
	}
	return found[0].PID
}

// OfMember returns the settings of a member that runs on this host; see [OfProcess]. It returns nil unless the member's process
// belongs to root, to etcd's user or to the caller, because the settings name the CAs that a new member will trust.
func OfMember(member datadir.Owner) []string {
	var setup *Setup
	pid := ProcessOf(member, func() *Setup {
		setup = OfHost("/")
		return setup
	})
	if pid == 0 {
		return nil
	}

	isOfSetup := setup.Owner() == member // only etcd's user can have that db open for writing
	switch {
	case isOfSetup && setup.IsManaged(): // k3s has etcd inside its own process, whose command line is not etcd's
		return setup.Flags
	case isOfSetup || isTrustedUser(userOf(pid), cmp.Or(setup.User(), "etcd")):
		return OfProcess(pid)
	}
	return nil
}

// userOf returns the effective user id of a process, or "" if the process has ended.
func userOf(pid int) string {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return ""
	}

	status, err := process.NewStatus()
	if err != nil {
		return ""
	}
	return strconv.FormatUint(status.UIDs[1], 10)
}

// isTrustedUser reports whether a user id is that of root, of etcd's user, or of the caller, also before sudo.
func isTrustedUser(uid, etcdUser string) bool {
	trusted := []string{"0", etcdUser, strconv.Itoa(os.Geteuid()), os.Getenv("SUDO_UID")}
	if account, err := user.Lookup(etcdUser); err == nil {
		trusted = append(trusted, account.Uid)
	}
	return uid != "" && slices.Contains(trusted, uid)
}
