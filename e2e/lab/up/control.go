//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"net/rpc"
	"os"
	"os/exec"
	"syscall"
)

const usage = `    bin/lab shell cp1          bash as root on a node; more arguments go to bash
    bin/lab off cp2            cut the power; the files stay
    bin/lab on cp2             boot it again, or a new host: cp1 to cp9, w1 to w9
    bin/lab destroy cp2        cut the power, and remove the files
    bin/lab init cp1           kubeadm init
    bin/lab join cp4 cp1       kubeadm join --control-plane on cp4, with a token from cp1
    bin/lab worker w1 cp1      kubeadm join
    bin/lab down               end the lab and remove it, as Ctrl-C in its terminal does`

// control sends a command of the script to the lab. If the answer is a command line, control executes it in place of this process.
func control(socket string, args []string) error {
	client, err := rpc.Dial("unix", socket)
	if err != nil {
		return err
	}
	defer client.Close()

	if len(args) == 0 {
		fmt.Println(usage)
		return nil
	}

	var line []string
	err = client.Call("lab.Do", args, &line)
	if errors.Is(err, io.ErrUnexpectedEOF) && args[0] == "down" { // the lab may end before it answers
		return nil
	}
	if err != nil || len(line) == 0 {
		return err
	}

	program, err := exec.LookPath(line[0])
	if err != nil {
		return err
	}
	return syscall.Exec(program, line, os.Environ())
}

// isUp reports whether the script belongs to a lab that runs. A killed lab leaves a script whose program is gone.
func isUp(script string) bool { return exec.Command(script).Run() == nil }
