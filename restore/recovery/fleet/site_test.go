package fleet

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/rpc"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// siteVariable has the address on loopback at which a test plays its hosts.
const siteVariable = "FLEET_TEST_SITE"

// Under the name ssh, the test binary passes its destination and its input to the test. No packet goes to the address of a host.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) != "ssh" {
		m.Run()
		return
	}
	conn, err := net.Dial("tcp", os.Getenv(siteVariable))
	if err != nil {
		panic(err)
	}
	destination := regexp.MustCompile(`-T |-o \S+ |-- `).ReplaceAllString(strings.Join(os.Args[1:len(os.Args)-1], " "), "")
	go func() {
		_, _ = io.Copy(conn, io.MultiReader(strings.NewReader(destination+"\n"), os.Stdin))
		_ = conn.(*net.TCPConn).CloseWrite()
	}()
	_, _ = io.Copy(os.Stdout, conn)
}

// A site imitates the other end of each connection, because [remote.Serve] needs root.
type site struct {
	t *testing.T
	*Fleet
	warnings bytes.Buffer

	mu     sync.Mutex // for the rest, and for the nodes
	nodes  []*node
	logins []string
}

type node struct {
	recovery.Host
	logins  []string                 // the arguments of ssh that reach it
	backups []*recovery.Backup       // newest first
	answers map[string]remote.Result // by the beginning of a command
	cached  []string                 // the commands that could use the cached backup
	isFull  bool                     // its disk
	isBusy  bool                     // its temporary directories cannot be emptied

	files    map[string]string
	holder   *remote.Holder
	conn     net.Conn // of the holder
	commands []string // without the queries; "+store" follows for each store that a command got, and "+login"
}

var noon = time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)

// newSite returns the hosts cp1 to cp3, at 192.0.2.1 to 192.0.2.3. Their members are stopped, and have sound data.
func newSite(t *testing.T) *site {
	s := &site{t: t}
	members := make([]dbfile.Member, 3)
	for i := range members {
		name, address := fmt.Sprint("cp", i+1), fmt.Sprint("192.0.2.", i+1)
		members[i] = dbfile.Member{ID: uint64(i + 1), Name: name, PeerURLs: []string{"https://" + address + ":2380"}}
		n := &node{logins: []string{address}, files: map[string]string{"/etcd/db": "db of " + name}}
		n.Host = recovery.Host{Name: name, Addresses: []string{address}, Free: 1 << 40, Workspace: "/workspace"}
		n.Etcd = recovery.Etcd{Name: name, Service: membership.RenderSystemd, PeerURLs: members[i].PeerURLs, Data: &recovery.Data{
			State: recovery.State{Cluster: 7, Member: members[i].ID, Members: members, Revision: 100},
			Files: map[string]string{"snap/db": "/etcd/db"},
		}}
		s.nodes = append(s.nodes, n)
	}

	s.Fleet = &Fleet{
		Session: &remote.Session{
			Holder: remote.Holder{Operator: "ann", Since: noon}, IsHere: func(context.Context, string) bool { return false },
		},
		Settings: remote.Settings{Backups: remote.Backups{Stores: make([]remote.Store, 1)}},
		Log:      slog.New(slog.NewTextHandler(&s.warnings, nil)),
		Progress: func(_, _ string) {},
	}
	return s
}

// connect starts the hosts, and logs in to the named ones. Afterwards, a test changes and reads the nodes only in [site.with].
func (s *site) connect(named ...string) error {
	self, err := os.Executable()
	expect.NoError(s.t, err)
	dir := s.t.TempDir()
	expect.NoError(s.t, os.Symlink(self, filepath.Join(dir, "ssh")))

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	expect.NoError(s.t, err)
	s.t.Cleanup(func() {
		s.Close()
		listener.Close()
	})

	s.t.Setenv("PATH", dir)
	s.t.Setenv(siteVariable, listener.Addr().String())
	s.t.Setenv("GORACE", "atexit_sleep_ms=0")

	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go s.serve(conn)
		}
	}()
	return s.Connect(s.t.Context(), named)
}

