package endpoints

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
)

const (
	// stateVariable is the environment variable in which systemd lists the service's state directories, separated by colons.
	stateVariable   = "STATE_DIRECTORY"
	defaultStateDir = "/var/lib/etcdha"

	// maxRecord is the maximum size of a saved record in bytes. It is enough for the URLs of a hundred members.
	maxRecord = 16 << 10
)

// record lists the client URLs of a cluster's members.
type record struct {
	ClusterID uint64   `json:"clusterID,string"`
	URLs      []string `json:"clientURLs"`

	// SeenFrom is the source address from which this host reached the members. It is used to detect that the record was copied
	// to another host with a cloned disk: a clone that can reach the same members must have a different address.
	SeenFrom string `json:"seenFrom"`
}

// HasStateDir reports whether a daemon with the given configuration file has a directory for [Finder.Save].
func HasStateDir(file string) bool { return file == ServiceConfig || os.Getenv(stateVariable) != "" }

// path returns the path of the saved record. The file name depends on the configured endpoints, because different endpoints
// may mean a different cluster.
func (f *Finder) path() string {
	dir, _, _ := strings.Cut(os.Getenv(stateVariable), ":")
	sum := sha256.Sum256(fmt.Appendln(nil, f.cluster.Name, f.cluster.Endpoints))
	return filepath.Join(cmp.Or(dir, defaultStateDir), fmt.Sprintf("members-%x.json", sum[:8]))
}

// Learn replaces the known members with the members of an observation.
func (f *Finder) Learn(o *membership.Observation) {
	r := record{ClusterID: o.ClusterID}
	for _, m := range o.Listed() {
		r.URLs = append(r.URLs, m.ClientURLs...)
	}
	r.URLs = etcdclient.Learn(slices.Clone(f.cluster.Endpoints), r.URLs)[len(f.cluster.Endpoints):]

	f.mu.Lock()
	defer f.mu.Unlock()
	f.seen = r
}

func (f *Finder) lastSeen() record {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.seen
}

// Save writes the learned members to disk for later processes, if they have changed. It logs only its first failure.
func (f *Finder) Save() {
	if !f.saving.TryLock() { // an earlier call may be stuck on a hung disk
		return
	}
	defer f.saving.Unlock()

	r := f.lastSeen()
	r.SeenFrom = sourceAddress(r.URLs)
	if old, _ := readRecord(f.path()); reflect.DeepEqual(old, r) {
		return
	}

	if err := writeRecord(f.path(), r); err != nil && !f.hasWarned {
		f.hasWarned = true
		f.log.Info("cannot save the member list, so the daemon will forget it on restart", "error", err,
			"hint", "set "+stateVariable+" to a directory owned by the daemon's user")
	}
}

// sourceAddress returns the address from which this host reaches the members, or "". It returns a loopback address only if no
// member is reached from another address.
func sourceAddress(urls []string) (address string) {
	for _, url := range urls {
		own, _ := host.PeerURLLike(url) // if this member has no route, try the next member
		for _, address = range etcdclient.Hosts(own...) {
			if !ipaddress.IsLoopback(address) {
				return address
			}
		}
	}
	return address
}

// ownAddresses returns the addresses of this host. Listing them needs netlink, which the systemd sandbox of the etcdha service
// forbids. There, it returns the source address of the route to the members at urls.
func ownAddresses(urls []string) []string {
	if addresses, err := host.Addresses(); err == nil {
		return addresses
	}
	return []string{sourceAddress(urls)}
}

// knownMembers returns the members that this process has seen, or else the saved members.
//
// If another user owns the file with the saved members, the file is used only if every server must show a certificate
// from the cluster's CA. Otherwise, that user could redirect the connection to any server.
func (f *Finder) knownMembers(etcd etcdclient.Config) record {
	if seen := f.lastSeen(); seen.ClusterID != 0 {
		return seen
	}

	r, ownedByUser := readRecord(f.path())
	if r.ClusterID == 0 || !slices.Contains(ownAddresses(r.URLs), r.SeenFrom) {
		return record{}
	}

	isVerified := etcd.CACert != "" && !etcd.InsecureSkipVerify && !slices.ContainsFunc(r.URLs, host.IsNotHTTPS)
	if !ownedByUser && !isVerified {
		return record{}
	}
	return r
}

// readRecord reads a saved record, and reports whether the current user owns the file. The record is empty unless the file is
// a regular file with valid content.
func readRecord(name string) (r record, ownedByUser bool) {
	file, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return record{}, false
	}
	defer file.Close()

	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return record{}, false
	}

	if err := json.NewDecoder(io.LimitReader(file, maxRecord)).Decode(&r); err != nil {
		return record{}, false
	}
	return r, isOfThisUser(info)
}

// writeRecord saves a record atomically. It refuses a directory that belongs to another user, so that root does not leave a
// file there that the service cannot use.
func writeRecord(name string, r record) error {
	dir := filepath.Dir(name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}

	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	if !isOfThisUser(info) {
		return fmt.Errorf("%s belongs to another user", dir)
	}

	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return atomicfile.WriteFile(name, data, atomicfile.Options{})
}

func isOfThisUser(info os.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) == os.Geteuid()
}
