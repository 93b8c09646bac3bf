package remote

import (
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"strings"
	"syscall"
)

// A caller is the user who has started this process with sudo. On cloud images, only that user has ssh keys.
type caller struct {
	syscall.Credential
	variables []string
}

// sudoCaller returns nil unless another user has started this process as root.
func sudoCaller() *caller {
	uid, uidErr := strconv.ParseUint(os.Getenv("SUDO_UID"), 10, 32)
	gid, gidErr := strconv.ParseUint(os.Getenv("SUDO_GID"), 10, 32)
	if isKnown := uidErr == nil && gidErr == nil; !isKnown || uid == 0 || os.Geteuid() != 0 {
		return nil
	}
	c := &caller{Credential: syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
	for _, v := range os.Environ() { // that user can read the variables of the process, and others may be secrets of root
		if name, _, _ := strings.Cut(v, "="); name == "PATH" || name == "SSH_AUTH_SOCK" {
			c.variables = append(c.variables, v)
		}
	}
	if u, err := user.LookupId(os.Getenv("SUDO_UID")); err == nil { // ssh finds it anyway, but a ProxyCommand may not
		c.variables = append(c.variables, "HOME="+u.HomeDir, "USER="+u.Username)
	}
	return c
}

// own lets a command run as the caller. c may be nil.
func (c *caller) own(cmd *exec.Cmd) *exec.Cmd {
	if c != nil {
		cmd.SysProcAttr.Credential = &c.Credential
		cmd.Env = c.variables
		cmd.Dir = "/"
	}
	return cmd
}
