package host

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"

	"github.com/dustin/go-humanize"
	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

// ErrObstacle means that etcd cannot run because of a problem on the host, such as a full disk or a port in use. etcd's data
// is not the cause, so restoring a backup would not help.
var ErrObstacle = errors.New("a problem on this host prevents etcd from running")

// podSpace is the disk space, in bytes, that a new container needs for its small files and its log.
const podSpace = 1 << 20

// CheckWritable returns an error if a disk that etcd needs is full or read-only. It writes nothing. user is the result
// of [Program.User].
func CheckWritable(setup *etcdflags.Setup, dataDir, user string) error {
	walDir, _ := setup.WALDir() // an unknown directory is not checked
	if err := checkFreeSpace(dataDir, user, diskspace.WALSegment); err != nil {
		return err
	}
	if err := checkFreeSpace(walDir, user, diskspace.WALSegment); err != nil || setup.Image == "" {
		return err
	}

	if err := checkFreeSpace("/var/lib/kubelet", "root", podSpace); err != nil {
		return err
	}
	return checkFreeSpace("/var/log/pods", "root", podSpace)
}

// freeBytesFor returns how many bytes a user can write to a disk. Root can also use the reserved blocks. The user ""
// counts as root.
func freeBytesFor(user string, disk *unix.Statfs_t) uint64 {
	const kept = 4096 // number of blocks that ext4 reports as free but reserves for its own use
	blocks := disk.Bavail
	if IsRoot(user) && disk.Bfree > kept {
		blocks = max(blocks, disk.Bfree-kept)
	}
	return blocks * uint64(disk.Bsize)
}

func checkFreeSpace(dir, user string, need uint64) error {
	var disk unix.Statfs_t
	if unix.Statfs(dir, &disk) != nil {
		return nil // this is not an error here, because CheckDisk is responsible for reporting a missing disk
	}

	// A file system without a limit reports a total of 0 blocks or inodes.
	switch free := freeBytesFor(user, &disk); {
	case isReadOnly(dir):
		return fail.WithHint(fmt.Errorf("the disk that holds %s is read-only", dir),
			"see dmesg, remount the disk read-write, and repeat the command")
	case disk.Blocks > 0 && free < need:
		return fail.WithHint(fmt.Errorf("the disk that holds %s is full: %s free", dir, humanize.IBytes(free)),
			"free up space on that disk, and repeat the command")
	case disk.Files > 0 && disk.Ffree == 0:
		return fail.WithHint(fmt.Errorf("the disk that holds %s has no free inodes", dir),
			"delete unused files on that disk, and repeat the command")
	}
	return nil
}

// CheckPorts returns an error if an etcd with these flags could not listen now.
func CheckPorts(flags []string) error {
	for _, flag := range []string{"listen-peer-urls", "listen-client-urls", "listen-metrics-urls"} {
		for _, value := range etcdflags.Values(flags, flag) {
			u, err := url.Parse(value)
			if err != nil || !slices.Contains([]string{"http", "https"}, u.Scheme) {
				continue
			}

			listener, err := net.Listen("tcp", u.Host)
			switch {
			case err == nil:
				_ = listener.Close()
			case errors.Is(err, unix.EADDRINUSE):
				return fail.WithHint(fmt.Errorf("another program listens at %s", u.Host),
					"stop the process that uses the port, and repeat the command. To find the process: %s",
					advice.Command("ss -ltnp sport = :"+u.Port()))
			case errors.Is(err, unix.EADDRNOTAVAIL):
				return fail.WithHint(fmt.Errorf("the host does not have the address %s, which is set in --%s", u.Hostname(), flag),
					"assign that address to the host or correct the flag, and repeat the command")
			}
		}
	}
	return nil
}

// checkAddress returns an error if etcd could not listen at an IP address. The address need not be assigned to a network
// interface: listening also works if the kernel has a local route for the address.
func checkAddress(address string) error {
	return CheckPorts([]string{"--listen-peer-urls=http://" + net.JoinHostPort(address, "0")})
}

// CheckAddresses returns an error if an IP address in etcd's --listen-peer-urls is no longer available on this host. It tests
// each address by listening on a random port, so it never occupies etcd's own ports.
func CheckAddresses(setup *etcdflags.Setup) error {
	for _, address := range etcdclient.Hosts(etcdflags.Values(setup.Flags, "listen-peer-urls")...) {
		if err := checkAddress(address); err != nil {
			if !slices.Contains(etcdclient.Hosts(etcdflags.Values(setup.Flags, "initial-advertise-peer-urls")...), address) {
				return err
			}
			return fail.ReplaceHint(err, `if the address has changed for good, list all members with their present addresses in cluster.yaml:
  members: [{name: NAME, peerURLs: ["SCHEME://ADDRESS:2380"]}, ...]
and run: %s`, advice.Command("etcdha recover --target cluster.yaml"))
		}
	}
	return nil
}

// obstacleOf returns why this host cannot run an etcd, or nil if no cause was found.
func obstacleOf(ctx context.Context, p *Program, setup *etcdflags.Setup, dataDir string) error {
	if err := CheckWritable(setup, dataDir, p.User(ctx)); err != nil {
		return err
	}
	if err := checkCertificates(setup); err != nil {
		return err
	}

	if p.manager == nil || p.HasProcess(ctx) { // etcd itself may be using the ports
		return nil
	}
	if err := CheckPorts(setup.Flags); !p.HasProcess(ctx) {
		return err
	}
	return nil
}

// withCause looks for a problem of the host that explains a failed start. If it finds one, it returns an [ErrObstacle]
// that wraps err.
func withCause(ctx context.Context, err error, p *Program) error {
	if p.obstacle == nil || ctx.Err() != nil {
		return err
	}
	if cause := p.obstacle(ctx); cause != nil {
		return fail.As(ErrObstacle, fail.WithHint(fmt.Errorf("%s\n%w", cause.Error(), err), "%s", fail.Hint(cause)))
	}
	return err
}

// Explain adds details to err, an error which says that etcd was started but is not serving. The details are the last lines
// of etcd's log and, if one is found, the problem on the host that caused the failure.
func (s *Service) Explain(ctx context.Context, err error) error {
	p := s.program()
	return withCause(ctx, withLog(ctx, err, p), p)
}
