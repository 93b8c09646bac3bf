package remote

import (
	"cmp"
	"context"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	greetingTimeout = 2 * time.Second

	// proxyTimeout also allows for the login to a jump host.
	proxyTimeout = 3 * greetingTimeout
)

// HasSSHD reports whether an SSH server answers at d, whatever its host key is, and whether or not it accepts a login. It follows the
// user's ssh configuration.
func HasSSHD(ctx context.Context, d Destination) bool {
	if d.hasSSHD(ctx) {
		return true
	}

	d.caller = sudoCaller()
	return d.caller != nil && d.hasSSHD(ctx)
}

func (d Destination) hasSSHD(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, proxyTimeout)
	defer cancel()

	settings := make(map[string]string)
	printed, _ := d.probe(ctx, "-G").Output() // without the settings, the destination is used as it is
	for line := range strings.Lines(string(printed)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		settings[name] = value
	}

	if settings["proxyjump"] != "" || settings["proxycommand"] != "" {
		return d.showsHostKey(ctx)
	}
	return greets(ctx, net.JoinHostPort(cmp.Or(settings["hostname"], d.Host), cmp.Or(settings["port"], d.Port, "22")))
}

// probe returns an ssh command with the given options that asks nothing, and runs nothing at the destination.
func (d Destination) probe(ctx context.Context, options ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "ssh", slices.Concat(options, []string{"-N", "-o", "BatchMode=yes"}, d.arguments())...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // also ends the proxy
	cmd.WaitDelay = time.Second
	return d.caller.runAs(cmd)
}

// greets reports whether a server sends the greeting of RFC 4253, section 4.2.
func greets(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, greetingTimeout)
	defer cancel()

	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })

	greeting, _ := io.ReadAll(io.LimitReader(conn, 4))
	return string(greeting) == "SSH-"
}

// showsHostKey reports whether ssh gets a host key from the destination. ssh notes the key in a temporary file instead of the user's
// known_hosts, and sends no credentials to the destination.
func (d Destination) showsHostKey(ctx context.Context) bool {
	known, err := os.CreateTemp("", "etcdha-host-key-")
	if err != nil {
		return false
	}
	defer func() { _ = os.Remove(known.Name()) }()
	defer known.Close()

	if d.caller != nil {
		_ = known.Chown(int(d.caller.Uid), int(d.caller.Gid)) // after an error, the file stays empty
	}

	var options []string
	for _, option := range []string{
		"UserKnownHostsFile=" + known.Name(), "GlobalKnownHostsFile=" + os.DevNull, "StrictHostKeyChecking=accept-new",
		"PreferredAuthentications=none", "ControlPath=none", "ClearAllForwardings=yes", "PermitLocalCommand=no",
	} {
		options = append(options, "-o", option)
	}
	_ = d.probe(ctx, options...).Run() // the login is meant to fail

	info, err := known.Stat()
	return err == nil && info.Size() > 0
}
