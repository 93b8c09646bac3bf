package membership

// HasPlannedWork reports whether a command of etcdha holds a lock on the members, and so may change, restart or defragment them.
// A command that has run past its announced time does not count.
func (o *Observation) HasPlannedWork() bool { return o.intent != intent{} }
