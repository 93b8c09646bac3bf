package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/restore"
)

// member is the only member of the cluster that is backed up.
type member struct {
	cluster *throwaway.Cluster
	client  *clientv3.Client
}

// startMember starts a member that holds the data s.
func startMember(ctx context.Context, o *options, dir string, s shape) (*member, error) {
	cluster, err := throwaway.New(throwaway.Options{
		Parent:  dir,
		Members: 1,
		Command: []string{filepath.Join(o.bin, "etcd37", "etcd")},
		Token:   "bench",
		Quota:   max(4*s.estimate(), 2<<30), // at least etcd's default
		Sync:    true,
		Now:     time.Now,
	})
	if err != nil {
		return nil, err
	}
	m := &member{cluster: cluster}
	if err := m.start(ctx, o, s); err != nil {
		return nil, errors.Join(err, m.close())
	}
	return m, nil
}

func (m *member) start(ctx context.Context, o *options, s shape) (err error) {
	db := filepath.Join(m.cluster.Dir, "db")
	o.progress("writing a db with %d keys of %d bytes", s.keys, s.valueSize)
	if err := s.write(ctx, db); err != nil {
		return err
	}

	if err := m.restore(ctx, db); err != nil {
		return err
	}
	if err := os.Remove(db); err != nil {
		return err
	}

	o.progress("starting etcd")
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute) // it reads the whole db
	defer cancel()
	if err := m.cluster.Start(ctx); err != nil {
		return err
	}
	m.client, err = m.cluster.Config().Dial(m.endpoint())
	return err
}

// restore makes the data directory of the member from a db.
func (m *member) restore(ctx context.Context, db string) error {
	f, err := os.Open(db)
	if err != nil {
		return err
	}
	defer f.Close()
	fi, err := f.Stat()
	if err != nil {
		return err
	}
	own := m.cluster.Members[0]
	_, err = restore.Restore(ctx, restore.FileInput(f, fi.Size()), restore.Options{
		Name: own.Name, DataDir: own.DataDir, InitialCluster: m.cluster.InitialCluster(), Token: m.cluster.Token(),
		PeerURLs: []string{own.PeerURL}, SkipHashCheck: true, KeepRevision: true,
	})
	return err
}

func (m *member) endpoint() string { return m.cluster.Members[0].ClientURL }

func (m *member) dataDir() string { return m.cluster.Members[0].DataDir }

// connectionFlags are the same for etcdctl and etcdha.
func (m *member) connectionFlags() []string {
	c := m.cluster.Config()
	return []string{"--endpoints=" + m.endpoint(), "--cacert=" + c.CACert, "--cert=" + c.Cert, "--key=" + c.Key}
}

// cpu returns the CPU time that the member has used, or 0 if there is no member or no /proc.
func (m *member) cpu() time.Duration {
	if m == nil {
		return 0
	}
	return processCPU(m.cluster.Members[0].PID())
}

// processCPU returns the CPU time that a running process has used, or 0 if there is no /proc.
func processCPU(pid int) time.Duration {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	return cpuTime(stat)
}

// cpuTime reads /proc/PID/stat: see proc_pid_stat(5). Linux counts in hundredths of a second there.
func cpuTime(stat []byte) time.Duration {
	const user, system = 14 - 3, 15 - 3 // after the name of the program, which ends with the last parenthesis
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if len(fields) <= system {
		return 0
	}
	var ticks int
	for _, field := range [][]byte{fields[user], fields[system]} {
		n, _ := strconv.Atoi(string(field)) // the kernel writes numbers
		ticks += n
	}
	return time.Duration(ticks) * 10 * time.Millisecond
}

// close ends the member and removes its data.
func (m *member) close() error {
	if m.client != nil {
		_ = m.client.Close() // no request is open
	}
	return m.cluster.Close()
}
