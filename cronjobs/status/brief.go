package status

import "strings"

// briefFindings has a sentence for each code of a finding whose text is too long for a headline.
var briefFindings = map[string]string{
	"alarm-corrupt":            "a CORRUPT alarm blocks writes",
	"alarm-nospace":            "a NOSPACE alarm blocks writes",
	"change-unfinished":        "a change of members has not finished",
	"client-url-loopback":      "MEMBER advertises a loopback address",
	"client-url-unresolved":    "MEMBER's client URL does not resolve",
	"client-url-unspecified":   "MEMBER advertises an invalid client URL",
	"clock-skew":               "member clocks are out of sync",
	"db-near-quota":            "MEMBER's db is near its quota",
	"endpoint-stale":           "the configuration has outdated endpoints",
	"force-new-cluster":        "MEMBER still has --force-new-cluster",
	"ghost":                    "removed member MEMBER is still up",
	"hash-differs":             "the members have different data",
	"histories-differ":         "the members have different histories",
	"host-left":                "MEMBER has left the cluster",
	"leader-unreachable":       "the leader is unreachable from here",
	"lists-differ":             "MEMBER's member list differs",
	"member-behind":            "MEMBER lags behind the leader",
	"member-cut-off":           "MEMBER cannot reach the leader",
	"member-down":              "etcd member MEMBER is down",
	"member-error":             "MEMBER reports an error",
	"member-moved":             "MEMBER's address has changed",
	"never-started":            "a new member has never started",
	"other-cluster":            "an endpoint belongs to another cluster",
	"peer-certificate-invalid": "MEMBER's peer certificate is not valid",
	"peer-url-closed":          "MEMBER does not listen at its peer URL",
	"quorum-at-limit":          "the next failure will stop the cluster",
	"quorum-lost":              "quorum is lost",
	"quorum-no-leader":         "etcd has no leader yet",
	"quorum-not-seen":          tooFewSeen,
	"recovery-unfinished":      "a recovery has not finished",
	"restart-unfinished":       "a restart of members has not finished",
	"rewiring-unfinished":      "the rewiring of an apiserver has not finished",
	"settings-differ":          "the members have different settings",
	"two-clusters":             "the endpoints belong to different clusters",
	"version-old":              "a member runs an old version of etcd",
	"version-skew":             "the members' etcd versions are too far apart",
	"wrong-member":             "MEMBER's client URL leads to another member",
	"zone-quorum":              "the failure of one zone would stop the cluster",
}

const tooFewSeen = "too few members look healthy from here"

func (f Finding) brief() string {
	if sentence, ok := briefFindings[f.Code]; ok {
		return strings.ReplaceAll(sentence, "MEMBER", f.Member)
	}
	if strings.HasPrefix(f.Code, "bug-") {
		return "this version of etcd has a known bug"
	}
	return f.Text
}

// briefOf prefers the member that is down to its consequence for the quorum.
func (j *judgement) briefOf(f Finding) string {
	if f.Code == "quorum-lost" && j.Remedies.CutOff != "" {
		return "this host is cut off"
	}
	for _, cause := range j.Findings {
		if f.Code == "quorum-at-limit" && cause.Code == "member-down" {
			return cause.brief()
		}
	}
	return f.brief()
}

// setBrief replaces the summary as the brief form of the last reason.
func (j *judgement) setBrief(sentence string) { j.reasons[len(j.reasons)-1].Brief = sentence }
