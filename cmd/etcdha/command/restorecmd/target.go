package restorecmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/storage/kinds"
)

// useTarget reads the new cluster and this host's member from the file in --target. Names and addresses may differ from
// the old cluster. A restore creates only voters, so a learner must join later.
func (o *restoreOptions) useTarget(ctx context.Context, c *cmdline.Call) error {
	if c.IsTyped("initial-cluster", "initial-advertise-peer-urls") {
		return fail.Usagef(
			"--target already sets the names and peer URLs of all members: omit --initial-cluster and --initial-advertise-peer-urls")
	}

	target, err := option.ReadTarget(o.target, c.Stdin)
	if err != nil {
		return err
	}

	voters := slices.DeleteFunc(slices.Clone(target.Members), func(m membership.TargetMember) bool { return m.Learner })
	local, err := o.localMember(ctx, c, voters)
	if err != nil {
		return err
	}

	o.member.Name = local.Name
	o.peerURLs = strings.Join(local.PeerURLs, ",")
	o.member.InitialCluster = initialCluster(voters)
	o.joinLater = len(voters) < len(target.Members)
	return nil
}

// localMember returns the voter selected by --name or, without that flag, the voter with a peer URL on this host.
func (o *restoreOptions) localMember(
	ctx context.Context, c *cmdline.Call, voters []membership.TargetMember,
) (membership.TargetMember, error) {
	byName := c.IsTyped("name")
	var own []string
	if !byName {
		var err error
		if own, err = host.Addresses(); err != nil {
			return membership.TargetMember{}, fail.WithHint(err, "give --name")
		}
	}

	var names []string
	var found []membership.TargetMember
	for _, m := range voters {
		names = append(names, m.Name)
		matches := m.Name == o.member.Name
		if !byName {
			matches = slices.ContainsFunc(m.PeerURLs, func(u string) bool { return host.IsAt(ctx, u, own) })
		}
		if matches {
			found = append(found, m)
		}
	}

	switch {
	case len(found) == 1:
		return found[0], nil
	case byName:
		return membership.TargetMember{}, fail.Usagef("--name %s does not match a voter: the voters of --target are %s",
			o.member.Name, strings.Join(names, ", "))
	case len(found) == 0:
		return membership.TargetMember{}, fail.WithHint(fail.Usagef("no voter in --target matches this host's addresses: %s",
			strings.Join(own, ", ")),
			"specify which member runs on this host: --name %s", strings.Join(names, "|"))
	}
	return membership.TargetMember{}, fail.WithHint(fail.Usagef("several members in --target match this host's addresses"),
		"specify which member to restore: --name %s", strings.Join(names, "|"))
}

func initialCluster(members []membership.TargetMember) string {
	var all []string
	for _, m := range members {
		for _, u := range m.PeerURLs {
			all = append(all, m.Name+"="+u)
		}
	}
	return strings.Join(all, ",")
}

// sameMembers reports whether the new cluster has the names and peer URLs that the old one had.
func sameMembers(old []dbfile.Member, o restore.Options) bool {
	members, err := types.NewURLsMap(o.InitialCluster)
	if err != nil || len(members) != len(old) {
		return false
	}

	for _, m := range old {
		isKept := false
		for name, urls := range members { // etcd 3.5.1 to 3.5.19 omit the name of a promoted learner
			isKept = isKept || cmp.Or(m.Name, name) == name && slices.Equal(urls.StringSlice(), slices.Sorted(slices.Values(m.PeerURLs)))
		}
		if m.IsLearner || !isKept {
			return false
		}
	}
	return true
}

// printOthers prints the restore command for each other host of the new cluster. The commands do not need the --target file.
func (o *restoreOptions) printOthers(w io.Writer, c *cmdline.Call, src *source.Source, r *restore.Result, s servingCluster) error {
	members, err := types.NewURLsMap(o.member.InitialCluster)
	if err != nil || len(members) < 2 || s.situation == memberAwaited {
		return err
	}

	fmt.Fprintln(w, "\nOn each other host, before its etcd starts:")
	store := ""
	files := []string{src.Name}
	// The source is a standby db, which "restore follow" has kept up to date from a store.
	if src.LogRevision() > 0 {
		files = []string{filepath.Join(dataDirOf(o.member), datadir.Standby)}
	}
	if src.IsObject() {
		files = o.source.Store.Identities.Value()
		store = unlessTyped(c, "identity", files...)
	}
	if src.Choice != nil {
		store, files = storeElsewhere(c, &o.source.Store, src.Choice)
	}
	if len(files) > 0 {
		console.Printf(w, "  (that host needs these paths, so copy or mount them first: %s)\n", strings.Join(files, ", "))
	}

	repeated := text.Quote(src.Name) + store + o.moment.Repeat(c, src) + o.repeatElsewhere(c, r)
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if name == o.member.Name {
			continue
		}

		peerURLs := members[name].StringSlice()
		paths := pathsElsewhere(c, etcdflags.BetweenMembers(o.member.Name, o.member.PeerURLs, name, peerURLs))
		line := advice.Commandf("etcdha restore %s%s%s", repeated, paths, memberLine(name, peerURLs, o.member.InitialCluster))
		console.Printf(w, "\n  %s\n", line)
	}

	fmt.Fprint(w, "\nIn each line, --data-dir must be the directory that etcd uses on that host.")
	console.Printf(w, "\nIf a host has lost its disk and you skip the restore on that host, keep its etcd stopped.\n"+
		"Once the other members are up, replace that host's member; %s\n", advice.AskStatus)
	return nil
}

