package restore

import "golang.org/x/sys/unix"

// overridesPermissions reports whether this process may use the files of other users. Root in a container often may not.
func overridesPermissions() bool {
	var sets [2]unix.CapUserData
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0])
	return err != nil || sets[0].Effective&(1<<unix.CAP_DAC_OVERRIDE) != 0
}
