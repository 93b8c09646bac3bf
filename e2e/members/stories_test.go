package members

import (
	"flag"
	"slices"
	"sync"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
)

// story is a test with its own site.
type story struct {
	name string
	play func(t *testing.T)
}

var playing sync.Mutex

// atOnce runs several stories in parallel, because they mostly wait: for elections, for timeouts, and until
// etcd trusts a connection.
//
// Only one call runs at a time. Otherwise, the clusters would get too little processor time.
func atOnce(t *testing.T, stories []story) {
	const most = 5
	playing.Lock()
	defer playing.Unlock()
	next := make(chan story, len(stories))
	for _, s := range stories {
		next <- s
	}
	close(next)
	var players sync.WaitGroup
	for range most {
		players.Go(func() {
			for s := range next {
				t.Run(s.name, s.play)
			}
		})
	}
	players.Wait()
}

// onEach returns a story for each version of etcd.
func onEach(name string, play func(t *testing.T, version string)) []story {
	var stories []story
	for _, version := range e2etest.EtcdVersions {
		stories = append(stories, story{name + ", etcd" + version, func(t *testing.T) { play(t, version) }})
	}
	return stories
}

var everyVersion = flag.Bool("every-version", false, "run each story of TestMembership_long with all versions of etcd instead of one")

// on returns a story for one version of etcd, or for each.
func on(version, name string, play func(t *testing.T, version string)) []story {
	all := onEach(name, play)
	if *everyVersion {
		return all
	}
	return all[slices.Index(e2etest.EtcdVersions, version):][:1]
}

// TestMembership_long runs what operators do with clusters, the longest stories first.
func TestMembership_long(t *testing.T) {
	t.Parallel()
	atOnce(t, slices.Concat(
		on("37", "grow and shrink", growAndShrink),
		on("35", "replace a stopped member by a command that is killed", func(t *testing.T, version string) {
			replaceWhileKilled(t, version, false)
		}),
		[]story{{"two operators", twoOperators}},
		on("36", "replace", replaceWhileClientsWrite),
		on("37", "replace a stopped member without space by a command that is killed", func(t *testing.T, version string) {
			replaceWhileKilled(t, version, true)
		}),
		[]story{
			{"upgrade by replacement", upgradeByReplacement},
			{"apply goes on after a crash", applyGoesOnAfterACrash},
			{"add that takes too long", addThatTakesTooLong},
			{"defragmentation", defragmentationWhileClientsWrite},
			{"a corrupt leader, etcd35", func(t *testing.T) { corruptLeader(t, "35") }},
			{"a corrupt leader, etcd36", func(t *testing.T) { corruptLeader(t, "36") }},
		},
	))
}

// TestWhatLosesQuorum_long has commands of etcdctl that lose quorum. In the same situation, etcdha refuses the
// command, gives the reason and a hint, and quorum remains.
func TestWhatLosesQuorum_long(t *testing.T) {
	t.Parallel()
	atOnce(t, slices.Concat(
		onEach("changes while a voter has stopped", changesWhileAVoterHasStopped),
		onEach("promotion of a dead learner", promotionOfADeadLearner),
		onEach("removal by a member that does not see the other", removalByAMemberThatDoesNotSeeTheOther),
		onEach("addition of a voter that is not there", additionOfAVoterThatIsNotThere),
	))
}
