package check

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/dustin/go-humanize/english"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// compareID checks that the cluster has the id that the restore printed. Two restores of a snapshot can differ only in their ids.
func compareID(cluster *Cluster, want uint64) snapshot.Check {
	check := snapshot.Check{Name: "cluster", Verdict: snapshot.Match, Detail: fmt.Sprintf("%x, as restored", want)}
	if got := cluster.Members.ClusterID; got != want {
		check.Verdict = snapshot.Mismatch
		check.Detail = fmt.Sprintf("cluster %x serves, but the restore has built cluster %x", got, want)
		check.Hint = unusedCause
	}
	return check
}

// compareOthers checks that no member of the snapshot serves outside the cluster. It returns nil if it asks no member.
func (s *Snapshot) compareOthers(ctx context.Context, cluster *Cluster, live Live) *snapshot.Check {
	others := s.otherMembers(cluster.Members)
	if len(others) == 0 {
		return nil
	}

	urls := make([]string, len(others))
	var wg sync.WaitGroup
	for i, m := range others {
		wg.Go(func() { urls[i] = firstForeign(ctx, live, m.ClientURLs, cluster.Members.ClusterID) })
	}
	wg.Wait()

	var serving []string
	theirs := ""
	for i, url := range urls {
		if url != "" {
			serving = append(serving, others[i].Label()+" at "+url)
			theirs = url
		}
	}
	if len(serving) == 0 {
		return &snapshot.Check{Name: "others", Verdict: snapshot.Match,
			Detail: "no other cluster answers at the addresses of " + english.Plural(len(others), "former member", "")}
	}

	rejoin := func(endpoint string) advice.Command {
		return advice.Command("etcdha host set-aside && etcdha member join --endpoints=" + text.Quote(endpoint))
	}
	return &snapshot.Check{Name: "others", Verdict: snapshot.Mismatch,
		Detail: "members of the snapshot serve outside this cluster: " + strings.Join(serving, ", "),
		Hint: advice.Hintf("to keep the data of this cluster, run on the hosts of those members:\n  %s\n"+
			"to keep the data at %s, run on the hosts outside that cluster:\n  %s", rejoin(cluster.endpoint), theirs, rejoin(theirs))}
}

// otherMembers returns the members of the snapshot that the cluster lacks. It returns none if the cluster has no address of the
// snapshot's members. It is then a copy, beside which the original may serve.
func (s *Snapshot) otherMembers(seen *membership.Observation) []dbfile.Member {
	var urls []string
	for _, m := range seen.Listed() {
		urls = slices.Concat(urls, m.PeerURLs, m.ClientURLs)
	}
	isTaken := func(url string) bool { return slices.Contains(urls, url) }

	var others []dbfile.Member
	hasTakenOver := false
	for _, m := range s.members {
		free := slices.DeleteFunc(slices.Clone(m.ClientURLs), isTaken)
		isListed := slices.ContainsFunc(m.PeerURLs, isTaken)
		hasTakenOver = hasTakenOver || isListed || len(free) < len(m.ClientURLs)

		if !isListed && len(free) > 0 {
			m.ClientURLs = free
			others = append(others, m)
		}
	}

	if !hasTakenOver {
		return nil
	}
	return others
}

// firstForeign returns the first of the URLs at which an etcd of another cluster answers, or "". The cluster with the id own
// advertises none of the URLs.
func firstForeign(ctx context.Context, live Live, urls []string, own uint64) string {
	for _, url := range urls {
		list, err := live.MembersAt(ctx, url)
		if err != nil {
			continue
		}

		// Hosts that restore with etcdutl's defaults all get the same id.
		advertises := func(m *pb.Member) bool { return slices.Contains(m.ClientURLs, url) }
		if list.GetHeader().GetClusterId() != own || slices.ContainsFunc(list.Members, advertises) {
			return url
		}
	}
	return ""
}
