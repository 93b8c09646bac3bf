package membership

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/membership/quorum"
)

// probeTimeout limits HTTP requests to a member and test connections to its peer port. It is short because the results
// are only used for findings and for the settings of new members.
const probeTimeout = time.Second

// httpInfo holds the facts about a member that are available only over HTTP, not over gRPC.
type httpInfo struct {
	clockAhead  *time.Duration // nil if unknown
	version     string         // etcd version
	quota       int64          // in bytes; 0 if unknown
	flags       []string       // see [Status.Flags]
	commandLine []string
	fsyncs      fsyncStats
	peers       map[quorum.ID]bool // whether each peer is connected
}

// cachedHTTPInfo returns the facts about a member that its status response lacks. It queries each endpoint only once.
func (c *EtcdClient) cachedHTTPInfo(ctx context.Context, endpoint string, status *pb.StatusResponse, server net.Addr) httpInfo {
	c.mu.Lock()
	info, asked := c.httpInfos[endpoint]
	c.mu.Unlock()
	if asked {
		return info
	}

	info = c.fetchHTTPInfo(ctx, endpoint, "/debug/vars")
	info.version = status.Version

	// etcd 3.5 reports its quota only in /metrics. Ask only if the endpoint serves HTTP, which is the case if the previous
	// request has set clockAhead.
	if status.DbSizeQuota == 0 && info.clockAhead != nil {
		info.quota = c.fetchHTTPInfo(ctx, endpoint, "/metrics").quota
	}

	if !etcdflags.Complete(info.flags) && isOnThisHost(server) {
		if own := etcdflags.OfMember(datadir.Owner{Member: status.Header.MemberId, Cluster: status.Header.ClusterId}); own != nil {
			info.commandLine = append([]string{}, info.flags...)
			info.flags = own
		}
	}
	if info.quota == 0 { // k3s and RKE2 serve no HTTP at the client URL
		info.quota = configuredQuota(info.flags)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.httpInfos[endpoint] = info
	return info
}

// isOld reports whether the endpoint runs an etcd older than 3.5. It returns false until the endpoint's status has been read.
func (c *EtcdClient) isOld(endpoint string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return isOldVersion(c.httpInfos[endpoint].version)
}

// isOnThisHost reports whether a connection leads to this host.
func isOnThisHost(server net.Addr) bool {
	tcp, isTCP := server.(*net.TCPAddr)
	if !isTCP { // a Unix socket
		return server != nil
	}
	return ipaddress.IsOwn(tcp.IP)
}

// configuredQuota returns the quota in bytes that a member's settings give it, or 0 if they are not known.
func configuredQuota(flags []string) int64 {
	quota, err := strconv.ParseInt(etcdflags.Setting(flags, etcdflags.Quota, "0"), 10, 64)
	if err != nil || quota < 0 {
		return 0
	}
	return cmp.Or(quota, etcdflags.DefaultQuota)
}

// StartTime returns when the etcd at an endpoint started, or the zero time if its metrics do not include the start time.
func (c *EtcdClient) StartTime(ctx context.Context, endpoint string) time.Time {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	started, _ := c.config.StartTime(ctx, endpoint)
	return started
}

// fetchHTTPInfo requests path, which is /metrics or /debug/vars, and parses the response. It ignores errors.
func (c *EtcdClient) fetchHTTPInfo(ctx context.Context, endpoint, path string) (info httpInfo) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	begin := c.now()
	resp, err := c.config.Get(ctx, endpoint, path)
	if err != nil {
		return info
	}
	defer resp.Body.Close()

	end := c.now()
	if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		// The Date header is truncated to whole seconds, so add the average loss of half a second.
		ahead := date.Add(time.Second / 2).Sub(begin.Add(end.Sub(begin) / 2).Round(0))
		info.clockAhead = &ahead
	}

	if path == "/metrics" {
		info.readMetrics(resp.Body)
		return info
	}

	var vars struct {
		Command []string `json:"cmdline"`
	}
	if err := json.NewDecoder(resp.Body).Decode(&vars); err == nil && len(vars.Command) > 0 {
		info.flags = vars.Command[1:]
	}
	return info
}

func (a *httpInfo) readMetrics(r io.Reader) {
	for lines := bufio.NewScanner(r); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), " ")
		number, err := strconv.ParseFloat(value, 64)

		switch {
		case err != nil:
		case name == "etcd_server_quota_backend_bytes":
			a.quota = int64(number)
		case name == "etcd_disk_wal_fsync_duration_seconds_sum":
			a.fsyncs.time = time.Duration(number * float64(time.Second))
		case name == "etcd_disk_wal_fsync_duration_seconds_count":
			a.fsyncs.count = int64(number)
		default:
			a.readPeer(name, number)
		}
	}
}
