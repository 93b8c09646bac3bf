package provision

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"regexp"
	"slices"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/host"
)

// A Setup is the files with which a host starts etcd.
type Setup struct {
	Name, Path  string   // of the unit or the manifest
	Flags       []string // in the files
	Files       []Entry  // with the directories above them
	Directories []Entry  // that the files name, and their logs
	Binary      string   // where the unit expects the program of the model; "" if it needs none

	// Restricted has the owners and modes of the binary and the certificates, unless every user can read them.
	Restricted []Entry
}

// A Newcomer is the request for [PlanSetup].
type Newcomer struct {
	Name       string
	PeerURLs   []string
	Model      Model
	KeepsOwn   bool // the host has a setup for this member
	IsOnlyHeir bool // no old member stays
}

// A SetupPlan has the files that a host gets. Its flags have the paths of the host, also for a container.
type SetupPlan struct {
	Setup
	Version   string   // of the etcd that the host has; "" if it gets that of the model
	Corrected []string // the flags that change in its own setup
	Warnings  []string
	// HasIdleEtcd means that the host has an etcd without keys at localhost, as a package starts it.
	HasIdleEtcd bool

	Created   []string // directories and logs that the host lacks
	Changed   []string // directories and logs that get another owner or mode
	Replaced  []string // files that are set aside
	NotAtBoot string   // why the host may not start etcd at boot, or ""
}

// IsForCluster reports whether etcd is set up for a cluster, unlike that of a new package.
func (e Etcd) IsForCluster() bool {
	urls := etcdflags.Values(e.Flags, "initial-advertise-peer-urls")
	return len(urls) > 0 && !etcdclient.OnLoopback(urls[0])
}

// planSetup edits the files of the model, or those of the host, in memory.
func (*Local) planSetup(ctx context.Context, n Newcomer) (p SetupPlan, err error) {
	own := etcdflags.OfHost("/")
	setup, want := own, n.Model.sharedSettings()
	if n.KeepsOwn {
		err = n.checkListeners(ctx, own)
	} else if p.HasIdleEtcd, err = isIdle(ctx, own); err == nil {
		setup = n.overlay()
		want, p.Warnings, err = n.settings(ctx, setup)
	}
	if err != nil {
		return p, err
	}
	for _, name := range slices.Sorted(maps.Keys(want)) {
		if isSameSetting(name, etcdflags.Map(setup.Flags)[name], want[name]) {
			continue
		}
		if setup, err = setup.Set(name, want[name]); err != nil {
			return p, fail.ReplaceHint(err, "write the unit or manifest of that host yourself, with --%s=%s", name, want[name])
		}
		p.Corrected = append(p.Corrected, "--"+name+"="+want[name])
	}

	p.Setup = Setup{Name: setup.Name, Path: setup.Path, Flags: onHost(setup, setup.Flags), Binary: n.Model.Setup.Binary}
	if setup.Value("data-dir") == "" {
		p.Flags = append(p.Flags, "--data-dir="+setup.DataDir())
	}
	if isOfPackage := path.Dir(p.Binary) == "/usr/bin" && exists(p.Binary); n.KeepsOwn || isOfPackage {
		p.Version, p.Binary = cmp.Or(setup.Server().Version, etcdflags.ProgramVersion(p.Binary)), ""
	}

	if err := n.planFiles(setup, &p); err != nil {
		return p, err
	}
	if !n.KeepsOwn {
		n.planDirectories(ctx, setup, &p)
		p.Restricted = n.restricted()
	}
	p.nameLaterChanges(setup)

	p.NotAtBoot = whyNotAtBoot(ctx, setup, p.Files)
	return p, checkUnit(ctx, setup.Unit)
}

// isIdle refuses an etcd that has keys, and would be stopped for the new one.
func isIdle(ctx context.Context, own *etcdflags.Setup) (bool, error) {
	if own.Path == "" || lookAtEtcd().IsForCluster() { // an earlier attempt has written it
		return false, nil
	}
	if _, _, err := host.Directories(own); err != nil {
		return false, err
	}

	files := datadir.In(own.DataDir())
	if !exists(files.DB) {
		return true, nil
	}
	wal, _ := own.WALDir()
	files.WAL = cmp.Or(wal, files.WAL)

	db := host.ReadDB(ctx, slog.Default(), files.DB)
	if db.Revision > 1 || len(db.Members) != 1 {
		return false, errOtherData(own.DataDir())
	}

	// The db does not have the keys of the v2 API.
	switch hasKeys, err := files.HasV2Keys(); {
	case err != nil:
		return false, fmt.Errorf("%w, which cannot be read: %w", errOtherData(own.DataDir()), err)
	case hasKeys:
		return false, fmt.Errorf("%w, which is used through the v2 API", errOtherData(own.DataDir()))
	}
	return true, nil
}

// overlay returns the setup of this host with the files of the model. It uses the unit of a package if that reads them.
func (n Newcomer) overlay() *etcdflags.Setup {
	m, texts := n.Model.Setup, make(map[string]string)
	for _, e := range m.Files {
		if e.Content != nil && !isOfHost(e.Path) && !etcdflags.IsPackaged(e.Path) {
			texts[n.pathOf(e)] = n.withOwnNames(string(e.Content))
		}
	}
	if etcdflags.IsPackaged(m.Path) && etcdflags.With("/", m.Name, texts).Value("listen-peer-urls") == "" {
		unit := m.Files[slices.IndexFunc(m.Files, func(e Entry) bool { return e.Path == m.Path })]
		texts[n.pathOf(unit)] = n.withOwnNames(string(unit.Content))
	}
	return etcdflags.With("/", m.Name, texts)
}

var unitPaths = regexp.MustCompile(`(?m)^(WorkingDirectory|ReadWritePaths|StandardOutput|StandardError)=.*`)

// helperLines matches the commands that a unit runs around etcd, such as a chown of its data.
var helperLines = regexp.MustCompile(`(?m)^Exec(StartPre|StartPost|StopPost)=.*`)

// withOwnNames changes what is not a flag: the paths of a unit, and the variables from which it builds several flags, such as THIS_IP.
func (n Newcomer) withOwnNames(text string) string {
	text = unitPaths.ReplaceAllStringFunc(text, func(line string) string {
		return regexp.MustCompile(`/\S+`).ReplaceAllStringFunc(line, n.ownPath)
	})
	text = helperLines.ReplaceAllStringFunc(text, func(line string) string {
		return regexp.MustCompile(`[ "']/\S+`).ReplaceAllStringFunc(line, n.ownPath) // the program keeps its path
	})

	for _, pair := range n.renaming().Pairs() {
		variable := regexp.MustCompile(`(\b\w*(?:NAME|HOST|NODE|IP|ADDR)\w*=["']?)` + regexp.QuoteMeta(pair[0]) + `(["'\s]|$)`)
		text = variable.ReplaceAllString(text, "${1}"+pair[1]+"${2}")
	}
	return text
}
