//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/rpc"
	"os"
	"path/filepath"
	"sync"

	"github.com/etcdha/etcdha/e2e/lab"
)

// A server owns the lab, and runs the commands of the script.
type server struct {
	lab  *lab.Lab
	down func()
	mu   sync.Mutex // one command at a time
}

func (s *server) makeCluster(ctx context.Context, count int) error {
	for i := 1; i <= count; i++ {
		name := fmt.Sprint("cp", i)
		command := []string{"join", name, "cp1"}
		if i == 1 {
			command = []string{"init", name}
		}
		fmt.Printf("%s: boot, kubeadm %s\n", name, command[0])
		for _, args := range [][]string{{"on", name}, command} {
			if _, err := s.do(ctx, args); err != nil {
				return err
			}
		}
	}
	return nil
}

// serve writes the script, and answers it until ctx ends.
func (s *server) serve(ctx context.Context, script string) error {
	self := s.lab.Executable()
	socket := filepath.Join(filepath.Dir(self), "control")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		return err
	}
	defer listener.Close()

	if err := rpc.RegisterName("lab", s); err != nil {
		return err
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go rpc.ServeConn(conn)
		}
	}()

	text := fmt.Sprintf("#!/bin/sh\nexec %s -control %s -- \"$@\"\n", self, socket)
	if err := os.WriteFile(script, []byte(text), 0o755); err != nil {
		return err
	}
	fmt.Printf("\nThe lab is up, with cgroups in the %s layout. /share of every node is %s.\nIn another terminal, as root:\n\n%s\n",
		s.lab.Cgroups(), s.lab.Share(), usage)

	<-ctx.Done()
	return os.Remove(script)
}

// Do runs a command of the script. For shell, it returns the command line that the script then executes.
func (s *server) Do(args []string, line *[]string) (err error) {
	if len(args) == 1 && args[0] == "down" {
		s.down()
		return nil
	}
	if len(args) > 0 && args[0] != "shell" {
		s.mu.Lock()
		defer s.mu.Unlock()
	}
	*line, err = s.do(context.Background(), args)
	return err
}

func (s *server) do(ctx context.Context, args []string) ([]string, error) {
	errUsage := errors.New("the commands are:\n" + usage)
	if len(args) < 2 {
		return nil, errUsage
	}

	n, err := s.lab.Node(args[1])
	if err != nil {
		return nil, err
	}

	var kubeadm lab.Kubeadm
	switch command, rest := args[0], args[2:]; {
	case command == "shell":
		line, err := n.Shell()
		return append(line, rest...), err
	case command == "on" && len(rest) == 0:
		return nil, n.PowerOn(ctx)
	case command == "off" && len(rest) == 0:
		return nil, n.PowerOff()
	case command == "destroy" && len(rest) == 0:
		return nil, n.Destroy()
	case command == "init" && len(rest) == 0:
		return nil, kubeadm.InitCluster(ctx, n)
	case (command == "join" || command == "worker") && len(rest) == 1:
		via, err := s.lab.Node(rest[0])
		if err != nil {
			return nil, err
		}
		if command == "worker" {
			return nil, kubeadm.JoinWorker(ctx, n, via)
		}
		return nil, kubeadm.JoinControlPlane(ctx, n, via)
	}
	return nil, errUsage
}
