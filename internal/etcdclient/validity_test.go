package etcdclient

import (
	"errors"
	"testing"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
)

func TestExpiredCertificateHasTheAdviceOfTheInstaller(t *testing.T) {
	const renew = "run the playbook"
	before := hostCommands
	t.Cleanup(func() { hostCommands = before })
	hostCommands = (&installer.Installer{Renew: advice.Prose(renew)}).Commands

	for _, text := range []string{
		"remote error: tls: expired certificate",
		"x509: current time 2026-03-02T00:00:00Z is after 2026-03-01T00:00:00Z",
	} {
		if hint := fail.Hint(Explain("https://192.0.2.1:2379", errors.New(text))).Text; hint != renew {
			t.Errorf("%s: the hint is %q", text, hint)
		}
	}
}
