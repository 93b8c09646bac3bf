package diskspace

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

// host lists the disks that etcd and kubelet use on this host.
type host struct {
	etcd    []etcdDisk
	kubelet []Disk

	// dataDirs has the path at which this process reaches the data directory of each member.
	dataDirs map[datadir.Owner]string

	// isEtcdHidden means that etcd may be running on this host, although its data was not found.
	isEtcdHidden bool
}

type etcdDisk struct {
	Disk
	name    string // path of the directory as the etcd process sees it
	cluster uint64 // cluster ID, or 0 if unknown
}

func (h *host) describe(d Disk) Disk {
	if d.Size == 0 {
		return d
	}

	d.HasEtcd = slices.ContainsFunc(h.etcd, func(e etcdDisk) bool { return d.Shares(e.Disk) })
	if d.HasEtcd || h.isEtcdHidden && d.mayBeSystemDisk() {
		d.Reserve = EtcdReserve
	}
	d.HasKubelet = slices.ContainsFunc(h.kubelet, d.Shares)
	return d
}

// EtcdDirs returns the directories of etcd on the disk, under the names that [OfEtcd] gives them.
func (d Disk) EtcdDirs() (names []string) {
	for _, e := range thisHost().etcd {
		if d.HasEtcd && d.Shares(e.Disk) {
			names = append(names, e.name)
		}
	}
	return names
}

// OfEtcd returns the disks of this host that hold etcd data of the given cluster. If orUnknown is true, the result also
// includes disks with etcd data whose cluster ID cannot be read.
func OfEtcd(cluster uint64, orUnknown bool) (disks []Disk) {
	for _, e := range thisHost().etcd {
		isWanted := e.cluster == cluster
		if e.cluster == 0 {
			isWanted = orUnknown
		}
		if !isWanted || slices.ContainsFunc(disks, e.Shares) {
			continue
		}

		if d, err := Of(e.Dir); err == nil {
			d.Dir = e.name
			disks = append(disks, d)
		}
	}
	return disks
}

// DataDirOf returns the data directory of a member, or "" if this process cannot see it on this host.
func DataDirOf(member datadir.Owner) string {
	dir := thisHost().dataDirs[member]
	if _, err := os.Stat(dir); err != nil { // the etcd process may have exited since the search
		return ""
	}
	return dir
}

// searchCacheTTL is how long the result of the search for etcd's disks is cached. Without the cache, the process that
// writes the change log would repeat the search every second.
const searchCacheTTL = 10 * time.Second

var search struct {
	sync.Mutex
	dataDirs []string
	found    *host
}

// AddDataDir registers an etcd data directory that the automatic search may miss. The registration applies to the whole process.
func AddDataDir(dir string) {
	search.Lock()
	defer search.Unlock()
	if dir != "" && !slices.Contains(search.dataDirs, dir) {
		search.dataDirs = append(search.dataDirs, dir)
		search.found = nil
	}
}

func thisHost() *host {
	search.Lock()
	defer search.Unlock()
	if search.found == nil {
		search.found = findHost(search.dataDirs)
		time.AfterFunc(searchCacheTTL, func() {
			search.Lock()
			defer search.Unlock()
			search.found = nil
		})
	}
	return search.found
}

var (
	kubeletDirs = []string{"/var/lib/kubelet", "/var/lib/k0s/kubelet"}
	imageDirs   = []string{"/var/lib/containerd", "/var/lib/containers", "/var/lib/docker", "/var/lib/rancher"}
	podPaths    = []string{"/", "/etc/hosts"} // in a pod, these are on the image disk and on kubelet's disk
)

func findHost(dataDirs []string) *host {
	h := &host{kubelet: measureAll(kubeletDirs), dataDirs: make(map[datadir.Owner]string)}
	if len(h.kubelet) > 0 {
		h.kubelet = append(h.kubelet, measureAll(imageDirs)...)
	}
	if os.Getenv("KUBERNETES_SERVICE_HOST") != "" {
		h.kubelet = append(h.kubelet, measureAll(podPaths)...)
	}

	for _, dir := range dataDirs {
		h.addDataDir(dir)
	}
	main := etcdflags.OfHost("/")
	for _, setup := range append(etcdflags.All("/"), main) {
		wal, _ := setup.WALDir()
		h.add(setup.DataDir(), setup.DataDir(), setup.Owner())
		h.add(wal, wal, setup.Owner())
		h.dataDirs[setup.Owner()] = setup.DataDir()
	}
	// The running processes come last, so that their directories replace old copies in dataDirs.
	for _, files := range datadir.Running() {
		h.addRunning(files)
	}

	// If no etcd was found, try the default data directory. A non-root process finds no kubeadm etcd, because it can
	// neither read the manifest nor see etcd's open files.
	if len(h.etcd) == 0 {
		h.addDataDir(datadir.Default)
	}

	isNode := len(h.kubelet) > 0
	h.isEtcdHidden = len(h.etcd) == 0 && (isNode || main.Path != "")
	return h
}

func (h *host) addDataDir(dir string) {
	// Look for the "member" subdirectory. dir itself may exist only as a mount point, without any etcd data.
	if _, err := os.Stat(filepath.Join(dir, "member")); os.IsNotExist(err) {
		return
	}
	owner, _ := datadir.In(dir).Owner()
	h.add(dir, dir, owner)
	h.dataDirs[owner] = dir
}

func (h *host) addRunning(files datadir.Files) {
	if strings.Contains(files.DB, "/"+datadir.ThrowawayPrefix) {
		return
	}
	owner, err := files.Owner()
	if err != nil { // the etcd process has exited
		return
	}

	root := filepath.Join("/proc", strconv.Itoa(files.PID), "root")
	dataDir := filepath.Join(files.DB, "../../..")
	for _, dir := range []string{dataDir, files.WAL} {
		h.add(dir, strings.TrimPrefix(dir, root), owner)
	}

	// Prefer the path without /proc in messages. It may lead elsewhere if etcd runs in a container.
	if plain := strings.TrimPrefix(dataDir, root); isSameDir(plain, dataDir) {
		dataDir = plain
	}
	h.dataDirs[owner] = dataDir
}

func isSameDir(a, b string) bool {
	first, _ := os.Stat(a) // os.SameFile accepts nil
	second, _ := os.Stat(b)
	return os.SameFile(first, second)
}

// add records the disk of an etcd directory, if the directory exists. If permission is denied, add uses the nearest
// accessible parent directory instead.
func (h *host) add(dir, name string, owner datadir.Owner) {
	d, err := measure(dir)
	if parent := filepath.Dir(dir); os.IsPermission(err) && parent != dir {
		h.add(parent, name, owner)
	} else if err == nil {
		h.etcd = append(h.etcd, etcdDisk{Disk: d, name: name, cluster: owner.Cluster})
	}
}

func measureAll(dirs []string) (disks []Disk) {
	for _, dir := range dirs {
		if d, err := measure(dir); err == nil {
			disks = append(disks, d)
		}
	}
	return disks
}
