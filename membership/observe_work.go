package membership

// HasPlannedWork reports whether an etcdha command holds a lock that allows it to change, restart or defragment members.
// Such a command stores a deadline in its lock. After that deadline, HasPlannedWork ignores the command.
func (o *Observation) HasPlannedWork() bool { return o.intent != intent{} }
