// Package throwaway runs temporary etcd clusters: child processes on loopback with
// mutual TLS, in one directory with mode 0700.
//
// No member listens without TLS and client certificates. The members end with the
// parent process, even if it is killed. The next [Sweep] removes the directory of a
// killed parent.
package throwaway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
)

// Options describe a cluster.
type Options struct {
	Parent  string   // the directory in which the cluster's directory is created
	Members int      // number of members
	Command []string // the command that runs etcd; flags are appended
	Token   string   // cluster token
	Quota   int64    // backend quota in bytes
	Memory  int64    // GOMEMLIMIT of each member in bytes, or 0 for no limit
	Sync    bool     // members fsync their writes as in production, which is slower
	Now     func() time.Time

	ValidFor time.Duration // the lifetime of the certificates; 0 means one week

	// PeerProxy, if set, returns the URL of the HTTP proxy through which the named member reaches its peers. The peer URLs
	// then contain the dummy host [PeerAddress], which cannot be reached directly. The proxy must either forward a
	// connection to the requested port on loopback, or refuse the connection.
	PeerProxy func(member string) string
}

// PeerAddress replaces the loopback address in peer URLs if there are proxies, because
// Go's HTTP client uses no proxy for loopback. It is from a range that is reserved for
// documentation; see RFC 5737.
const PeerAddress = "192.0.2.1"

// Server is one member of a throwaway cluster.
type Server struct {
	Name      string
	ClientURL string
	PeerURL   string
	DataDir   string
	LogFile   string
	Command   []string // the command that runs etcd; flags are appended

	listenPeer string // the value of listen-peer-urls
	config     string // the path of the etcd configuration file
	process    *process
}

// Cluster is a throwaway cluster. Close it after use.
type Cluster struct {
	Dir       string
	Members   []*Server
	APIServer *APIServer // nil until [Cluster.StartAPIServer]

	options Options
	dir     *Dir
	config  etcdclient.Config
	release []func() // functions that release the reserved ports
}

// New creates the directory of a cluster, with certificates and configuration files. It starts no member, so that the
// caller can first put data directories in place.
func New(o Options) (*Cluster, error) {
	dir, err := NewDir(o.Parent)
	if err != nil {
		return nil, fmt.Errorf("make throwaway cluster: %w", err)
	}

	c := &Cluster{Dir: dir.Path, options: o, dir: dir}
	if err := c.prepare(); err != nil {
		return nil, errors.Join(fmt.Errorf("make throwaway cluster: %w", err), c.Close())
	}
	return c, nil
}

// prepare writes the certificates, reserves ports for the members, and writes their configuration files.
func (c *Cluster) prepare() error {
	if err := writeCertificates(c.Dir, c.options.Now(), cmp.Or(c.options.ValidFor, defaultValidity)); err != nil {
		return err
	}

	ports, err := c.freePorts(2 * c.options.Members)
	if err != nil {
		return err
	}
	for i := range c.options.Members {
		c.Members = append(c.Members, c.member(fmt.Sprintf("m%d", i+1), ports[2*i], ports[2*i+1]))
	}

	c.config = etcdclient.Config{
		CACert:         filepath.Join(c.Dir, caCert),
		Cert:           filepath.Join(c.Dir, clientCert),
		Key:            filepath.Join(c.Dir, clientKey),
		DialTimeout:    5 * time.Second,
		CommandTimeout: 10 * time.Second,
		MaxReply:       math.MaxInt32, // callers read large key ranges in order to compare the values
	}
	for _, m := range c.Members {
		c.config.Endpoints = append(c.config.Endpoints, m.ClientURL)
		if err := os.Mkdir(filepath.Dir(m.DataDir), 0o700); err != nil {
			return err
		}
		if err := c.writeConfig(m, "new", c.InitialCluster()); err != nil {
			return err
		}
	}
	return nil
}

// freePorts reserves ports for the cluster until [Cluster.Close], whether or not its members run.
func (c *Cluster) freePorts(n int) ([]int, error) {
	ports, release, err := FreePorts(n)
	if err == nil {
		c.release = append(c.release, release)
	}
	return ports, err
}

func (c *Cluster) member(name string, clientPort, peerPort int) *Server {
	dir := filepath.Join(c.Dir, name)
	m := &Server{
		Name:       name,
		ClientURL:  fmt.Sprintf("https://127.0.0.1:%d", clientPort),
		PeerURL:    fmt.Sprintf("https://127.0.0.1:%d", peerPort),
		DataDir:    filepath.Join(dir, "data"),
		LogFile:    filepath.Join(dir, "etcd.log"),
		Command:    c.options.Command,
		listenPeer: fmt.Sprintf("https://127.0.0.1:%d", peerPort),
		config:     filepath.Join(dir, "etcd.yaml"),
	}
	if c.options.PeerProxy != nil {
		m.PeerURL = fmt.Sprintf("https://%s:%d", PeerAddress, peerPort)
	}
	return m
}

// InitialCluster returns the value for the etcd flag --initial-cluster.
func (c *Cluster) InitialCluster() string {
	var parts []string
	for _, m := range c.Members {
		parts = append(parts, m.Name+"="+m.PeerURL)
	}
	return strings.Join(parts, ",")
}

// Token returns the cluster token.
func (c *Cluster) Token() string { return c.options.Token }

// Config returns the client configuration for the cluster. If authentication is enabled, the client is the user root.
func (c *Cluster) Config() etcdclient.Config { return c.config }

// Start starts every member and waits until all of them follow one leader.
func (c *Cluster) Start(ctx context.Context) error {
	for _, m := range c.Members {
		if err := c.StartMember(m); err != nil {
			return err
		}
	}
	return c.WaitReady(ctx)
}

