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

// sudoCaller returns the user who started this process with sudo. It returns nil if the process is not root, or root
// started it.
func sudoCaller() *caller {
	uid, uidErr := strconv.ParseUint(os.Getenv("SUDO_UID"), 10, 32)
	gid, gidErr := strconv.ParseUint(os.Getenv("SUDO_GID"), 10, 32)
	isKnown := uidErr == nil && gidErr == nil
	if !isKnown || uid == 0 || os.Geteuid() != 0 {
		return nil
	}

	c := &caller{Credential: syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}

	// Pass on only the variables that ssh needs. The user can read the environment of ssh, and other variables may hold
	// secrets of root.
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); name == "PATH" || name == "SSH_AUTH_SOCK" {
			c.variables = append(c.variables, v)
		}
	}

	// ssh finds the home directory without these variables, but a ProxyCommand may need them.
	if u, err := user.LookupId(os.Getenv("SUDO_UID")); err == nil {
		c.variables = append(c.variables, "HOME="+u.HomeDir, "USER="+u.Username)
	}
	return c
}

// runAs makes cmd run as the user who called sudo. If c is nil, cmd is returned unchanged.
func (c *caller) runAs(cmd *exec.Cmd) *exec.Cmd {
	if c != nil {
		cmd.SysProcAttr.Credential = &c.Credential
		cmd.Env = c.variables
		cmd.Dir = "/"
	}
	return cmd
}
