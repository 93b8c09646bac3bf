package status

import (
	"regexp"
	"strings"
)

// clauseEnd separates what has happened from its figures and consequences.
var clauseEnd = regexp.MustCompile(`[:;.] |, and `)

// firstClause returns the beginning of a message, which names the thing and what has happened to it.
func firstClause(message string) string { return clauseEnd.Split(message, 2)[0] }

// briefFindings has a sentence for each code of a finding whose first clause is long, or does not name the problem.
var briefFindings = map[string]string{
	"alarm-corrupt":          "a CORRUPT alarm blocks writes",
	"alarm-nospace":          "a NOSPACE alarm blocks writes",
	"client-url-loopback":    "MEMBER advertises a loopback address",
	"client-url-unresolved":  "the client URL of MEMBER does not resolve",
	"client-url-unspecified": "MEMBER advertises an invalid client URL",
	"db-near-quota":          "the db of MEMBER is near its quota",
	"endpoint-stale":         "the configuration has outdated endpoints",
	"hash-differs":           "the members have different data",
	"histories-differ":       "the members have different histories",
	"member-error":           "MEMBER reports an error",
	"member-moved":           "the address of MEMBER has changed",
	"never-started":          "a new member has never started",
	"other-cluster":          "an endpoint belongs to another cluster",
	"quorum-not-seen":        tooFewSeen,
	"settings-differ":        "the members have different settings",
	"two-clusters":           "the endpoints belong to different clusters",
	"version-skew":           "the versions of the members are too far apart",
}

const tooFewSeen = "too few members look healthy from here"

func (f Finding) brief() string {
	if sentence, ok := briefFindings[f.Code]; ok {
		return strings.ReplaceAll(sentence, "MEMBER", f.Member)
	}
	if strings.HasPrefix(f.Code, "bug-") {
		return "this version of etcd has a known bug"
	}
	return firstClause(f.Text)
}

// setBrief replaces the first clause as the brief form of the last reason.
func (j *judgement) setBrief(sentence string) { j.reasons[len(j.reasons)-1].Brief = sentence }
