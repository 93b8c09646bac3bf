package initcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// proofLimit is enough to back up and rehearse the largest db over a slow link.
const proofLimit = 2 * time.Hour

// proofSettings follow the unit of the service and its drop-ins. With the dash, the copy leaves no failed unit, and triggers no
// OnFailure=. It shares the runtime directory with a daemon that may be running.
const proofSettings = `
[Unit]
Description=Proof of etcdha init
[Service]
Type=oneshot
Restart=no
RemainAfterExit=no
ExecStart=
ExecStart=-%s init --step %s --config %s --log-level warn --log-format json
ExecStartPost=
ExecStop=
ExecStopPost=
RuntimeDirectoryPreserve=yes
TimeoutStartSec=%.0f
StandardOutput=file:%s
StandardError=file:%s
`

// An outcome is what a proof in the sandbox of the service hands back.
type outcome struct {
	Checks     snapshot.Checks
	Failure    *remote.Failure
	Kind       int      // of the failure, as an index of errorKinds, or -1
	Variables  []string // the networkVariables that the service has
	Unwritable []string // directories of stores
}

var errorKinds = []error{fail.ErrUsage, fail.ErrVerification, fail.ErrUnsafe, storage.ErrUnavailable}

// networkVariables returns the names of the variables that decide how this process reaches a server.
func networkVariables() []string {
	return slices.DeleteFunc([]string{
		"http_proxy", "https_proxy", "no_proxy", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "SSL_CERT_FILE", "SSL_CERT_DIR", "AWS_CA_BUNDLE",
	}, func(name string) bool { return os.Getenv(name) == "" })
}

// prove runs the proof as the service, if there will be one. It prints the checks, and returns them.
func (s *setup) prove(ctx context.Context) (snapshot.Checks, error) {
	if !s.wantsService() {
		return s.proveHere(ctx)
	}
	unit := loadUnit()
	if unit == nil {
		s.doubt("service", "the systemd unit is masked or unreadable, so the test backup and rehearsal run in this shell")
		return s.proveHere(ctx)
	}
	o, err := s.runAsService(ctx, unit)
	if err != nil {
		return nil, err
	}
	console.PrintChecks(s.out, o.Checks)
	return o.Checks, o.err()
}

// proveHere runs the proof in this process.
func (s *setup) proveHere(ctx context.Context) (snapshot.Checks, error) {
	var checks snapshot.Checks
	report := func(c snapshot.Check) {
		console.PrintCheck(s.out, c)
		checks = append(checks, c)
	}

	err := proof{s, report}.run(ctx)
	return checks, err
}

// readAsRecover reads the backup as root in a new shell, which has neither the user nor the variables of the service.
// It returns false if that has failed.
func (s *setup) readAsRecover(ctx context.Context, f *config.File) bool {
	if os.Geteuid() != 0 || !s.wantsService() {
		return true
	}
	for _, c := range f.Clusters {
		cmd := exec.CommandContext(ctx, s.program, "recover", "read", "--config="+s.config, "--cluster="+c.Name)
		cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
			name, _, _ := strings.Cut(v, "=")
			return !slices.Contains([]string{"PATH", "HOME", "TMPDIR", "AWS_EC2_METADATA_DISABLED"}, name)
		})
		stop := s.Waiting(func() string { return "read the backup as etcdha recover would" })
		said, err := cmd.CombinedOutput()
		stop()
		if err != nil {
			s.doubt("recover", "etcdha recover could not read the backup in a new shell of root: %s", strings.TrimSpace(string(said)))
			return false
		}
	}
	s.ok("recover", "root can read the backup in a new shell")
	return true
}

