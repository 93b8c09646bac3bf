package status

import (
	"strings"

	"github.com/etcdha/etcdha/internal/finding"
)

// briefFindings maps a finding's code to a short sentence, for findings whose text is too long for a headline.
var briefFindings = map[string]string{
	finding.AlarmCorrupt:           "a CORRUPT alarm blocks writes",
	finding.AlarmNoSpace:           "a NOSPACE alarm blocks writes",
	finding.ChangeUnfinished:       "a change of members has not finished",
	finding.ClientURLLoopback:      "MEMBER advertises a loopback address",
	finding.ClientURLUnresolved:    "MEMBER's client URL does not resolve",
	finding.ClientURLUnspecified:   "MEMBER advertises an invalid client URL",
	finding.ClockSkew:              "member clocks are out of sync",
	finding.DBNearQuota:            "MEMBER's db is near its quota",
	finding.EndpointStale:          "the configuration has outdated endpoints",
	finding.ForceNewCluster:        "MEMBER still has --force-new-cluster",
	finding.Ghost:                  "removed member MEMBER is still up",
	finding.HashDiffers:            "the members have different data",
	finding.HistoriesDiffer:        "the members have different histories",
	finding.HostLeft:               "MEMBER has left the cluster",
	finding.LeaderUnreachable:      "the leader is unreachable from here",
	finding.ListsDiffer:            "MEMBER's member list differs",
	finding.MemberBehind:           "MEMBER lags behind the leader",
	finding.MemberCutOff:           "MEMBER cannot reach the leader",
	finding.MemberDown:             "etcd member MEMBER is down",
	finding.MemberError:            "MEMBER reports an error",
	finding.MemberMoved:            "MEMBER's address has changed",
	finding.NeverStarted:           "a new member has never started",
	finding.OtherCluster:           "an endpoint belongs to another cluster",
	finding.PeerCertificateInvalid: "MEMBER's peer certificate is not valid",
	finding.PeerURLClosed:          "MEMBER does not listen at its peer URL",
	finding.QuorumAtLimit:          "the next failure will stop the cluster",
	finding.QuorumLost:             "quorum is lost",
	finding.QuorumNoLeader:         "etcd has no leader yet",
	finding.QuorumNotSeen:          tooFewSeen,
	finding.RecoveryUnfinished:     "a recovery has not finished",
	finding.RestartUnfinished:      "a restart of members has not finished",
	finding.RewiringUnfinished:     "the rewiring of an apiserver has not finished",
	finding.SettingsDiffer:         "the members have different settings",
	finding.TwoClusters:            "the endpoints belong to different clusters",
	finding.VersionOld:             "a member runs an old version of etcd",
	finding.VersionSkew:            "the members' etcd versions are too far apart",
	finding.WrongMember:            "MEMBER's client URL leads to another member",
	finding.ZoneQuorum:             "the failure of one zone would stop the cluster",
}

const tooFewSeen = "too few members look healthy from here"

func (f Finding) brief() string {
	if sentence, ok := briefFindings[f.Code]; ok {
		return strings.ReplaceAll(sentence, "MEMBER", f.Member)
	}
	if strings.HasPrefix(f.Code, finding.BugPrefix) {
		return "this version of etcd has a known bug"
	}
	return f.Text
}

// briefOf returns a one-sentence summary of a finding. If this host sees no quorum only because it cannot reach the other
// members, the summary says "cut off" instead of reporting a lost quorum.
func (j *judgement) briefOf(f Finding) string {
	if f.Code == finding.QuorumLost && j.Remedies.CutOff != "" {
		return j.host() + " is cut off"
	}
	return f.brief()
}

// setBrief sets the Brief of the most recently added reason. By default, Brief equals Summary.
func (j *judgement) setBrief(sentence string) { j.reasons[len(j.reasons)-1].Brief = sentence }
