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

// StoresWithOtherVoters returns the stores whose newest backup records a different set of voters than ids, which must be
// sorted. It does not skip a newest backup that is suspicious (one that seems to lack data). Taking another backup would
// not help in that case, because the new backup would be suspicious too.
func (c *Cluster) StoresWithOtherVoters(ids []string) (stores []Store) {
	for _, s := range c.Stores {
		b := c.newestOfCurrentLineage(&s)
		if b != nil && len(b.Voters) > 0 && !slices.Equal(b.Voters, ids) {
			stores = append(stores, s)
		}
	}
	return stores
}
