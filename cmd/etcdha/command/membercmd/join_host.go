package membercmd

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/salvage"
)

// newJoiner returns a joiner for this host. Settings that are not given as flags come from etcd's manifest or systemd unit.
func newJoiner(c *cmdline.Call, o *joinOptions) (*joiner, error) {
	j := &joiner{Call: c, joinOptions: o, urls: cmdline.SplitLists(o.peerURLs), deadline: cmdline.Now().Add(o.wait)}
	if len(c.Args) == 1 {
		j.name = c.Args[0]
	}

	setup, err := host.SetupFor(o.step.cluster.Etcd.Endpoints())
	if err == nil && o.start.render == "" {
		j.unmanageable = host.CheckManageable(setup)
	}
	switch {
	case err != nil && (o.start.render == "" || o.dataDir == ""):
		return nil, err
	case o.start.render != "":
		setup = etcdflags.Empty("/")
	}

	if own := setup.Value("name"); own != "" && j.name != "" && own != j.name {
		return nil, fail.WithHint(fail.Usagef("%s runs etcd with the name %s, not %s", setup.Path, own, j.name),
			"omit the NAME argument, or change etcd's name in that file")
	}
	j.name = cmp.Or(j.name, setup.Value("name"))
	if len(j.urls) == 0 {
		j.urls = etcdflags.Values(setup.Flags, "initial-advertise-peer-urls")
	}

	o.step.cluster.Joins = true
	if len(o.step.cluster.Etcd.Endpoints()) == 0 && !c.IsSet("discovery-srv") {
		o.step.cluster.Others = host.OtherClientURLs(setup.Flags)
	}

	j.service = host.Service{Control: *option.HostControl(c, o.wait), Setup: setup}
	if err := j.findDirectories(setup); err != nil {
		return nil, err
	}

	// If the host has no manifest or unit for etcd, choose the file to create.
	if setup.Path == "" && o.start.render == "" {
		o.start.render = membership.RenderSystemd
		o.start.out = host.UnitFile
		if _, err := os.Stat(staticpod.Dir); err == nil {
			o.start.render = membership.RenderStaticPod
			o.start.out = etcdflags.Manifest
		}
		if host.HasContent(o.start.out) {
			return nil, fail.WithHint(fail.Usagef("%s cannot be read, or contains no etcd command", o.start.out),
				"fix the file, or move it away")
		}
	}

	j.service.IsUnit = setup.Path != "" && setup.Image == "" || o.start.out == host.UnitFile
	j.service.IsForeign = setup.Path == "" && o.start.out != host.UnitFile && o.start.out != etcdflags.Manifest
	j.service.Guards = setup.Path == "" && !j.service.IsForeign

	return j, errors.Join(host.CheckDir("data-dir", j.service.DataDir), host.CheckDir("wal-dir", j.service.WALDir))
}

// findDirectories sets the data and WAL directories from the flags, or else from etcd's manifest or unit.
func (j *joiner) findDirectories(setup *etcdflags.Setup) error {
	own := setup.DataDir()
	wal, walKnown := setup.WALDir()
	switch db := datadir.In(own).DB; {
	case j.unmanageable != nil && j.dataDir == "" && own == "":
		return j.unmanageable
	case setup.Path != "" && j.dataDir == "" && own == "":
		return fail.WithHint(host.UnknownData(setup), "give --data-dir")
	case j.walDir == "" && !walKnown:
		return fail.WithHint(fail.Usagef("%s does not specify where etcd's WAL is on this host", setup.Path), "give --wal-dir")
	case j.dataDir != "" && datadir.InUse(db) && !option.SameFile(db, datadir.In(j.dataDir).DB):
		return fail.WithHint(fail.Usagef("--data-dir is %s, but the etcd defined in %s is running with a different data directory, %s",
			j.dataDir, setup.Path, own), "omit --data-dir")
	}

	for _, other := range etcdflags.All("/") {
		isAnother := setup.Path != "" && other.Name != setup.Name
		if isAnother && !option.SameFile(j.dataDir, own) && option.SameFile(j.dataDir, other.DataDir()) {
			return fail.WithHint(fail.Usagef(
				"this host has more than one etcd. Data directory %s belongs to the one defined in %s, but the endpoints select the one defined in %s",
				j.dataDir, other.Path, setup.Path),
				"omit --data-dir")
		}
	}

	j.service.DataDir = cmp.Or(j.dataDir, own, datadir.Default)
	j.service.WALDir = cmp.Or(j.walDir, wal)
	if err := host.CheckDisk(j.service.DataDir); err != nil {
		return err
	}
	return host.CheckDisk(j.service.WALDir)
}

// identify fills in the name and peer URLs of this host's member if they are missing. It copies them from a member that
// is listed at one of the host's addresses. If there is no such member, it derives them from the host's name and
// address.
func (j *joiner) identify(ctx context.Context, o *membership.Observation) error {
	own, err := host.Addresses()
	if err != nil {
		return err
	}

	var local []*membership.Member
	for _, m := range o.Listed() {
		if (j.name == "" || m.Name == j.name) && slices.ContainsFunc(m.PeerURLs, func(u string) bool { return host.IsAt(ctx, u, own) }) {
			local = append(local, m)
		}
	}

	switch {
	case len(j.urls) > 0:
	case len(local) > 1:
		return fail.Usagef("several members use this host's addresses: specify the member's name or --peer-urls")
	case len(local) == 1:
		j.urls = local[0].PeerURLs
		j.name = cmp.Or(local[0].Name, j.name)
	default:
		j.urls, err = host.PeerURLLike(o.Listed()[0].PeerURLs[0])
		if err != nil {
			return err
		}
	}

	if j.name == "" {
		j.name, err = os.Hostname()
	}
	return err
}

// findDamage runs the salvage checks on the data directory before etcd starts, and returns any damage found. It does
// not check data that is in use.
func (j *joiner) findDamage(ctx context.Context) error {
	if j.started {
		return nil
	}

	plan, err := salvage.Open(ctx, salvage.Options{Dirs: []string{j.service.DataDir}, WALDir: j.service.WALDir})
	if err != nil {
		j.Log.Debug("cannot check the data directory for damage", "error", err)
		return nil
	}
	defer plan.Close()

	return plan.Members[0].Err()
}
