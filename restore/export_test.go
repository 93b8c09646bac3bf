package restore

// CheckNotAnswering is for tests: the process table of the host is shared with other processes.
var CheckNotAnswering = checkNotAnswering
