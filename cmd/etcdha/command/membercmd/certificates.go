package membercmd

import (
	"context"
	"fmt"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/quorum"
)

// checkNewMember refuses a plan that would start a new member on this host with an unsuitable etcd version or unusable
// certificates.
func (ch *memberChange) checkNewMember(ctx context.Context, o *membership.Observation, plan []membership.Planned) error {
	leader := o.Member(o.Leader)
	if ch.service == nil || leader == nil || ch.start.onStep != "" { // an --on-step hook may install etcd and its certificates
		return nil
	}

	for _, p := range plan {
		if p.Step.Kind != quorum.AddLearner {
			continue
		}

		setup := etcdflags.Empty("/")
		otherPaths := ""
		if ch.service.Setup.Path != "" {
			setup = ch.service.Setup
		} else {
			setup.Flags = membership.NewMemberFlags(o, p.Step.Name, p.Step.PeerURLs)
			otherPaths = "\nif the certificates are elsewhere, create a systemd unit or manifest for etcd with their paths, " +
				"as on the other hosts; etcdha member join will use that file"
		}

		version := setup.Server().Version
		if ch.start.out == host.UnitFile {
			version = etcdflags.ProgramVersion(provision.Program)
		}
		if err := o.CheckNewVersion(version); err != nil && ch.forceUnsafe == "" {
			return fmt.Errorf("%s was not added: %w", p.Step.Name, err)
		}

		if err := host.CheckNewMember(ctx, setup, leader.PeerURLs[0]); err != nil {
			return fail.ReplaceHint(fmt.Errorf("%s was not added: %w", p.Step.Name, err), "%s%s", fail.Hint(err), otherPaths)
		}
	}
	return nil
}