// runAsService runs the proof in a temporary copy of the unit.
func (s *setup) runAsService(ctx context.Context, unit *systemdunit.Service) (*outcome, error) {
	program := cmp.Or(programOf(unit), s.program)
	if err := s.checkVersion(ctx, program); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("/run", "etcdha-proof-")
	if err != nil {
		return nil, err
	}
	name, stdout, stderr := filepath.Base(dir)+".service", filepath.Join(dir, "stdout"), filepath.Join(dir, "stderr")
	copied := file{name: filepath.Join(runtimeUnits, name)}
	defer func() { _, _ = os.Remove(copied.name), os.RemoveAll(dir) }() // at the latest, a reboot removes both
	for _, f := range unit.Files {
		copied.content += f.Text + "\n\n"
	}
	copied.content += fmt.Sprintf(proofSettings, inUnit(program), stepProof, s.config, proofLimit.Seconds(), stdout, stderr)
	if err := copied.create(secret); err != nil {
		return nil, err
	}
	stop := s.Waiting(func() string { return "run a test backup and rehearsal under systemd" })
	err = systemctl(ctx, proofLimit+unitLimit, "start", name)
	stop()
	if err != nil {
		_ = systemctl(context.WithoutCancel(ctx), unitLimit, "stop", "--no-block", name) // it may not have started
	}
	log, _ := textfile.Read(stderr) // both are missing if the unit has not started
	result, _ := textfile.Read(stdout)
	relayLog(ctx, s.Call, string(log))
	o := new(outcome)
	if err == nil && json.Unmarshal(result, o) != nil {
		err = fmt.Errorf("%s failed to start with the systemd service's settings, or was killed", program)
	}
	return o, fail.WithHint(err, "journalctl -u %s shows the cause, and systemctl cat etcdha shows the settings", name)
}

// checkVersion refuses a program of the service that has another version than this one.
func (s *setup) checkVersion(ctx context.Context, program string) error {
	ctx, cancel := context.WithTimeout(ctx, unitLimit)
	defer cancel()
	printed, err := exec.CommandContext(ctx, program, "version").Output()
	if err != nil {
		return fmt.Errorf("%s version: %w", program, err)
	}
	if version := strings.TrimSpace(string(printed)); version != "etcdha "+s.Version {
		return fail.WithHint(fail.Usagef("the service would run %s, whose version is %q, but this binary is version %s", program,
			version, s.Version),
			"install the same version on all nodes, and run init with the installed binary")
	}
	return nil
}

// printOutcome is the other end of runAsService.
func (s *setup) printOutcome(ctx context.Context) error {
	o := outcome{Variables: networkVariables()}
	err := proof{s, func(c snapshot.Check) { o.Checks = append(o.Checks, c) }}.run(ctx)
	o.Failure = remote.NewFailure(err)
	o.Kind = slices.IndexFunc(errorKinds, func(kind error) bool { return errors.Is(err, kind) })
	if f, err := option.ReadConfig(s.config); err == nil {
		o.Unwritable = slices.DeleteFunc(option.StoreDirs(f), func(dir string) bool { return unix.Access(dir, unix.W_OK) == nil })
	}
	return json.NewEncoder(console.DataWriter(s.Stdout)).Encode(o)
}

// err returns the failure, with a hint about what this shell has and the service lacks.
func (o *outcome) err() error {
	if o.Failure == nil {
		return nil
	}
	err := fmt.Errorf("as the service: %w", o.Failure)
	if o.Kind >= 0 {
		err = fail.As(errorKinds[o.Kind], err)
	}
	hints := []string{cmp.Or(o.Failure.Hint, "fix the error, then repeat the command")}
	for _, dir := range o.Unwritable {
		hints = append(hints,
			fmt.Sprintf("the service cannot write to %s; if that holds only backups, run: chown -R etcdha: %s", dir, text.Quote(dir)),
			"on shared storage, such as NFS with root_squash, set the owner on the file server. To see the ids, run: id etcdha")
	}
	missing := slices.DeleteFunc(networkVariables(), func(name string) bool { return slices.Contains(o.Variables, name) })
	if len(missing) > 0 {
		hints = append(hints, fmt.Sprintf("this shell sets %s, but the service does not; to pass these variables to the service, "+
			"run:", strings.Join(missing, ", ")),
			fmt.Sprintf("(umask 077; env | grep -E '^(%s)=' >>%s)", strings.Join(missing, "|"), environmentFile))
	}
	return fail.WithHint(err, "%s", strings.Join(hints, "\n"))
}
