package restorecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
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

	old := restore.ReadOldData(ctx, dataDirOf(o.member))
	lists := [][]dbfile.Member{snapshot}
	if o.isForOwnEtcd() {
		own := restore.ReadOldData(ctx, o.own.DataDir())
		old = append(old, own...)
		if len(own) > 0 { // the cluster may have grown since the snapshot
			lists = append(lists, own[0].Members)
		}
	}

	for _, members := range lists {
		voters := dbfile.Voters(members)
		if len(voters) < 2 {
			continue
		}
		if local := o.localVoter(ctx, voters, old); local != nil {
			return o.unnamedError(c, voters, local)
		}
	}
	return nil
}

// localVoter returns the voter that this host runs, or nil. People move the manifest of etcd away before a restore, so the old data
// and the address count too.
func (o *restoreOptions) localVoter(ctx context.Context, voters []dbfile.Member, old []restore.OldData) *dbfile.Member {
	urls := peerURLsOf(o.own)
	for _, data := range old {
		if i := slices.IndexFunc(data.Members, func(m dbfile.Member) bool { return m.ID == data.MemberID }); i >= 0 {
			urls = append(urls, data.Members[i].PeerURLs...)
		}
	}
	if m := dbfile.MemberAt(voters, urls); m != nil {
		return m
	}

	ctx, cancel := context.WithTimeout(ctx, option.LiveTimeout) // DNS may be down
	defer cancel()

	isHere := func(url string) bool { return !etcdclient.OnLoopback(url) && host.LeadsHere(ctx, url) }
	if i := slices.IndexFunc(voters, func(m dbfile.Member) bool { return slices.ContainsFunc(m.PeerURLs, isHere) }); i >= 0 {
		return &voters[i]
	}
	return nil
}

func (o *restoreOptions) unnamedError(c *cmdline.Call, voters []dbfile.Member, local *dbfile.Member) error {
	var all []membership.TargetMember
	for _, m := range voters {
		all = append(all, targetOf(m))
	}
	slices.SortFunc(all, func(a, b membership.TargetMember) int { return cmp.Compare(a.Name, b.Name) })

	self := targetOf(*local)
	line := option.RetypeWithout(c, memberFlags...)
	if !c.IsSet("data-dir") { // the default depends on the name
		line += " --data-dir " + text.Quote(dataDirOf(o.member))
	}

	var choices []string
	if len(c.Args) == 0 || !option.IsDir(c.Args[0]) { // see checkDirs
		choices = append(choices, fmt.Sprintf("to restore all %d members, begin here; this line prints those for the other hosts:", len(all)),
			"  "+line+flagsOfMember(self, all))
	}
	choices = append(choices, "to restore only this host, and let the others join it afterwards:", "  "+line+flagsOfMember(self, nil))

	if !isSameDir(dataDirOf(o.member), o.own.DataDir()) {
		scratch := membership.TargetMember{Name: host.DefaultName, PeerURLs: []string{scratchPeerURL}}
		choices = append(choices, "to look at the data, in an etcd beside the cluster:", "  "+line+flagsOfMember(scratch, nil))
	}

	err := fail.Unsafef("this host runs %s, one of %d voters, but no members are named: each host would get a cluster of its own",
		self.Name, len(all))
	return fail.WithHint(err, "%s", strings.Join(choices, "\n"))
}

// targetOf returns a member as a restore names it. etcd 3.5.1 to 3.5.19 omit the name of a member that has joined.
func targetOf(m dbfile.Member) membership.TargetMember {
	return membership.TargetMember{Name: cmp.Or(m.Name, fmt.Sprintf("%x", m.ID)), PeerURLs: m.PeerURLs}
}

// flagsOfMember returns the [memberFlags] for one of all members. If all is nil, the member is alone.
func flagsOfMember(m membership.TargetMember, all []membership.TargetMember) string {
	if all == nil {
		all = []membership.TargetMember{m}
	}
	return memberLine(m.Name, m.PeerURLs, initialCluster(all))
}

func memberLine(name string, peerURLs []string, initialCluster string) string {
	return fmt.Sprintf(" --name %s --initial-advertise-peer-urls %s --initial-cluster %s",
		text.Quote(name), text.Quote(strings.Join(peerURLs, ",")), text.Quote(initialCluster))
}
