package membership

// HasPlannedWork reports whether an etcdha command holds a lock on the members, and so may change, restart or
// defragment them. It ignores a command that has run past its announced deadline.
func (o *Observation) HasPlannedWork() bool { return o.intent != intent{} }
