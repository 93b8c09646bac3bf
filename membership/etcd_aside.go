package membership

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/quorum"
)

// asideTimeout is short because the result is only used in findings, and in settings of new members.
const asideTimeout = time.Second

// aside has what a member tells only over HTTP.
type aside struct {
	clockAhead  *time.Duration // nil: unknown
	version     string         // of etcd
	quota       int64          // bytes; 0: unknown
	flags       []string       // see [Status]
	commandLine []string
	syncs       syncs
	peers       map[quorum.ID]bool // whether each is connected
}

// aside returns what the status of a member lacks. It asks each endpoint only once.
func (c *EtcdClient) aside(ctx context.Context, endpoint string, status *pb.StatusResponse) aside {
	c.mu.Lock()
	told, asked := c.asides[endpoint]
	c.mu.Unlock()
	if asked {
		return told
	}
	told = c.askAside(ctx, endpoint, "/debug/vars")
	told.version = status.Version
	if status.DbSizeQuota == 0 && told.clockAhead != nil { // etcd 3.5, if it answers HTTP there
		told.quota = c.askAside(ctx, endpoint, "/metrics").quota
	}
	if !etcdflags.Complete(told.flags) {
		if own := flagsHere(datadir.Owner{Member: status.Header.MemberId, Cluster: status.Header.ClusterId}); own != nil {
			told.flags, told.commandLine = own, append([]string{}, told.flags...)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.asides[endpoint] = told
	return told
}

// isOld is isOldVersion for an endpoint that has given its status.
func (c *EtcdClient) isOld(endpoint string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return isOldVersion(c.asides[endpoint].version)
}

// flagsHere returns the settings of a member that runs on this host, also those in its environment or its configuration
// file.
func flagsHere(member datadir.Owner) []string {
	for _, files := range datadir.Running() {
		if owner, err := files.Owner(); err == nil && owner == member {
			return etcdflags.OfProcess(files.PID)
		}
	}
	return nil
}

// StartTime returns when the etcd at an endpoint was started. It returns the zero time if the metrics of the member do
// not contain it.
func (c *EtcdClient) StartTime(ctx context.Context, endpoint string) time.Time {
	ctx, cancel := context.WithTimeout(ctx, asideTimeout)
	defer cancel()
	started, _ := c.config.StartTime(ctx, endpoint)
	return started
}

func (c *EtcdClient) askAside(ctx context.Context, endpoint, path string) (told aside) {
	ctx, cancel := context.WithTimeout(ctx, asideTimeout)
	defer cancel()
	begin := c.now()
	resp, err := c.config.Get(ctx, endpoint, path)
	if err != nil {
		return told
	}
	defer resp.Body.Close()
	end := c.now()
	if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		// The header has no fraction of the second, which is half a second on average.
		ahead := date.Add(time.Second / 2).Sub(begin.Add(end.Sub(begin) / 2).Round(0))
		told.clockAhead = &ahead
	}
	if path == "/metrics" {
		told.readMetrics(resp.Body)
		return told
	}
	var vars struct {
		Command []string `json:"cmdline"`
	}
	if err := json.NewDecoder(resp.Body).Decode(&vars); err == nil && len(vars.Command) > 0 {
		told.flags = vars.Command[1:]
	}
	return told
}

func (a *aside) readMetrics(r io.Reader) {
	for lines := bufio.NewScanner(r); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), " ")
		number, err := strconv.ParseFloat(value, 64)
		switch {
		case err != nil:
		case name == "etcd_server_quota_backend_bytes":
			a.quota = int64(number)
		case name == "etcd_disk_wal_fsync_duration_seconds_sum":
			a.syncs.time = time.Duration(number * float64(time.Second))
		case name == "etcd_disk_wal_fsync_duration_seconds_count":
			a.syncs.count = int64(number)
		default:
			a.readPeer(name, number)
		}
	}
}
