package host

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// MemberRecordFile is the JSON file with a host's [MemberRecord]. The file is outside etcd's data directory, so that it
// survives a loss of the data. It is also outside the directory of the etcdha service, so that only root can write it.
// This matters because a recovery gives the cluster's keys to the hosts that the record lists.
const MemberRecordFile = "/var/lib/etcdha-members.json"

// A MemberRecord lists the members that a cluster had after etcdha last changed its membership. A recovery needs this record
// when it restores a backup that is older than that change, because the backup's member list is out of date.
type MemberRecord struct {
	Cluster  uint64          `json:"cluster"`
	Revision int64           `json:"revision"`
	At       time.Time       `json:"at"`
	Members  []dbfile.Member `json:"members"`

	// Removed lists the members that etcdha has removed so far. An entry is dropped when a new member reuses its address.
	Removed []dbfile.Member `json:"removed,omitempty"`
}

// NewMemberRecord returns the [MemberRecord] for an observed cluster. The record lists a member of beingRemoved as removed
// only if the cluster no longer has any member at the same address.
func NewMemberRecord(o *membership.Observation, beingRemoved ...membership.Listed) MemberRecord {
	r := MemberRecord{Cluster: o.ClusterID, At: o.At}
	for _, m := range o.Listed() {
		r.Members = append(r.Members, recorded(m.Listed))
		if m.Status != nil {
			r.Revision = max(r.Revision, m.Status.Revision)
		}
	}

	for _, m := range beingRemoved {
		r.addRemoved(recorded(m))
	}
	return r
}

func recorded(m membership.Listed) dbfile.Member {
	return dbfile.Member{ID: uint64(m.ID), Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, IsLearner: m.Learner}
}

// addRemoved adds members to r.Removed. It skips a member if r already lists a member at the same address.
func (r *MemberRecord) addRemoved(removed ...dbfile.Member) {
	for _, m := range removed {
		if !slices.ContainsFunc(etcdclient.Hosts(m.PeerURLs...), r.hasAddress) {
			r.Removed = append(r.Removed, m)
		}
	}
}

func (r *MemberRecord) hasAddress(address string) bool {
	return slices.ContainsFunc(slices.Concat(r.Members, r.Removed), func(m dbfile.Member) bool {
		return slices.Contains(etcdclient.Hosts(m.PeerURLs...), address)
	})
}

// ReadMemberRecord returns the record in a file, or nil if the file is missing or unreadable.
func ReadMemberRecord(file string) *MemberRecord {
	data, err := textfile.Read(file)
	if err != nil {
		return nil
	}

	r := new(MemberRecord)
	if json.Unmarshal(data, r) != nil {
		return nil
	}
	return r
}

// WriteMemberRecord atomically replaces the contents of file with r. If the file already holds a record, the entries of that
// record's Removed list are carried over.
func WriteMemberRecord(file string, r MemberRecord) error {
	if earlier := ReadMemberRecord(file); earlier != nil {
		r.addRemoved(earlier.Removed...)
	}

	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return WriteFile(file, string(data)+"\n")
}