func (s *site) with(fn func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn()
}

func (s *site) observe() *recovery.View {
	s.t.Helper()
	v, err := s.Observe(s.t.Context())
	expect.NoError(s.t, err)
	return v
}

// ran returns the commands of a node that have a text.
func (s *site) ran(n *node, text string) (found []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, command := range n.commands {
		if strings.Contains(command, text) {
			found = append(found, command)
		}
	}
	return found
}

func (s *site) serve(conn net.Conn) {
	defer conn.Close()
	line, _ := bufio.NewReader(conn).ReadString('\n') // nothing follows before the answer
	line = strings.TrimSpace(line)
	s.with(func() { s.logins = append(s.logins, line) })
	i := slices.IndexFunc(s.nodes, func(n *node) bool { return slices.Contains(n.logins, line) })
	if i < 0 {
		_, _ = io.WriteString(conn, "Connection refused\n")
		return
	}
	server := rpc.NewServer()
	_ = server.RegisterName("host", &session{s.nodes[i], &s.mu, conn}) // otherwise each call fails
	_, _ = io.WriteString(conn, "etcdha-login: ready\n")
	server.ServeConn(conn)
}

// A session has the methods that a [remote.Conn] calls.
type session struct {
	*node
	mu  *sync.Mutex
	own net.Conn
}

func (s *session) Lock(self remote.Holder, others *[]remote.Holder) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holder != nil {
		*others = []remote.Holder{*s.holder}
	} else {
		s.holder, s.conn = &self, s.own
	}
	return nil
}

func (s *session) Run(r remote.Request, result *remote.Result) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	command, query, isLook := strings.Cut(strings.Join(r.Commands[0].Args, " "), " --query=")
	hasStore := len(r.Settings.Backups.Stores) > 0
	for _, store := range r.Settings.Backups.Stores {
		command += " +store" + store.URL
	}
	if r.Settings.Login != nil {
		command += " +login"
	}
	s.commands = append(s.commands, command)
	if r.Settings.Backups.CacheDir != "" {
		s.cached = append(s.cached, command)
	}

	for prefix, answer := range s.answers {
		if strings.HasPrefix(command, prefix) {
			*result = answer
			return nil
		}
	}

	if command == "etcdha member step look" {
		report, err := json.Marshal(provision.Report{Name: s.Name, Addresses: s.Addresses})
		result.Stdout = string(report)
		return err
	}
	if !isLook {
		return nil
	}

	var q recovery.Query
	queryErr := json.Unmarshal([]byte(query), &q)
	if q.After == recovery.Restore {
		s.commands = append(s.commands, "trust the data")
	}

	h := s.Host
	for _, b := range slices.Backward(s.backups) {
		if hasStore && !slices.Contains(q.Damaged, recovery.Copy{ID: b.ID}) {
			h.Backup = b
		}
	}
	report, err := json.Marshal(h)
	result.Stdout = string(report)
	return errors.Join(queryErr, err)
}

func (s *session) TempDir(dir string, _ *bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isBusy {
		return errors.New("device or resource busy")
	}
	s.commands = append(s.commands, "empty "+dir)
	return nil
}

func (s *session) Read(at remote.Chunk, c *remote.Chunk) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.Data, c.End = []byte(s.files[at.File]), int64(len(s.files[at.File]))
	return nil
}

func (s *session) Write(c remote.Chunk, _ *bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isFull {
		return errors.New("no space left on device")
	}
	s.files[c.File] = string(c.Data)
	return nil
}

func (s *session) Copy(names [2]string, _ *bool) error {
	c := remote.Chunk{File: names[0]}
	if err := s.Read(remote.Chunk{File: names[1]}, &c); err != nil {
		return err
	}
	return s.Write(c, nil)
}
