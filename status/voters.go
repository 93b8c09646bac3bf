package status

import "slices"

// SettledVoters returns the sorted IDs of the voters.
//
// It returns nil if the cluster cannot be observed, has no quorum, or has lost its data. It also returns nil during a
// membership change, that is, while a command works on the members or a new voter has not started.
func (c *Cluster) SettledVoters() []string {
	serves := c.Err == "" && c.Quorum && c.Lost == nil
	if !serves || c.HasPlannedWork {
		return nil
	}

	var ids []string
	for _, m := range c.Members {
		switch {
		case m.Learner:
		case m.Name == "": // a member publishes its name when it first starts
			return nil
		default:
			ids = append(ids, m.ID)
		}
	}

	slices.Sort(ids)
	return ids
}

// StoresWithOtherVoters returns the stores that need a new backup because the voters have changed. In these stores, the
// newest backup records a set of voters that differs from ids. ids must be sorted.
//
// The newest backup counts even if it is marked as suspicious (it seems to lack data). Asking for a replacement would not
// help, because the replacement would be suspicious too.
func (c *Cluster) StoresWithOtherVoters(ids []string) (stores []Store) {
	for _, s := range c.Stores {
		b := c.newestOfCurrentLineage(&s)
		if b != nil && len(b.Voters) > 0 && !slices.Equal(b.Voters, ids) {
			stores = append(stores, s)
		}
	}
	return stores
}
