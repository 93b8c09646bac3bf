package etcdclient

// OwnPrefix begins every key that etcdha itself writes to a cluster, such as its locks.
const OwnPrefix = "etcdha/"
