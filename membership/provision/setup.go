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

	"go.etcd.io/etcd/client/pkg/v3/fileutil"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/host"
)

// A Setup describes the files with which a host starts etcd.
type Setup struct {
	Name, Path  string   // the name and path of the unit or manifest
	Flags       []string // the etcd flags that the files set
	Files       []Entry  // includes the parent directories
	Directories []Entry  // the directories and log files that etcd needs
	Binary      string   // where to put the etcd binary copied from an existing member; "" if no copy is needed

	// Restricted holds the owner and mode of each binary or certificate that is not world-readable.
	Restricted []Entry
}

// A Newcomer is the request for [PlanSetup].
type Newcomer struct {
	Name       string
	PeerURLs   []string
	Model      Model
	KeepsOwn   bool // the host keeps its existing unit or manifest
	IsOnlyHeir bool // all existing members will be removed

	// IsBehindNAT means that the host has the address of PeerURLs on no interface, so etcd cannot listen there.
	IsBehindNAT bool
}

// A SetupPlan lists the files that a new member's host will receive. Its flags use host paths, even if etcd runs in a container.
type SetupPlan struct {
	Setup
	Version   string   // the etcd version on the host; "" if the binary is copied from an existing member
	Corrected []string // the flags that must change in the host's existing setup
	Warnings  []string

	// HasIdleEtcd means that the host has an empty etcd on localhost, like the etcd that a newly installed package starts.
	HasIdleEtcd bool

	Created  []string // directories and logs that the host lacks
	Changed  []string // directories and logs that get another owner or mode
	Replaced []string // files that are set aside

	NotAtBoot string           // why the host may not start etcd at boot, or ""
	Commands  []advice.Command `json:"commands,omitempty"` // the commands in NotAtBoot
}

// Advice returns NotAtBoot with its commands.
func (p SetupPlan) Advice() advice.Hint { return advice.Hint{Text: p.NotAtBoot, Commands: p.Commands} }

// IsForCluster reports whether etcd advertises a non-loopback peer URL. A newly installed etcd package does not.
func (e Etcd) IsForCluster() bool {
	urls := etcdflags.Values(e.Flags, "initial-advertise-peer-urls")
	return len(urls) > 0 && !etcdclient.OnLoopback(urls[0])
}

// planSetup computes the files for a new member without writing them. It starts from the host's existing setup, or from the files
// of the existing member that [Model] describes.
func (*Local) planSetup(ctx context.Context, n Newcomer) (p SetupPlan, err error) {
	own := etcdflags.OfHost("/")
	setup := own
	want := n.Model.sharedSettings()
	if n.KeepsOwn {
		err = n.checkListeners(ctx, own)
	} else {
		p.HasIdleEtcd, err = isIdle(ctx, own)
		if err == nil {
			setup = n.overlay()
			want, p.Warnings, err = n.settings(ctx, setup)
		}
	}
	if err != nil {
		return p, err
	}

	for _, name := range slices.Sorted(maps.Keys(want)) {
		if isSameSetting(name, etcdflags.Map(setup.Flags)[name], want[name]) {
			continue
		}

		setup, err = setup.Set(name, want[name])
		if err != nil {
			return p, fail.ReplaceHint(err, "write the unit or manifest of that host yourself, with --%s=%s", name, want[name])
		}
		p.Corrected = append(p.Corrected, "--"+name+"="+want[name])
	}

	p.Setup = Setup{Name: setup.Name, Path: setup.Path, Flags: onHost(setup.Flags, setup.OnHost), Binary: n.Model.Setup.Binary}
	if setup.Value("data-dir") == "" {
		p.Flags = append(p.Flags, "--data-dir="+setup.DataDir())
	}
	if isOfPackage := path.Dir(p.Binary) == "/usr/bin" && fileutil.Exist(p.Binary); n.KeepsOwn || isOfPackage {
		p.Version = cmp.Or(setup.Server().Version, etcdflags.ProgramVersion(p.Binary))
		p.Binary = ""
	}

	if err := n.planFiles(setup, &p); err != nil {
		return p, err
	}
	if !n.KeepsOwn {
		n.planDirectories(ctx, setup, &p)
		p.Restricted = n.restricted()
	}
	p.listStartChanges(setup)

	notAtBoot := whyNotAtBoot(ctx, setup, p.Files)
	p.NotAtBoot, p.Commands = notAtBoot.Text, notAtBoot.Commands
	return p, checkUnit(ctx, setup.Unit)
}

// isIdle reports whether this host has an empty standalone etcd, which can be stopped for the new member. It returns an
// error if the standalone etcd has keys.
func isIdle(ctx context.Context, own *etcdflags.Setup) (bool, error) {
	// The host has no standalone etcd if it has no etcd at all, or if its etcd is configured for a cluster. An earlier
	// attempt to add the member may have written that configuration.
	if own.Path == "" || localEtcd().IsForCluster() {
		return false, nil
	}
	if _, _, err := host.Directories(own); err != nil {
		return false, err
	}

	files := datadir.In(own.DataDir())
	if !fileutil.Exist(files.DB) {
		return true, nil
	}
	wal, _ := own.WALDir()
	files.WAL = cmp.Or(wal, files.WAL)

	db := host.ReadDB(ctx, slog.Default(), files.DB)
	if db.Revision > 1 || len(db.Members) != 1 {
		return false, errOtherData(own.DataDir())
	}

	// Check separately for keys of the v2 API, which are not stored in the db.
	switch hasKeys, err := files.HasV2Keys(); {
	case err != nil:
		return false, fmt.Errorf("%w, which cannot be read: %w", errOtherData(own.DataDir()), err)
	case hasKeys:
		return false, fmt.Errorf("%w, which is used through the v2 API", errOtherData(own.DataDir()))
	}
	return true, nil
}

// overlay returns the etcd setup that this host would have after the existing member's files were copied here. A package
// may have installed its own etcd unit on this host. The result keeps that unit, provided that the unit reads the copied
// files.
func (n Newcomer) overlay() *etcdflags.Setup {
	m := n.Model.Setup
	texts := make(map[string]string)
	for _, e := range m.Files {
		if e.Content != nil && !isSharedHostFile(e.Path) && !etcdflags.IsPackaged(e.Path) {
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

// helperLines matches the commands that a unit runs before or after etcd, such as a chown of the data directory.
var helperLines = regexp.MustCompile(`(?m)^Exec(StartPre|StartPost|StopPost)=.*`)

// withOwnNames adapts the text of a file that is copied from an existing member. It replaces that member's names with the
// new member's names in two places: in the paths that a systemd unit mentions, and in variables such as THIS_IP. etcd's
// flags are adapted separately, by [Newcomer.settings].
func (n Newcomer) withOwnNames(text string) string {
	text = unitPaths.ReplaceAllStringFunc(text, func(line string) string {
		return regexp.MustCompile(`/\S+`).ReplaceAllStringFunc(line, n.ownPath)
	})
	text = helperLines.ReplaceAllStringFunc(text, func(line string) string {
		return regexp.MustCompile(`[ "']/\S+`).ReplaceAllStringFunc(line, n.ownPath) // rename only the arguments, not the program
	})

	for _, pair := range n.renaming().Pairs() {
		variable := regexp.MustCompile(`(\b\w*(?:NAME|HOST|NODE|IP|ADDR)\w*=["']?)` + regexp.QuoteMeta(pair[0]) + `(["'\s]|$)`)
		text = variable.ReplaceAllString(text, "${1}"+pair[1]+"${2}")
	}
	return text
}
