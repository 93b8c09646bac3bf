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

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
	"github.com/etcdha/etcdha/internal/textfile"
)

// ProofStep is the value of init's --step with which the copy of the unit runs etcdha.
const ProofStep = "proof"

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

// Prove runs the proof in a temporary copy of the unit, and decodes the JSON that it prints into outcome.
// It returns the log of the proof, even with an error.
func (s *Installer) Prove(ctx context.Context, unit *systemdunit.Service, outcome any) (string, error) {
	program := cmp.Or(programOf(unit), s.Program)
	if err := s.checkVersion(ctx, program); err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp("/run", "etcdha-proof-")
	if err != nil {
		return "", err
	}
	name, stdout, stderr := filepath.Base(dir)+".service", filepath.Join(dir, "stdout"), filepath.Join(dir, "stderr")
	copied := filepath.Join(runtimeUnits, name)
	defer func() { _, _ = os.Remove(copied), os.RemoveAll(dir) }() // at the latest, a reboot removes both

	content := ""
	for _, f := range unit.Files {
		content += f.Text + "\n\n"
	}
	content += fmt.Sprintf(proofSettings, inUnit(program), ProofStep, s.Config, proofLimit.Seconds(), stdout, stderr)
	if err := CreateFile(copied, content, secret); err != nil {
		return "", err
	}
	stop := s.Waiting(func() string { return "run a test backup and rehearsal under systemd" })
	err = systemctl(ctx, proofLimit+unitLimit, "start", name)
	stop()
	if err != nil {
		_ = systemctl(context.WithoutCancel(ctx), unitLimit, "stop", "--no-block", name) // it may not have started
	}
	log, _ := textfile.Read(stderr) // both are missing if the unit has not started
	result, _ := textfile.Read(stdout)
	if err == nil && json.Unmarshal(result, outcome) != nil {
		err = fmt.Errorf("%s failed to start with the systemd service's settings, or was killed", program)
	}
	return string(log), fail.WithHint(err, "journalctl -u %s shows the cause, and systemctl cat etcdha shows the settings", name)
}

// checkVersion refuses a program of the service that has another version than this one.
func (s *Installer) checkVersion(ctx context.Context, program string) error {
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
