package recovery

import (
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/etcdha/etcdha/restore/salvage"
)

// Happened says what has happened.
func (v *View) Happened() string {
	s, store := v.source(), ""
	switch {
	case s.way == salvages && v.Backup != nil && v.Backup.Log.Unread != "":
		store = " The changes in the store may be newer, and could not be read: " + v.Backup.Log.Unread + "."
	case v.Revision != 0:
		store = " The store is not needed, so --rev has no effect."
	}
	switch s.way {
	case serves:
		var missing []string
		for _, h := range v.Hosts {
			if h.Etcd.Name != "" && !h.Etcd.votes(s.at) {
				missing = append(missing, h.Name)
			}
		}
		if len(missing) > 0 {
			return "The cluster serves without " + strings.Join(missing, ", ") + "."
		}
		return fmt.Sprintf("The cluster serves, with %d members.", len(s.at.Members))
	case starts:
		return fmt.Sprintf("No quorum: %d of %d members have their data, and nothing is lost when they run again.", len(s.with), len(s.at.voters())) + store
	case salvages:
		if s.last.Damage != "" && s.last.Verdict == salvage.Complete {
			return fmt.Sprintf("The data of %s are damaged, and a salvage recovers every acknowledged write.", s.from.Name)
		}
		return fmt.Sprintf("Most members have lost their data. The newest are those of %s, up to %s.", s.from.Name, clock(s.last.Written)) + store
	case unclear:
		return "etcd has just started, and works on its data."
	case restores:
		if s.from != nil {
			return fmt.Sprintf("Most members have lost their data. The store has newer ones than %s: %s.", s.from.Name, v.Stored())
		}
		return "No host has the data of the cluster. The store has " + v.Stored() + "."
	}
	return "No host has data of a cluster, and no backup is known."
}

func clock(at time.Time) string { return at.UTC().Format("2006-01-02 15:04:05 MST") }

// Shows returns what a host shows of its etcd and of its kube-apiserver, for a table.
func (h *Host) Shows() (etcd, apiServer string) {
	switch e := h.Etcd; {
	case e.Serves != nil && e.Learner:
		etcd = "learner"
	case e.Serves != nil:
		etcd = "serves, " + progress(e.Serves)
	case e.Data != nil && e.Data.Damage != "":
		etcd = "data damaged: " + e.Data.Damage
	case e.Data != nil && e.Data.Revision > 0:
		etcd = map[bool]string{true: "no quorum", false: "stopped"}[e.Enabled] + ", " + progress(&e.Data.State)
	case e.Name != "":
		etcd = "no data"
	}
	switch a := h.APIServer; {
	case a.File == "":
	case a.Ready:
		apiServer = "ready"
	case a.Enabled:
		apiServer = "not ready"
	default:
		apiServer = "stopped"
	}
	return etcd, apiServer
}

func progress(s *State) string { return "revision " + humanize.Comma(s.Revision) }
