package restorecmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdversion"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

func printRestored(w io.Writer, src *source.Source, all *restoreOptions, r *restore.Result) {
	o := all.member
	name := src.Name
	if src.Backup == nil && src.Replayed != nil {
		name = "the standby"
	}

	console.Printf(w, "Restored %s into %s\n\n", name, dataDirOf(o))
	console.Printf(w, "  member     %s %x of cluster %x\n", o.Name, r.MemberID, r.ClusterID)
	fmt.Fprintf(w, "  content    revision %d, %s, HashKV %08x, verified during the restore\n",
		r.Report.Revision, english.Plural(int(r.Report.TotalKeys), "key", ""), r.Report.HashKV)

	if src.Backup != nil && src.Backup.Kind == snapshot.KindEmergency {
		fmt.Fprintf(w, "  %s\n",
			console.Paint(w, console.Yellow,
				"EMERGENCY  the data comes from one surviving member; other members may have had newer writes"))
	}
	if src.Backup != nil && src.Backup.Missing != "" {
		console.Printf(w,
			"  %s    revisions are missing from the backup: %s. Objects may be outdated or missing, and deleted objects may reappear\n",
			console.Paint(w, console.Red, "PARTIAL"), src.Backup.Missing)
	}
	if src.Backup != nil && !src.Backup.Trusted() {
		console.Printf(w, "  %s it %s\n", console.Paint(w, console.Yellow, "SUSPICIOUS"), src.Backup.Suspicious)
	}

	if old := oldDataOf(o); old != "" {
		console.Printf(w, "  old data   %s\n", old)
	}
	if src.Replayed != nil {
		fmt.Fprintf(w, "  changes    %s\n", src.DescribeChanges())
	}
	all.moment.Print(w)
	all.without.print(w, dataDirOf(o))
	if !o.KeepRevision {
		fmt.Fprintf(w, "  bumped     to revision %d; earlier revisions are marked as compacted\n", r.Revision)
	}
	if all.hasOtherMembers() {
		console.Printf(w, "  token      %s\n", r.Token)
	}
	printInherited(w, r.Report)
	if !all.isForOwnEtcd() || all.own.Server().Version == "" { // see warnOfOwnEtcd
		printUnknownVersion(w, all.server(), r.Report.StorageVersion)
	}

	if o.KeepRevision {
		console.Printf(w, "\nThe revision was not raised, so restart all clients: their watches would miss writes.\n"+
			"If the cluster has newer backups, its next backup will be suspicious. To clear that mark, run %s\n",
			advice.Command("etcdha snapshot accept ID"))
	}
}

// dataDirOf returns the data directory of a new member.
func dataDirOf(o restore.Options) string { return cmp.Or(o.DataDir, o.Name+".etcd") }

// oldDataOf returns the directory that a restore has set aside, or "".
func oldDataOf(o restore.Options) string {
	if old := filepath.Join(dataDirOf(o), "member."+o.SetAside); option.IsDir(old) {
		return old
	}
	return ""
}

// printInherited warns about state that the restored cluster inherits from the snapshot: logins, active alarms, and an etcd
// downgrade that was in progress.
func printInherited(w io.Writer, r *dbfile.Report) {
	warn := func(format string, args ...any) {
		fmt.Fprintf(w, "  %s\n", console.Paint(w, console.Yellow, console.Unbroken(w, advice.Hintf(format, args...))))
	}

	if r.AuthEnabled {
		warn("users      authentication is on, with the users, roles and passwords from the time of the snapshot")
	}
	for _, a := range r.Alarms {
		warn("alarm      %s is set in the snapshot and blocks writes; once the cluster is up, run: %s",
			a.Type, advice.Command("etcdctl alarm disarm"))
	}
	if r.DowngradeTo != "" {
		warn("downgrade  the snapshot was taken during a downgrade to %s; to cancel the downgrade once the cluster is up, run: %s",
			r.DowngradeTo, advice.Command("etcdctl downgrade cancel"))
	}
}

// printStart prints the restore commands for the other hosts, and then how to start the members.
func (o *restoreOptions) printStart(ctx context.Context, c *cmdline.Call, src *source.Source, r *restore.Result, s servingCluster) error {
	w := c.Stdout
	if !o.printServing(w, c, s) {
		return nil
	}
	if err := o.printOthers(w, c, src, r, s); err != nil {
		return err
	}

	if o.joinLater {
		console.Printf(w, "\nA restore creates only voters. Once they are running, add the learner from the target file:\n  %s\n",
			advice.ByHand.Line(advice.Change{Verb: "apply --target", Names: []string{o.target}}))
	}

	wasLocalBefore := o.isForOwnEtcd() && cmp.Or(o.own.Value("initial-advertise-peer-urls"), host.DefaultPeerURL) == host.DefaultPeerURL
	if slices.Equal(o.member.PeerURLs, []string{host.DefaultPeerURL}) && !wasLocalBefore {
		fmt.Fprintf(w, "\nNo other host can join this member, because its peer URL is %s.\n"+
			"For members on several hosts, give --name, --initial-cluster and --initial-advertise-peer-urls.\n", host.DefaultPeerURL)
	}

	var err error
	switch {
	case o.isForOwnEtcd():
		err = o.printOwnSteps(ctx, w, r)
	case sameMembers(r.Report.Members, o.member):
		err = printUnchanged(w, o.member)
	default:
		member := o.member
		member.Token = r.Token
		err = printFlags(w, member)
	}
	if err != nil {
		return err
	}

	// A standby or a data directory is gone or has changed by the time of the check.
	isStandby := src.Backup == nil && src.Replayed != nil
	if !isStandby && (len(c.Args) == 0 || !option.IsDir(c.Args[0])) {
		check := advice.Commandf("etcdha restore check %s%s --cluster-id %x", text.Quote(src.Name), o.moment.Repeat(c, src), r.ClusterID)
		when := ""
		if r.Report.AuthEnabled {
			when = "With a login that has the root role:"
		}
		console.PrintThen(w, when, option.WithTypedFlags(c, check))
	}
	return nil
}

