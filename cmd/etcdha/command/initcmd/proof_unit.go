package initcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/hostservice"
	"github.com/etcdha/etcdha/deploy/systemd"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// An outcome is the result of testing the configuration with a [proof]. The test ran in a separate process, inside the
// sandbox of the etcdha systemd service.
type outcome struct {
	Checks     snapshot.Checks
	Failure    *remote.Failure
	Kind       int      // index of the failure's kind in errorKinds, or -1
	Variables  []string // the networkVariables that the service has
	Unwritable []string // store directories that the service cannot write to
}

var errorKinds = []error{fail.ErrUsage, fail.ErrVerification, fail.ErrUnsafe, storage.ErrUnavailable}

// networkVariables returns the names of the proxy and CA variables that are set in this process.
func networkVariables() []string {
	return slices.DeleteFunc([]string{
		"http_proxy", "https_proxy", "no_proxy", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "SSL_CERT_FILE", "SSL_CERT_DIR", "AWS_CA_BUNDLE",
	}, func(name string) bool { return os.Getenv(name) == "" })
}

// prove tests the configuration with a [proof]. It prints the results of the checks, and returns them. If systemd will run
// the daemon, the test runs in the sandbox of that systemd service.
func (s *setup) prove(ctx context.Context) (snapshot.Checks, error) {
	if !s.wantsService() {
		return s.proveInProcess(ctx)
	}

	unit := hostservice.LoadUnit()
	if unit == nil {
		s.warn("service", "the systemd unit is masked or unreadable, so the test backup and rehearsal run in this shell")
		return s.proveInProcess(ctx)
	}

	step := stepProof
	if s.isQuiet {
		step = stepQuiet
	}

	o := new(outcome)
	log, err := s.installer.Prove(ctx, unit, step, o)
	relayLog(ctx, s.Call, log)
	if err != nil {
		return nil, err
	}

	console.PrintChecks(s.out, o.Checks)
	return o.Checks, o.err()
}

// proveInProcess tests the configuration with a [proof], without starting another process.
func (s *setup) proveInProcess(ctx context.Context) (snapshot.Checks, error) {
	var checks snapshot.Checks
	report := func(c snapshot.Check) {
		console.PrintCheck(s.out, c)
		checks = append(checks, c)
	}

	err := proof{s, report}.run(ctx)
	return checks, err
}

// readAsRecover checks that root can read the test backup in a fresh shell, as during a recovery. Such a shell has neither
// the user nor the environment variables of the etcdha service. readAsRecover returns false if the read fails.
func (s *setup) readAsRecover(ctx context.Context, f *config.File) bool {
	if os.Geteuid() != 0 || !s.wantsService() {
		return true
	}

	for _, c := range f.Clusters {
		cmd := exec.CommandContext(ctx, s.installer.Program, "recover", "read", "--config="+s.config, "--cluster="+c.Name)
		cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
			name, _, _ := strings.Cut(v, "=")
			return !slices.Contains([]string{"PATH", "HOME", "TMPDIR", "AWS_EC2_METADATA_DISABLED"}, name)
		})

		stop := s.Waiting(func() string { return "read the backup as etcdha recover would" })
		output, err := cmd.CombinedOutput()
		stop()
		if err != nil {
			s.warn("recover", "etcdha recover could not read the backup in a new shell of root: %s", strings.TrimSpace(string(output)))
			return false
		}
	}

	s.ok("recover", "root can read the backup in a new shell")
	return true
}

// printOutcome tests the configuration with a [proof], and prints the result as JSON. It runs in a separate process, which
// [hostservice.Installer.Prove] starts in the sandbox of the etcdha systemd service.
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

// err returns the error of the configuration test, or nil if the test passed. The error's hint names the permissions and
// environment variables that the etcdha service lacks.
func (o *outcome) err() error {
	if o.Failure == nil {
		return nil
	}

	err := fmt.Errorf("as the service: %w", o.Failure)
	if o.Kind >= 0 {
		err = fail.As(errorKinds[o.Kind], err)
	}

	hints := []advice.Hint{o.Failure.Advice().Or(advice.Prose("fix the error, then repeat the command"))}
	for _, dir := range o.Unwritable {
		hints = append(hints,
			advice.Hintf("the service cannot write to %s; if that holds only backups, run: %s",
				dir, advice.Command("chown -R etcdha: "+text.Quote(dir))),
			advice.Hintf("on shared storage, such as NFS with root_squash, set the owner on the file server. To see the ids, run: %s",
				advice.Command("id etcdha")),
			advice.Hintf("if the service of another host already writes there, keep the owner, and give etcdha that user's id: %s",
				advice.Command("usermod --uid ID etcdha")))
	}

	missing := slices.DeleteFunc(networkVariables(), func(name string) bool { return slices.Contains(o.Variables, name) })
	if len(missing) > 0 {
		hints = append(hints, advice.Hintf("this shell sets %s, but the service does not; to pass these variables to the service, run:\n%s",
			strings.Join(missing, ", "),
			advice.Commandf("(umask 077; env | grep -E '^(%s)=' >>%s)", strings.Join(missing, "|"), systemd.EnvironmentFile)))
	}

	return fail.WithHint(err, "%s", advice.Lines(hints...))
}
