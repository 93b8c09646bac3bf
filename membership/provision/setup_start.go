package provision

import (
	"context"
	"fmt"
	"os/exec"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
	"github.com/etcdha/etcdha/membership/host"
)

// checkUnit returns an error if the systemd unit depends on a program or unit that this host lacks. unit is nil for a static pod.
func checkUnit(ctx context.Context, unit *systemdunit.Service) error {
	if unit == nil {
		return nil
	}

	for _, program := range unit.Helpers() {
		if _, err := exec.LookPath(program); err != nil {
			return fail.WithHint(fmt.Errorf("%s is missing, which the unit of etcd runs", program), "install it on that host")
		}
	}

	for _, setting := range []string{"Requires", "BindsTo", "Requisite"} {
		for _, other := range unit.Related("Unit", setting) {
			if why := whyUnmet(ctx, setting, other); why != "" {
				return fail.WithHint(fmt.Errorf("the unit of etcd has %s=%s, which is %s on this host", setting, other, why),
					"set up and start %s on that host, or give the host its own unit for etcd without that line", other)
			}
		}
	}
	return nil
}

// whyUnmet returns why a required unit would keep etcd from starting, or "" if the dependency is met.
func whyUnmet(ctx context.Context, setting, unit string) string {
	mustBeActive := setting == "Requisite" || path.Ext(unit) == ".device" // systemd does not start such dependencies

	switch {
	// Accept two kinds of units unchecked. A name that begins with "-" is the root mount or the root slice, which always
	// exist. A name with a % specifier cannot be looked up, because only systemd can expand it.
	case strings.HasPrefix(unit, "-"), strings.Contains(unit, "%"):
		return ""
	case host.IsUnavailable(ctx, unit):
		return "missing, masked or invalid"
	case mustBeActive && host.IsStopped(ctx, unit):
		return "not active"
	}
	return ""
}

// whyNotAtBoot returns why this host may not start etcd at boot, or an empty hint. A unit without an Install section is
// accepted, because etcdha links it to the boot target when it starts the member.
func whyNotAtBoot(ctx context.Context, setup *etcdflags.Setup, written []Entry) advice.Hint {
	if setup.Unit == nil {
		if host.IsEnabled(ctx, "kubelet") {
			return advice.Hint{}
		}
		return advice.Hintf("kubelet is not enabled; run there: %s", advice.Command("systemctl enable kubelet"))
	}

	for _, e := range written {
		if isBelow(e.Path, "/run") || isBelow(e.Path, "/var/run") {
			return advice.Hintf("a reboot deletes %s", e.Path)
		}
	}

	starters := setup.Unit.Related("Install", "WantedBy", "RequiredBy", "UpheldBy")
	isStatic := len(starters) == 0 && len(setup.Unit.Related("Install", "Alias", "Also")) == 0
	if isStatic || slices.Contains(starters, host.BootTarget) || slices.Contains(starters, "default.target") {
		return advice.Hint{}
	}
	return advice.Hintf("its unit lacks WantedBy=%s; afterwards, run there: %s",
		host.BootTarget, advice.Commandf("systemctl add-wants %s %s", host.BootTarget, setup.Name))
}
