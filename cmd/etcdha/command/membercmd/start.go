package membercmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/quorum"
)

// startOptions are the flags of commands that need a new etcd to be started.
type startOptions struct{ render, out, onStep string }

func (o *startOptions) flags() []cli.Flag {
	return []cli.Flag{
		option.RenderFlag(&o.render, "print the configuration of the new member as `FORM`: flags, static-pod or systemd"),
		option.OutFlag(&o.out),
		&cli.StringFlag{Name: "on-step", Destination: &o.onStep, Action: cmdline.NotEmpty("on-step"),
			Usage: "shell `COMMAND` to run after each step and whenever a new etcd must be started; it receives the step as JSON on stdin"},
	}
}

// printStart prints the configuration of a new member, at most once per member. It uses etcdctl's format unless
// --render is given. If stdout is used for JSON, the configuration goes to stderr, because the user still needs it to
// start etcd.
func (r *stepReporter) printStart(o *membership.Observation, s membership.Step) {
	if r.rollout != nil {
		return
	}
	m := o.Member(s.ID)
	installs := r.start.out != "" || r.service != nil && r.start.render == ""
	unstarted := m != nil && !m.Started()
	if installs || !unstarted || r.started[s.ID] {
		return
	}

	n := r.newMember(o, s.ID, s.Name)
	text := n.Environment()
	if r.start.render != "" {
		var err error
		if text, err = r.render(n); err != nil {
			// The --render format failed, so print only the essential settings, as environment variables.
			text = n.Environment()
			console.Printf(r.Stderr, "   %v\n", err)
		}
	} else if !o.Commands().InPods() {
		r.printOldHost(n)
	}

	w := r.Stdout
	if !r.format.ForPeople() {
		w = r.Stderr
	}
	if r.start.render == membership.RenderStaticPod && len(r.started) > 0 {
		fmt.Fprintln(w, "---") // start a new YAML document
	}
	r.started[s.ID] = true
	fmt.Fprintf(console.Verbatim(w), "\n%s", text)
}

// install writes the configuration of the new member to the --out file, unless the member is already running. Old data
// must be moved aside first, because kubelet may start etcd immediately.
func (r *stepReporter) install(o *membership.Observation, id quorum.ID, name string) error {
	m := o.Member(id)
	writes := r.start.out != "" && !r.dryRun
	if !writes || m == nil || m.Status != nil {
		return nil
	}

	n := r.startedMember(o, m)
	if !m.Started() {
		n = r.newMember(o, id, name)
	}
	text, err := r.render(n)
	if err != nil {
		return err
	}

	// Replace any configuration that was written for this member before, because its etcd may have to be started again.
	r.written[name] = text
	var texts []string
	for _, name := range slices.Sorted(maps.Keys(r.written)) {
		texts = append(texts, r.written[name])
	}
	between := ""
	if r.start.render == membership.RenderStaticPod {
		between = "---\n" // each member gets its own YAML document
	}
	if err := host.WriteFile(r.start.out, strings.Join(texts, between)); err != nil {
		return err
	}

	console.Printf(r.Stderr, "   %s contains the configuration for starting member %s\n", r.start.out, name)
	if r.service != nil {
		console.Printf(r.Stderr, "   only the command line of the other members can be read from here, and not their environment files,\n"+
			"   configuration files or User=. Add these yourself; %s copies them\n", advice.Hosts.Add(advice.NewHost))
	}
	return nil
}

// newMember returns the start configuration of a member that has never run.
func (r *stepReporter) newMember(o *membership.Observation, id quorum.ID, name string) membership.StartedMember {
	n := membership.NewMember(o, id, name)
	n.OldID = r.replaced
	n.DataDir = cmp.Or(r.dataDir, n.DataDir)
	n.WALDir = cmp.Or(r.walDir, n.WALDir)
	return n
}

// startedMember returns the start configuration of a member that has run before. The command's data and WAL directories
// take precedence, because a member that is down cannot report its own.
func (r *stepReporter) startedMember(o *membership.Observation, m *membership.Member) membership.StartedMember {
	n := membership.RunningMember(o, m)
	if r.dataDir != "" {
		n.DataDir = r.dataDir
		n.WALDir = r.walDir
	}
	return n
}

