package restorecmd

import (
	"os"
	"path/filepath"
	"syscall"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore"
)

// serviceOwner returns the value of [restore.Options.ServiceOwner].
func (o *restoreOptions) serviceOwner() *restore.Owner {
	// With --set-aside, the directory may hold the files of other programs.
	mayBeShared := o.setAside && !isSameDir(dataDirOf(o.member), o.own.DataDir())
	if o.own.User() == "" || o.isForAnotherEtcd() || mayBeShared {
		return nil
	}

	owner, _ := restore.ParseOwner(o.own.User()) // for a user from LDAP, the output ends with a chown command
	return owner
}

// ownerSteps returns the steps that let etcd's user open the restored data in dir.
func (o *restoreOptions) ownerSteps(dir string) (steps []advice.Hint) {
	user := o.own.User()
	if user == "" {
		return nil
	}

	wanted, err := restore.ParseOwner(user)
	if err != nil || statOf(filepath.Join(dir, "member")).Uid != uint32(wanted.UID) {
		dirs := text.Quote(dir)
		if o.member.WALDir != "" {
			dirs += " " + text.Quote(o.member.WALDir)
		}
		chown := advice.Commandf("chown -R %s %s", text.Quote(user), dirs)
		steps = append(steps, advice.Hintf("etcd runs as the user %s, who does not own the restored files. As root:\n%s", user, chown))
	}

	// A container reaches its volume without passing through the host's directories.
	for parent := filepath.Dir(dir); err == nil && parent != "/" && !o.own.InContainer(); parent = filepath.Dir(parent) {
		st := statOf(parent)
		isOfUser := st.Uid == uint32(wanted.UID) || st.Gid == uint32(wanted.GID) && st.Mode&0o010 != 0
		if !isOfUser && st.Mode&0o001 == 0 {
			steps = append(steps, advice.Hintf("The user %s may be unable to enter %s. Allow that, or restore elsewhere.", user, parent))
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