// memberPaths lists the flags whose paths may contain the name or the address of the member.
var memberPaths = []string{"data-dir", "wal-dir", "out"}

// pathsElsewhere returns those of [memberPaths] that the user has typed, with the paths of another member.
func pathsElsewhere(c *cmdline.Call, toOther etcdflags.Renaming) (flags string) {
	for _, flag := range memberPaths {
		for _, path := range c.Typed[flag] {
			flags += " --" + flag + " " + text.Quote(toOther.Path(path))
		}
	}
	return flags
}

// storeElsewhere returns the flags with which another host opens the same backup, and the files that it needs for that.
func storeElsewhere(c *cmdline.Call, from *option.Store, choice *source.Choice) (flags string, files []string) {
	hasRemote := false
	for _, has := range append([]*source.Choice{choice}, choice.Copies...) {
		flags += " --store " + text.Quote(from.URLElsewhere(has.URL))
		hasRemote = hasRemote || !kinds.IsDirectory(has.URL)
	}

	if from.HasCluster(c) {
		flags += unlessTyped(c, "cluster", choice.Catalog.Cluster)
	}
	flags += unlessTyped(c, "identity", from.Identities.Value()...) + unlessTyped(c, "verify-key", from.VerifyKeys.Value()...)
	files = slices.Concat(from.Identities.Value(), from.VerifyKeyFiles())

	if file := namedCredentials(from); file != "" {
		flags += unlessTyped(c, "config", file)
	}
	if hasCredentials(from) {
		files = append(files, from.Settings.File+" and the secrets that it refers to")
	} else if c.IsTyped("config") && from.Settings.File != "" {
		files = append(files, from.Settings.File)
	}
	if !hasRemote {
		files = append(files, choice.URL)
	}
	return flags, files
}

// hasCredentials reports whether the configuration has the credentials of a store.
func hasCredentials(from *option.Store) bool {
	return slices.ContainsFunc(from.URLs.Value(), func(url string) bool {
		return cmp.Or(slices.Collect(maps.Values(from.Secrets(url)))...) != ""
	})
}

// namedCredentials returns the path of the configuration if another command needs --config to get the stores'
// credentials. Otherwise, it returns "".
func namedCredentials(from *option.Store) string {
	if from.Settings.IsDefault || !hasCredentials(from) {
		return ""
	}
	return from.Settings.File
}

// unlessTyped returns " --flag value" for each value, for a command that the user will run on another host. The values must be
// spelled out, because that host may lack the environment variable or configuration that they came from. It returns "" if the
// user typed the flag, because the suggested command already repeats typed flags.
func unlessTyped(c *cmdline.Call, flag string, values ...string) (s string) {
	if c.IsTyped(flag) {
		return ""
	}
	for _, value := range values {
		s += " --" + flag + " " + text.Quote(value)
	}
	return s
}

// repeatElsewhere returns the flags to repeat on the other hosts. It omits the connection, which is specific to this
// host, and --apiserver-stopped, because each host must check for a running apiserver itself.
func (o *restoreOptions) repeatElsewhere(c *cmdline.Call, r *restore.Result) string {
	local := slices.Concat(memberFlags, memberPaths, []string{"target", "store", "spool-dir", "apiserver-stopped", "at", "rev"})
	for _, row := range option.ConnectionTable {
		local = append(local, row.Name)
	}

	again := c.Repeat(slices.DeleteFunc(slices.Clone(c.Flags), func(flag string) bool { return slices.Contains(local, flag) })...)
	// Pass the revision increase explicitly, so that all hosts use the same value. A host that computed the value itself would
	// get a different result if a newer backup had appeared.
	if !c.IsTyped("bump-revision") {
		again += fmt.Sprintf(" --bump-revision %d", r.Revision-r.Report.Revision)
	}
	return again
}