// findImage looks up the etcd image that the cluster uses. The image may come from a private registry, and its tag may
// not match any etcd release.
func (r *stepReporter) findImage(ctx context.Context, m *option.Cluster, o *membership.Observation) {
	registry, ok := m.Client.Registry(m.Endpoints).(interface {
		EtcdImage(ctx context.Context, version string) (string, error)
	})
	if !ok || r.start.render != membership.RenderStaticPod || r.image != "" {
		return
	}

	var err error
	r.image, err = registry.EtcdImage(ctx, membership.NewMember(o, 0, "").Version)
	if err != nil {
		console.Printf(r.Stderr, "   cannot determine which etcd image the other members use: %v\n", err)
	}
}

// render returns a member's configuration in the --render format. It uses this host's etcd image if the version
// matches, and otherwise the cluster's image.
func (r *stepReporter) render(n membership.StartedMember) (string, error) {
	n.Image = r.image
	if image := etcdflags.OfHost("/").Image; host.ImageVersion(image) == n.Version {
		n.Image = image
	}
	return n.Render(r.start.render)
}

// printOldHost explains how to clean up a host on which an old member ran. The advice is printed for every new member,
// because after a crash etcdha cannot tell whether the host had an old member.
func (r *stepReporter) printOldHost(n membership.StartedMember) {
	w := r.Stderr
	if len(n.Flags) > 0 {
		console.Printf(console.Verbatim(w), "   Use the same settings as the other members: %s\n", strings.Join(n.Flags, " "))
	}

	fmt.Fprint(w, `   If an old member ran on that host, remove its unit or manifest before you start the new member.
   If etcd starts with the old flags and an empty data directory, it bootstraps a new cluster.
`)
	if r.dataDir == "" {
		console.Printf(w, "   Also move the old member's data aside: %s\n", n.AsideCommand())
	}
}

// findWAL locates the WAL of the old member on this host. The WAL has to be moved aside, or the new etcd would assume
// the old member's identity and exit.
func (ch *memberChange) findWAL(o *membership.Observation) error {
	if ch.dataDir == "" || ch.walDir != "" {
		return nil
	}

	// Use the WAL directory that the other members have in common, if any.
	ch.walDir = membership.NewMember(o, 0, "").WALDir
	if ch.walDir != "" {
		return nil
	}

	member := filepath.Join(ch.dataDir, "member")
	_, memberErr := os.Stat(member)
	if _, err := os.Stat(filepath.Join(member, "wal")); err == nil || memberErr != nil {
		return nil
	}

	for _, m := range o.Members {
		if m.Status == nil {
			continue
		}
		if dir, _ := etcdflags.Value(m.Status.Flags, "wal-dir"); dir != "" {
			return fail.WithHint(fail.Usagef("the old member's WAL is not in %s", ch.dataDir),
				"member %s keeps its WAL in %s, so the old member may also have had a separate WAL directory; "+
					"specify the old member's WAL directory with --wal-dir=DIR", m.Label(), dir)
		}
	}
	return nil
}

// moveOldAside moves the old member's data out of the way of the new etcd. It is safe to call again after a crash,
// because it does not move data that the new etcd has written.
func (ch *memberChange) moveOldAside(e membership.Event) error {
	owner := cmp.Or(membership.DataOwner(ch.dataDir), membership.WALOwner(ch.walDir))
	suffix := "before-" + e.Member.ID
	switch {
	case owner.String() == e.Member.ID:
		return nil
	case owner != 0:
		suffix = owner.String()
	case ch.replaced != 0:
		suffix = ch.replaced.String()
	}

	member := filepath.Join(ch.dataDir, "member")
	if _, err := os.Lstat(member + ".before-" + e.Member.ID); owner == 0 && err == nil {
		// An earlier run has already moved the old data. Any files here are left over from a failed start of the new etcd.
		return nil
	}
	if _, err := os.Lstat(member); err == nil {
		if err := membership.MoveAside(ch.dataDir, suffix); err != nil {
			return err
		}
		console.Printf(ch.Stderr, "   %s is now %s.%s\n", member, member, suffix)
	}

	if membership.WALOwner(ch.walDir) == 0 {
		return nil
	}
	if err := membership.MoveWALAside(ch.walDir, suffix); err != nil {
		return err
	}
	console.Printf(ch.Stderr, "   %s is now %s.%s\n", ch.walDir, ch.walDir, suffix)
	return nil
}
