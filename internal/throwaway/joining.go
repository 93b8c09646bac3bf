package throwaway

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// NewMember prepares another member without starting it. Add the member to the cluster,
// then start it with [Cluster.Join]. Do not call [Cluster.Start] or [Cluster.WaitReady]
// after NewMember.
func (c *Cluster) NewMember(name string) (*Server, error) {
	ports, err := c.freePorts(2)
	if err != nil {
		return nil, err
	}

	m := c.member(name, ports[0], ports[1])
	if err := os.Mkdir(filepath.Dir(m.DataDir), 0o700); err != nil {
		return nil, err
	}
	c.Members = append(c.Members, m)
	return m, nil
}

// Join starts a member that has been added to the cluster, with an empty data
// directory. initialCluster must name exactly the current members.
func (c *Cluster) Join(m *Server, initialCluster string) error {
	if err := c.writeConfig(m, "existing", initialCluster); err != nil {
		return err
	}
	return c.StartMember(m)
}

// Exited reports whether the member has stopped or was never started.
func (m *Server) Exited() bool { return m.process.exited() }

// Pause suspends a member until [Server.Resume] is called. The member's connections stay open, and it may still answer
// until the kernel has delivered the signal. Pause returns an error if the member is not running.
func (m *Server) Pause() error { return m.signal(unix.SIGSTOP) }

// Resume continues a paused member. It returns an error if the member is not running.
func (m *Server) Resume() error { return m.signal(unix.SIGCONT) }

// signal sends s to the member's process group. The group contains etcd and any wrapper process that supervises it.
func (m *Server) signal(s unix.Signal) error {
	if m.process.exited() {
		return os.ErrProcessDone
	}
	return unix.Kill(-m.PID(), s)
}
