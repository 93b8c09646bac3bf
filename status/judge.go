package status

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
)

// This file decides in which order the checks of a cluster run, and turns the problems that they find into a [Verdict].

// Judge judges the state of a cluster, and lists its problems. Missing information never counts as safe.
func Judge(c Cluster, now time.Time) Verdict { return JudgeOn("", c, now) }

// JudgeOn is like [Judge], for a verdict that is read elsewhere, such as in an alert. The verdict calls the host that has
// observed the cluster by the given name, instead of "this host".
func JudgeOn(host string, c Cluster, now time.Time) Verdict {
	j := &judgement{Cluster: &c, now: now, hostName: host, keeper: c.findKeeper(now)}
	j.checkAll()
	return j.verdict()
}

// judgement collects the problems of one cluster.
type judgement struct {
	*Cluster
	now      time.Time
	hostName string  // empty if the reader is on the host that has observed the cluster
	keeper   *Daemon // see [Cluster.findKeeper]
	reasons  []Reason
	topics   []topic // topics[i] belongs to reasons[i]
}

// host returns the words for the host that has observed the cluster.
func (j *judgement) host() string { return cmp.Or(j.hostName, "this host") }

// checkAll runs the checks in the order in which the user should solve the problems.
func (j *judgement) checkAll() {
	if !j.QuorumLost(j.now) {
		j.checkLeaderless()
	}
	j.checkDataLoss()
	j.checkMembers()
	// When quorum is lost, the daemon takes an emergency backup of its local member. Report that backup after the
	// members' problems, because it is only a consequence of them.
	if j.QuorumLost(j.now) {
		j.checkEmergencyBackup()
	}

	j.checkProtection()
	j.checkDisks()
	j.checkDaemonConfigs()
	j.checkDaemonKeys()

	first := len(j.reasons)
	if j.keeper != nil {
		j.leaveStoresToKeeper()
	}
	j.checkContents()
	j.checkQuotas()
	j.checkCertificates()
	j.checkActiveDaemon()
	j.checkJobs()
	j.checkKeeper(j.reasons[first:])
	j.checkDaemons()
	j.checkOneDisk()
	j.checkGuards()
	j.checkReach()
}

// checkContents adds reasons for problems of the backups and the captured changes in the stores.
func (j *judgement) checkContents() {
	j.checkBackups()
	j.checkMismatches()
	j.checkRestore()
	j.checkEncryption()
	j.checkStores()
	j.checkForeignStore()
	j.checkNamesakes()
	j.checkCaptures()
}

// checkReach adds a warning for a failed quick check, unless a problem is already known. The observation that names the cause can take
// two minutes if a store hangs.
func (j *judgement) checkReach() {
	if j.Unreached != "" && len(j.reasons) == 0 {
		j.addWithError(Warning, j.testConnectionHint(), j.Unreached, "a store or etcd has just failed to answer")
	}
}

// verdict sums up the problems that the checks have found.
func (j *judgement) verdict() Verdict {
	causes := j.causes()

	// A stable sort keeps the order of the checks within each level.
	slices.SortStableFunc(j.reasons, func(a, b Reason) int { return cmp.Compare(b.Level, a.Level) })

	v := Verdict{Reasons: j.reasons, Causes: causes}
	if j.reliesOnKeeper() {
		v.Keeper = j.keeper.place()
	}

	if len(v.Reasons) == 0 {
		v.Headline = j.safeHeadline()
		if lacks := j.missingHostKeys(); lacks != "" {
			v.Headline += "; the newest backup lacks " + lacks
		}
		return v
	}

	v.Level = causes[0].Level
	v.Headline = v.MainCause().Summary
	return v
}

func (j *judgement) add(l Level, hint advice.Hint, format string, args ...any) {
	j.addWithError(l, hint, "", format, args...)
}

// addWithError records a problem. errorText is optional, and is appended to the problem's text.
func (j *judgement) addWithError(l Level, hint advice.Hint, errorText, format string, args ...any) {
	summary := fmt.Sprintf(format, args...)
	j.reasons = append(j.reasons, Reason{
		Level: l, Text: summary + withPrefix(": ", errorText), Hint: hint, Summary: summary, Brief: summary, Kind: format,
	})
	j.topics = append(j.topics, topic{})
}

// setKind sets the kind of the most recently added reason.
func (j *judgement) setKind(kind string) { j.reasons[len(j.reasons)-1].Kind = kind }

// withPrefix returns separator + text. It returns "" if text is empty.
func withPrefix(separator, text string) string {
	if text == "" {
		return ""
	}
	return separator + text
}
