//go:build linux

// Command up starts a cluster of real kubeadm nodes for a person to try things in, and keeps it until it is interrupted. `make lab`
// runs it. It writes a script, by which other terminals get a shell on a node and switch its power.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/etcdha/etcdha/e2e/lab"
)

func main() {
	isPart, err := lab.RunPart()
	if !isPart {
		err = run()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "lab:", err)
		os.Exit(1)
	}
}

func run() error {
	bin := flag.String("bin", "bin", "`DIR` in which make has built the programs")
	count := flag.Int("nodes", 3, "`NUMBER` of control-plane nodes; with 0, kubeadm does not run")
	name := flag.String("kubernetes", lab.Newest().String(), fmt.Sprint("`VERSION` of Kubernetes: one of ", lab.Versions()))
	socket := flag.String("control", "", "send the arguments to the lab that listens on this `SOCKET`")
	flag.Parse()
	if *socket != "" {
		return control(*socket, flag.Args())
	}

	version, err := lab.FindVersion(*name)
	if err != nil {
		return err
	}
	script := filepath.Join(*bin, "lab")
	if isUp(script) {
		return fmt.Errorf("a lab is already up\nhint: %s down ends it", script)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	fmt.Println("starting the lab; the first start makes the images")
	l, err := lab.Start(ctx, *bin, version)
	if err != nil {
		return err
	}
	s := &server{lab: l, down: stop}
	if err = s.makeCluster(ctx, *count); err == nil {
		err = s.serve(ctx, script)
	}
	return errors.Join(err, l.Close())
}