// StartMember starts one member.
func (c *Cluster) StartMember(m *Server) error {
	log, err := os.OpenFile(m.LogFile, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()

	args := append(append([]string{}, m.Command...), "--config-file="+m.config)
	var env []string
	if c.options.Memory > 0 {
		env = append(env, fmt.Sprintf("GOMEMLIMIT=%d", c.options.Memory))
	}
	if c.options.PeerProxy != nil {
		env = append(env, "HTTPS_PROXY="+c.options.PeerProxy(m.Name))
	}

	m.process, err = start(args, env, log)
	if err != nil {
		return &hostError{fmt.Errorf("start etcd: %w", err)}
	}
	return nil
}

// pollInterval is the time between two checks of a child process. It is much shorter than an election, which takes half a
// second.
const pollInterval = 50 * time.Millisecond

// WaitReady waits until all members report the same leader. If a member has exited, the error includes the last line of
// that member's log.
func (c *Cluster) WaitReady(ctx context.Context) error {
	var clients []*clientv3.Client
	for _, m := range c.Members {
		client, err := c.config.Dial(m.ClientURL)
		if err != nil {
			return err
		}
		defer client.Close()
		clients = append(clients, client)
	}

	for {
		err := c.checkReady(ctx, clients)
		if err == nil {
			return nil
		}

		for _, m := range c.Members {
			if m.process.exited() {
				return m.exitError()
			}
		}

		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for a leader: %w (%w)", ctx.Err(), err)
		case <-time.After(pollInterval):
		}
	}
}

// checkReady returns an error unless all members report the same leader.
func (c *Cluster) checkReady(ctx context.Context, clients []*clientv3.Client) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	var leader uint64
	for i, m := range c.Members {
		s, err := pb.NewMaintenanceClient(clients[i].ActiveConnection()).Status(ctx, &pb.StatusRequest{})
		switch {
		case err != nil:
			return etcdclient.Explain(m.ClientURL, err)
		case s.Leader == 0:
			return fmt.Errorf("%s has no leader", m.Name)
		case i > 0 && s.Leader != leader:
			return fmt.Errorf("%s and %s report different leaders", m.Name, c.Members[i-1].Name)
		}
		leader = s.Leader
	}
	return nil
}

// ErrHost is a problem of this host, not of the data: etcd cannot be run, the disk is
// full, or a port is in use.
var ErrHost = errors.New("a problem on this host")

// hostError wraps an error so that it matches [ErrHost].
type hostError struct{ error }

func (e *hostError) Unwrap() error { return e.error }

func (e *hostError) Is(target error) bool { return target == ErrHost }

// exitError explains why a member has exited, using the last line of its log. An empty log counts as [ErrHost], because
// nothing then shows that the data is the cause.
func (m *Server) exitError() error {
	line := lastLine(m.LogFile)
	if line == "" {
		return &hostError{fmt.Errorf("etcd %s has exited: %s", m.Name, m.process.cmd.ProcessState)}
	}

	err := fmt.Errorf("etcd %s has exited: %s", m.Name, line)
	if strings.Contains(line, "address already in use") || strings.Contains(line, "no space left on device") {
		return &hostError{err}
	}
	return err
}

// PID returns the process ID of a member that has been started.
func (m *Server) PID() int { return m.process.cmd.Process.Pid }

// KillMember kills one member, and keeps its data.
func (c *Cluster) KillMember(m *Server) { m.process.kill() }

// Kill kills all members, and keeps their data until Close.
func (c *Cluster) Kill() {
	for _, m := range c.Members {
		m.process.kill()
	}
}

// Close ends every process and removes the directory.
func (c *Cluster) Close() error {
	if c.APIServer != nil {
		c.APIServer.process.kill()
	}

	// Handle the members in parallel, because unmapping and removing a large db take a second each.
	var members fail.Group
	for _, m := range c.Members {
		members.Go(func() {
			m.process.kill()
			_ = os.RemoveAll(filepath.Dir(m.LogFile)) // c.dir.Close retries and reports the error
		})
	}
	members.Wait()

	for _, release := range c.release {
		release()
	}
	return c.dir.Close()
}

// KeepLogs copies the logs to dir, and returns the paths of the copies. Call it before Close, which removes the logs.
func (c *Cluster) KeepLogs(dir string) ([]string, error) {
	type log struct{ process, file string }
	var logs []log
	for _, m := range c.Members {
		logs = append(logs, log{m.Name, m.LogFile})
	}
	if c.APIServer != nil {
		logs = append(logs, log{"kube-apiserver", c.APIServer.LogFile})
	}

	var kept []string
	for _, l := range logs {
		name := filepath.Join(dir, filepath.Base(c.Dir)+"-"+l.process+".log")
		from, err := os.Open(l.file)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err == nil {
			err = errors.Join(writeLog(name, from), from.Close())
		}
		if err != nil {
			return kept, err
		}
		kept = append(kept, name)
	}
	return kept, nil
}

func writeLog(name string, from io.Reader) error {
	to, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Close())
}

// lastLine returns the last line of a log file, which usually says why the process has exited.
func lastLine(file string) string {
	f, err := os.Open(file)
	if err != nil {
		return err.Error()
	}
	defer f.Close()

	const tail = 2048
	if fi, err := f.Stat(); err == nil && fi.Size() > tail {
		_, _ = f.Seek(-tail, io.SeekEnd)
	}

	data, _ := io.ReadAll(f)
	lines := strings.Split(strings.TrimSpace(string(data)), "\n")
	return lines[len(lines)-1]
}
