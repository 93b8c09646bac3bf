package restorecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// This file decides what a restore does if the user names no members.

// memberFlags lists the flags that name the members, apart from --target.
var memberFlags = []string{"name", "initial-cluster", "initial-advertise-peer-urls"}

// scratchPeerURL has a port of its own, so that a member with this URL can run beside this host's etcd.
const scratchPeerURL = "http://localhost:12380"

// useOwnMember gives the restored member the name and the peer URLs of this host's etcd, so that others can join it later.
func (o *restoreOptions) useOwnMember() {
	name := cmp.Or(o.own.Value("name"), host.DefaultName)
	urls := peerURLsOf(o.own)

	_, err := types.NewURLs(urls)
	hasVariable := strings.ContainsAny(name+strings.Join(urls, ""), "$%")
	if err != nil || hasVariable || !o.isForOwnEtcd() {
		return
	}

	o.member.DataDir = dataDirOf(o.member) // the default directory has the default name
	o.member.Name = name
	o.member.PeerURLs = urls
	o.member.InitialCluster = initialCluster([]membership.TargetMember{{Name: name, PeerURLs: urls}})
}

// checkUnnamed refuses to make a cluster of one member on a host that runs one of several voters. The same line on the other
// hosts would give separate clusters, each of which looks healthy.
func (o *restoreOptions) checkUnnamed(ctx context.Context, c *cmdline.Call, snapshot []dbfile.Member) error {
	if o.namesMembers {
		return nil
	}

	dir := dataDirOf(o.member)
	old := slices.Concat(restore.ReadOldData(ctx, dir), restore.ReadRenamedData(ctx, dir))
	lists := [][]dbfile.Member{snapshot}
	if own := restore.ReadOldData(ctx, o.own.DataDir()); o.isForOwnEtcd() && len(own) > 0 {
		old = append(old, own...)
		lists = append(lists, own[0].Members) // the cluster may have grown since the snapshot
	}

	for _, members := range lists {
		voters := dbfile.Voters(members)
		if len(voters) < 2 {
			continue
		}
		if local := o.localVoters(ctx, voters, old); len(local) > 0 {
			return o.unnamedError(c, targetsOf(voters), targetsOf(local))
		}
	}
	return nil
}

// localVoters returns the voter that this host runs, or several if it may be any of them. People move the manifest of etcd away
// before a restore, so the old data and the address count too.
func (o *restoreOptions) localVoters(ctx context.Context, voters []dbfile.Member, old []restore.OldData) []dbfile.Member {
	ownURLs := peerURLsOf(o.own)
	var possibleURLs []string
	for _, data := range old {
		for _, m := range data.Members {
			switch data.MemberID {
			case m.ID:
				ownURLs = append(ownURLs, m.PeerURLs...)
			case 0: // only the WAL says whose data this is
				possibleURLs = append(possibleURLs, m.PeerURLs...)
			}
		}
	}

	ctx, cancel := context.WithTimeout(ctx, option.LiveTimeout) // DNS may be down
	defer cancel()

	for _, isLocal := range []func(url string) bool{
		func(url string) bool { return slices.Contains(ownURLs, url) },
		func(url string) bool { return !etcdclient.OnLoopback(url) && host.LeadsHere(ctx, url) },
		func(url string) bool { return slices.Contains(possibleURLs, url) },
	} {
		local := slices.DeleteFunc(slices.Clone(voters), func(m dbfile.Member) bool { return !slices.ContainsFunc(m.PeerURLs, isLocal) })
		if len(local) > 0 {
			return local
		}
	}
	return nil
}

// unnamedError prints the lines for each choice. local lists those of all voters that this host may run.
func (o *restoreOptions) unnamedError(c *cmdline.Call, all, local []membership.TargetMember) error {
	dir := dataDirOf(o.member)
	line := option.RetypeWithout(c, memberFlags...)
	if !c.IsSet("data-dir") { // the default depends on the name
		line = advice.Commandf("%s --data-dir %s", line, text.Quote(dir))
	}
	lineWith := func(flags string) advice.Hint { return advice.Hintf("  %s", advice.Commandf("%s%s", line, flags)) }

	var names []string
	var withAll, alone []advice.Hint
	for _, m := range local {
		names = append(names, m.Name)
		withAll = append(withAll, lineWith(flagsOfMember(m, all...)))
		alone = append(alone, lineWith(flagsOfMember(m, m)))
	}

	var choices []advice.Hint
	if len(c.Args) == 0 || !option.IsDir(c.Args[0]) { // see checkDirs
		choices = append(choices, advice.Hintf("to restore all %d members, begin here; the line prints those for the other hosts:", len(all)))
		choices = append(choices, withAll...)
	}
	choices = append(choices, advice.Prose("to restore only this host, and let the others join it afterwards:"))
	choices = append(choices, alone...)

	if isMembersDir := o.setAside || isSameDir(dir, o.own.DataDir()); !isMembersDir {
		scratch := membership.TargetMember{Name: host.DefaultName, PeerURLs: []string{scratchPeerURL}}
		choices = append(choices, advice.Prose("to look at the data, in an etcd beside the cluster:"), lineWith(flagsOfMember(scratch, scratch)))
	}

	err := fail.Unsafef("this host runs %s, one of %d voters, but no members are named: each host would get a cluster of its own",
		english.WordSeries(names, "or"), len(all))
	return fail.WithHint(err, "%s", advice.Lines(choices...))
}

// targetsOf returns members as a restore names them, sorted by name.
func targetsOf(members []dbfile.Member) (all []membership.TargetMember) {
	for _, m := range members {
		all = append(all, membership.TargetMember{Name: m.Label(), PeerURLs: m.PeerURLs})
	}
	slices.SortFunc(all, func(a, b membership.TargetMember) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// flagsOfMember returns the [memberFlags] for one of all members.
func flagsOfMember(m membership.TargetMember, all ...membership.TargetMember) string {
	return memberLine(m.Name, m.PeerURLs, initialCluster(all))
}

func memberLine(name string, peerURLs []string, initialCluster string) string {
	return fmt.Sprintf(" --name %s --initial-advertise-peer-urls %s --initial-cluster %s",
		text.Quote(name), text.Quote(strings.Join(peerURLs, ",")), text.Quote(initialCluster))
}
