package etcdflags

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
)

// This file reads the running etcd where the host's files do not tell how it runs.

// A server is a running etcd.
type server struct {
	pid     int
	uid     string
	unit    string // see [UnitOf]
	flags   []string
	workDir string
}

// serverName matches the process name of etcd, also with a version as its suffix. It does not match etcdha, etcdctl and etcdutl.
var serverName = regexp.MustCompile(`^etcd($|[-_.\d])`)

// runningServers returns each etcd that has its data open and shares the caller's network. It includes the processes of all users;
// see [server.isTrusted].
func runningServers() (all []server) {
	processes, _ := procfs.AllProcs() // a system without /proc shows no process
	for _, process := range processes {
		name, err := process.Comm()
		if err != nil || !serverName.MatchString(name) || !sharesNetwork(process.PID) {
			continue
		}
		if _, hasData := datadir.OpenIn(process); !hasData {
			continue
		}

		flags := OfProcess(process.PID)
		workDir, err := process.Cwd()
		if flags != nil && err == nil {
			all = append(all, server{pid: process.PID, uid: userOf(process.PID), unit: UnitOf(process), flags: flags, workDir: workDir})
		}
	}
	return all
}

func sharesNetwork(pid int) bool {
	ours, _ := os.Readlink("/proc/self/ns/net")
	theirs, err := os.Readlink("/proc/" + strconv.Itoa(pid) + "/ns/net")
	return err == nil && ours == theirs
}

// UnitOf returns the name of the service whose main process is the given process, or has started it through shells.
// It omits the suffix ".service", and returns "" if no service runs the process.
//
// The cgroup alone is not enough. An etcd that was started by hand is in the cgroup of sshd or cron, and etcdha must never stop those.
func UnitOf(process procfs.Proc) string {
	groups, _ := process.Cgroups() // the process may have ended
	for _, group := range groups {
		name, isService := strings.CutSuffix(path.Base(group.Path), ".service")
		if isService && slices.Contains(launchersOf(process), mainProcessOf(name)) {
			return name
		}
	}
	return ""
}

// launchersOf returns the id of a process, followed by the ids of its ancestors that only start it.
func launchersOf(process procfs.Proc) []int {
	stat, err := process.Stat()
	if err != nil {
		return nil
	}

	parent, err := procfs.NewProc(stat.PPID)
	if err != nil {
		return []int{process.PID}
	}
	program, _ := parent.Executable() // the parent may belong to another user
	program = strings.TrimSuffix(program, " (deleted)")
	if !isShell(program) && !slices.Contains([]string{"su", "sudo", "runuser", "flock"}, path.Base(program)) {
		return []int{process.PID}
	}
	return append([]int{process.PID}, launchersOf(parent)...)
}

// mainProcessOf returns the id of a service's main process, or 0.
func mainProcessOf(unit string) int {
	const limit = 10 * time.Second // systemd answers at once, unless it hangs
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()

	out, _ := exec.CommandContext(ctx, "systemctl", "show", "--property=MainPID", "--", unit+".service").Output()
	pid, _ := strconv.Atoi(strings.TrimPrefix(strings.TrimSpace(string(out)), "MainPID="))
	return pid
}

// isTrusted reports whether root may believe the process. Any user is accepted in a unit that root has written for etcd.
func (p server) isTrusted(host fs.FS) bool {
	units := systemdunit.Host{FS: host}
	isInOwnUnit := false
	if p.unit != "" {
		file, _ := units.Read(units.Find(p.unit + ".service")) // without the file, the name decides
		isInOwnUnit = mentionsEtcd(p.unit, file.Text)
	}
	return isInOwnUnit || isTrustedUser(p.uid, mainName)
}

func mentionsEtcd(unit, text string) bool {
	return strings.Contains(unit, "etcd") || strings.Contains(text, "etcd")
}

// trustedServers returns the running etcds that root may believe.
func (s *Setup) trustedServers() []server {
	if s.servers == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(s.servers()), func(p server) bool { return !p.isTrusted(s.host) })
}

// AsRunning returns the setup with the settings of the running etcd, or s if no trusted process shows them. The result describes
// the process, and cannot be edited.
//
// The process is that of the setup's unit. Otherwise, the main etcd is the only process that listens at etcd's usual port.
func (s *Setup) AsRunning() *Setup {
	servers := s.trustedServers()
	if p, ok := s.ownServer(servers); ok {
		return s.withServer(p)
	}

	servers = slices.DeleteFunc(servers, func(p server) bool { return !hasUsualPort(p.flags) })
	if len(servers) != 1 || s.Name == Events {
		return s
	}
	return (&Setup{Name: s.Name, Installer: s.Installer, host: s.host}).withServer(servers[0])
}

// revealed returns the setup with the settings of its unit's process if a script hides them, and otherwise s.
func (s *Setup) revealed() *Setup {
	if !s.hasLauncher() {
		return s
	}

	p, isRunning := s.ownServer(s.trustedServers())
	hasOtherData := s.DataDir() != "" && !s.hasDirectoriesOf(p)
	if isRunning && (s.hidesSettings() || hasOtherData) {
		return s.withServer(p)
	}
	return s
}

// hasDirectoriesOf reports whether a process has the data directory and the WAL directory that the setup names.
func (s *Setup) hasDirectoriesOf(p server) bool {
	isSame := func(setting string) bool {
		dir, _ := Value(p.flags, setting)
		return path.Clean(dir) == path.Clean(s.Value(setting))
	}
	return isSame("data-dir") && isSame("wal-dir")
}

// ListenURLs returns the value of --listen-client-urls, or etcd's default. If a script may set them, they are those of the unit's
// process. Without such a process, isKnown is false.
func (s *Setup) ListenURLs() (urls string, isKnown bool) {
	if s.Value("listen-client-urls") != "" || !s.hasLauncher() {
		return listenURLs(s.Flags), true
	}

	p, isRunning := s.ownServer(s.trustedServers())
	return listenURLs(p.flags), isRunning
}

func (s *Setup) ownServer(servers []server) (_ server, ok bool) {
	i := slices.IndexFunc(servers, func(p server) bool { return p.unit == s.Name })
	if i < 0 {
		return server{}, false
	}
	return servers[i], true
}

func (s *Setup) withServer(p server) *Setup {
	running := *s
	running.pid = p.pid
	running.workDir = p.workDir
	running.Unknown = nil
	running.hidesData = false

	name, _ := Value(p.flags, "name")
	running.Flags = append([]string{"--data-dir=" + name + ".etcd"}, p.flags...) // etcd's default
	return &running
}

// defaultClientURL is etcd's default for --listen-client-urls.
const defaultClientURL = "http://localhost:2379"

func listenURLs(flags []string) string {
	urls, _ := Value(flags, "listen-client-urls")
	return cmp.Or(urls, defaultClientURL)
}

var usualPort = regexp.MustCompile(`:2379($|[ ,/])`)

func hasUsualPort(flags []string) bool { return usualPort.MatchString(listenURLs(flags)) }
