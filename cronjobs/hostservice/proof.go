package hostservice

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
	"github.com/etcdha/etcdha/internal/textfile"
)

// These values of "init --step" run a test backup and rehearsal. See [Installer.Prove].
const (
	ProofStep      = "proof"
	QuietProofStep = "quiet-proof" // sends no test event to the webhooks
)

// proofTimeout limits the test backup and rehearsal. It is long enough for the largest database over a slow link.
const proofTimeout = 2 * time.Hour

// proofSettings is appended to a copy of the service's unit and drop-ins, to turn the copy into a one-shot test run.
//
// The "-" in ExecStart= keeps a failure from leaving a failed unit or triggering OnFailure=. The runtime directory is
// preserved because a running daemon may share it.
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

// Prove runs a test backup and rehearsal in a temporary copy of the service's unit, and decodes the JSON output into
// outcome. It returns the log of the test run, even if there is an error. step is [ProofStep] or [QuietProofStep].
func (s *Installer) Prove(ctx context.Context, unit *systemdunit.Service, step string, outcome any) (string, error) {
	program := cmp.Or(programOf(unit), s.Program)
	if err := s.checkVersion(ctx, program); err != nil {
		return "", err
	}

	dir, err := os.MkdirTemp("/run", "etcdha-proof-")
	if err != nil {
		return "", err
	}
	name := filepath.Base(dir) + ".service"
	stdout := filepath.Join(dir, "stdout")
	stderr := filepath.Join(dir, "stderr")
	copied := filepath.Join(runtimeUnits, name)
	// If the cleanup fails, the next reboot removes the files from /run.
	defer func() {
		_ = os.Remove(copied)
		_ = os.RemoveAll(dir)
	}()

	content := ""
	for _, f := range unit.Files {
		content += f.Text + "\n\n"
	}
	content += fmt.Sprintf(proofSettings, unitQuote(program), step, s.Config, proofTimeout.Seconds(), stdout, stderr)
	if err := CreateFile(copied, content, secretMode); err != nil {
		return "", err
	}

	stop := s.Waiting(func() string { return "run a test backup and rehearsal under systemd" })
	err = systemctl(ctx, proofTimeout+unitTimeout, "start", name)
	stop()
	if err != nil {
		_ = systemctl(context.WithoutCancel(ctx), unitTimeout, "stop", "--no-block", name) // may fail if the unit never started
	}

	// The output files are missing if the unit never started.
	log, _ := textfile.Read(stderr)
	result, _ := textfile.Read(stdout)
	if err == nil && json.Unmarshal(result, outcome) != nil {
		err = fmt.Errorf("%s failed to start with the systemd service's settings, or was killed", program)
	}
	return string(log), fail.WithHint(err, "%s shows the cause, and %s shows the settings",
		advice.Commandf("journalctl -u %s", name), showUnit)
}

// checkVersion returns an error unless the given etcdha binary has the same version as the running binary.
func (s *Installer) checkVersion(ctx context.Context, program string) error {
	ctx, cancel := context.WithTimeout(ctx, unitTimeout)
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
