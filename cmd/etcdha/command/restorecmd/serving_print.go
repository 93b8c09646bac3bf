package restorecmd

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
)

// printServing says what the serving cluster means for the restore. It reports whether the user should go on with the restore.
func (o *restoreOptions) printServing(w io.Writer, c *cmdline.Call, s servingCluster) (goesOn bool) {
	if s.situation == notServing {
		return true
	}

	warning := fmt.Sprintf("Cluster %x serves, and %s is one of its members.", s.seen.ClusterID, s.member.Label())
	if s.situation == memberAwaited {
		fmt.Fprintf(w, "\n%s It is waiting for the first start of that member.\n", warning)
		return true
	}
	fmt.Fprintf(w, "\n%s\n", console.Paint(w, console.Yellow, warning))

	switch s.situation {
	case memberDown:
		fmt.Fprint(w, "Do not start etcd on the restored data: it would crash, or serve other data than the rest.\n"+
			"To roll the whole cluster back, stop all members, and repeat this command with --set-aside.\n\n"+
			"To bring only this member back, with the cluster's newest data:\n")
		o.printRejoin(w, c, s)
		return false
	case separateCluster:
		fmt.Fprint(w, "The restored data is a separate cluster of one member, so do not give it to this host's etcd.\n"+
			"To restore all members, see docs/recover.md, or docs/restore.md without ssh.\n")
		return false
	default:
	}

	fmt.Fprint(w, "If the restored data replaces it, every write since the snapshot is lost. Save it before you stop its members:\n")
	console.Printf(w, "  %s\n", option.WithTypedFlags(c, advice.Command("etcdha snapshot save FILE"+endpointsFlag(s.seen, nil))))
	if s.seen.State().Count().Tolerates() > 0 {
		console.Printf(w, "To repair only %s, do not use the restored data. Stop its etcd, and run:\n", s.member.Label())
		o.printRejoin(w, c, s)
	}
	return true
}

// printRejoin prints the commands that give one member the data of the others.
func (o *restoreOptions) printRejoin(w io.Writer, c *cmdline.Call, s servingCluster) {
	if commands := option.CommandsFor(s.seen); commands.IsManaged() {
		console.PrintIndented(w, "  ", commands.MemberHint())
		return
	}

	// The lines below set data aside before they change the members, so a refusal would come too late.
	rebuild := membership.Replace(s.member.ID.String(), s.member.Label(), s.member.PeerURLs)
	if obstacle := s.seen.Obstacle(rebuild); !obstacle.IsZero() && s.situation == memberDown {
		console.PrintIndented(w, "  ", advice.Hintf("%s\nthen:", option.AddTypedFlags(c, obstacle)))
	}

	others := endpointsFlag(s.seen, s.member)
	if hasCommon(peerURLsOf(o.own), s.member.PeerURLs) {
		console.Printf(w, "  %s\n", option.WithTypedFlags(c, advice.Command("etcdha host set-aside && etcdha member join"+others)))
		return
	}

	// No unit or manifest describes the member, so the user starts its etcd.
	var command advice.Command
	if s.situation == memberDown {
		for _, dir := range slices.DeleteFunc([]string{filepath.Join(dataDirOf(o.member), "member"), o.member.WALDir}, isEmpty) {
			command += advice.Commandf("mv %s %s", text.Quote(dir), text.Quote(filepath.Clean(dir)+"."+option.AsideSuffix())) + " && "
		}
	}
	command += option.WithTypedFlags(c, advice.ByHand.Rebuild(s.member.Label(), s.member.PeerURLs)+advice.Command(others))

	console.Printf(w, "  %s\n", command)
	fmt.Fprint(w, "While that command waits, start etcd on an empty data directory, with the settings that it prints.\n")
}

func isEmpty(s string) bool { return s == "" }

func endpointsFlag(seen *membership.Observation, except *membership.Member) string {
	return " --endpoints=" + text.Quote(strings.Join(servingEndpoints(seen, except), ","))
}