// printUnchanged says which directories etcd must use, for a member that keeps its name and peer URLs.
func printUnchanged(w io.Writer, o restore.Options) error {
	dir, err := filepath.Abs(dataDirOf(o))
	if err != nil {
		return err
	}

	wal := "is not set"
	if o.WALDir != "" {
		if wal, err = filepath.Abs(o.WALDir); err != nil {
			return err
		}
		wal = "is " + wal
	}

	console.Printf(w,
		"\nMember names and peer URLs are unchanged. On this host, etcd can keep its settings if its --data-dir is %s and its --wal-dir %s\n",
		dir, wal)
	return nil
}

// printFlags prints the flags with which each member starts.
func printFlags(w io.Writer, o restore.Options) error {
	flags, err := restore.StartFlags(o)
	if err != nil {
		return err
	}

	fmt.Fprint(w, "\nStart the members with these flags, and keep their other settings, such as certificates and client URLs:\n")

	w = console.Verbatim(w)
	for _, member := range flags {
		fmt.Fprintf(w, "\n  etcd")
		for _, flag := range member {
			fmt.Fprintf(w, " \\\n    %s", text.Quote(flag))
		}
		fmt.Fprintln(w)
	}
	return nil
}

// printRendered writes the member's flags, manifest or unit to --out or stdout. All other output goes to stderr.
func (o *restoreOptions) printRendered(c *cmdline.Call, src *source.Source, r *restore.Result, s servingCluster) error {
	printRestored(c.Stderr, src, o, r)
	if o.printServing(c.Stderr, c, s) {
		if err := o.printOthers(c.Stderr, c, src, r, s); err != nil {
			return err
		}
	} else if o.out != "" && isSameDir(filepath.Dir(o.out), staticpod.Dir) {
		return fail.WithHint(fail.Unsafef("%s was not written, because kubelet would start etcd on the restored data", o.out),
			"follow the steps above")
	}

	var clientURLs []string
	for _, m := range r.Report.Members {
		clientURLs = append(clientURLs, m.ClientURLs...)
	}
	m := membership.RestoredMember(o.member.Name, o.member.PeerURLs, clientURLs,
		o.member.InitialCluster, cmp.Or(host.ImageVersion(o.image), r.Report.ClusterVersion))
	m.Image = o.image
	m.Flags = o.settings(c, r)

	dir, err := filepath.Abs(dataDirOf(o.member))
	if err != nil {
		return err
	}
	m.DataDir = dir
	if o.member.WALDir != "" {
		m.WALDir, err = filepath.Abs(o.member.WALDir)
		if err != nil {
			return err
		}
	}

	rendered, err := m.Render(o.render)
	if err != nil {
		return err
	}
	if o.out != "" {
		return host.WriteFile(o.out, rendered)
	}
	_, err = io.WriteString(console.DataWriter(c.Stdout), rendered)
	return err
}

// findImage chooses the etcd image for --render static-pod, unless --image is given. A snapshot alone is not enough,
// because it records only the cluster version, such as 3.5.0, and not the patch release.
func (o *restoreOptions) findImage(src *source.Source) error {
	if o.render != membership.RenderStaticPod {
		return nil
	}

	version := ""
	if src.Backup != nil {
		version = src.Backup.Member.Version
	} else if src.LogRevision() > 0 {
		version = o.source.Standby.Version
	}

	image := o.own.Image
	if own := host.ImageVersion(image); o.image == "" && own != "" && !etcdversion.Older(own, version) {
		o.image = image
	}
	if o.image == "" && version != "" {
		o.image = membership.Image(version)
	}

	switch {
	case o.image == "":
		return fail.WithHint(fail.Usagef("--render static-pod: cannot determine the etcd version from this host or from %s",
			src.Name), "specify the image that the old members used: --image=%s", membership.Image("VERSION"))
	case host.ImageVersion(o.image) == "":
		return fail.Usagef("--image %s: the tag must contain an etcd version, such as 3.6.16", o.image)
	}
	return nil
}

// settings returns the flags that all members must share, taken from this host's old etcd. If the db is large and these flags
// set no quota, it adds a quota of 8 GiB, the maximum that etcd recommends. With the default quota, the restored cluster would
// soon reject writes.
func (o *restoreOptions) settings(c *cmdline.Call, r *restore.Result) []string {
	host := o.own.Flags
	flags := etcdflags.SharedIn(host)
	if _, known := etcdflags.Value(flags, etcdflags.Quota); !known && r.Report.TotalSize > nearQuota {
		flags = append(flags, "--"+etcdflags.Quota+"=8589934592")
	}

	if host == nil {
		c.Log.Warn("cannot find the old etcd's flags on this host, so custom settings are not copied",
			"hint", "copy any flags that you need from the old members, such as --"+etcdflags.Quota)
	}
	return flags
}

const nearQuota = 1 << 30 // in bytes; half of etcd's default quota
