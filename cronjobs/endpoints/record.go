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
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
)

const (
	// stateVariable is set by systemd, to directories with colons between them.
	stateVariable   = "STATE_DIRECTORY"
	defaultStateDir = "/var/lib/etcdha"
	// maxRecord is enough for the URLs of a hundred members, in bytes.
	maxRecord = 16 << 10
)

// record has the members of a cluster.
type record struct {
	ClusterID uint64   `json:"clusterID,string"`
	URLs      []string `json:"clientURLs"`
	// SeenFrom is the address from which the host reached them. A clone of its disk that can reach them has another one.
	SeenFrom string `json:"seenFrom"`
}

// HasStateDir reports whether the daemon of a configuration file has a directory for [Finder.Save].
func HasStateDir(file string) bool { return file == ServiceConfig || os.Getenv(stateVariable) != "" }

// path returns the file of the record. A configuration with other endpoints may mean another cluster, and so has another file.
func (f *Finder) path() string {
	dir, _, _ := strings.Cut(os.Getenv(stateVariable), ":")
	sum := sha256.Sum256(fmt.Appendln(nil, f.cluster.Name, f.cluster.Endpoints))
	return filepath.Join(cmp.Or(dir, defaultStateDir), fmt.Sprintf("members-%x.json", sum[:8]))
}

// Learn replaces the members that this process knows.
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

// Save keeps the learned members for later processes, if they have changed. It logs its first failure.
func (f *Finder) Save() {
	if !f.saving.TryLock() { // the disk may hang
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

// sourceAddress returns the address from which this host reaches the members, or "". It is on loopback only if they all are.
func sourceAddress(urls []string) (address string) {
	for _, url := range urls {
		own, _ := host.PeerURLLike(url) // the next member may have a route
		for _, address = range etcdclient.Hosts(own...) {
			if !etcdclient.IsLoopback(address) {
				return address
			}
		}
	}
	return address
}

// recall returns the members that this process has seen, or else the saved ones. Another user cannot direct a connection to a server
// of its choice: its record counts only if each server has to show a certificate of the cluster's CA.
func (f *Finder) recall(etcd etcdclient.Config) record {
	if seen := f.lastSeen(); seen.ClusterID != 0 {
		return seen
	}
	r, isOwn := readRecord(f.path())
	addresses, err := host.Addresses()
	if err != nil { // the sandbox of the service forbids netlink
		addresses = []string{sourceAddress(r.URLs)}
	}
	if r.ClusterID == 0 || !slices.Contains(addresses, r.SeenFrom) {
		return record{}
	}
	isVerified := etcd.CACert != "" && !etcd.InsecureSkipVerify && !slices.ContainsFunc(r.URLs, host.IsNotHTTPS)
	if !isOwn && !isVerified {
		return record{}
	}
	return r
}

// readRecord returns an empty record unless name is a regular file with a valid one.
func readRecord(name string) (r record, isOwn bool) {
	file, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return record{}, false
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() || json.NewDecoder(io.LimitReader(file, maxRecord)).Decode(&r) != nil {
		return record{}, false
	}
	return r, isOfThisUser(info)
}

// writeRecord refuses the directory of another user, so that root leaves no file there that the service cannot use.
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
	file, err := atomicfile.Create(name)
	if err != nil {
		return err
	}
	defer file.Abort()
	if err := json.NewEncoder(file).Encode(r); err != nil {
		return err
	}
	return file.Commit()
}

func isOfThisUser(info os.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) == os.Geteuid()
}
