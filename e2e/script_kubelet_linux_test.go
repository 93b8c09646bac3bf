package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// etcdPod is what kubelet needs of the manifest of etcd.
type etcdPod struct {
	Spec struct {
		Containers []struct {
			Image                                       string
			Command                                     []string
			StartupProbe, LivenessProbe, ReadinessProbe *probe
		}
	}
}

type probe struct {
	HTTPGet struct {
		Scheme, Host, Path string
		Port               int
	}
}

// cmdKubelet runs the etcd in PATH, which must have the version of the image, as a process of the host.
func cmdKubelet(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: kubelet FILE")
	}

	var pod etcdPod
	ts.Check(yaml.Unmarshal([]byte(ts.ReadFile(args[0])), &pod))
	c := pod.Spec.Containers[0]
	path := "PATH=" + ts.Getenv("PATH")
	ts.Check(ts.Exec("etcd", "--version"))
	_, version, _ := strings.Cut(c.Image, ":")
	if !strings.HasPrefix(ts.ReadFile("stdout"), "etcd Version: "+strings.TrimPrefix(version, "v")+"\n") {
		ts.Fatalf("the image is %s, and PATH has\n%s", c.Image, ts.ReadFile("stdout"))
	}

	for i, word := range c.Command {
		c.Command[i] = strings.ReplaceAll(word, "$$(", "$(") // it stands for what is not expanded
	}
	log, err := os.Create(ts.MkAbs(args[0] + ".log"))
	ts.Check(err)
	defer log.Close()

	cmd := exec.Command("env", append([]string{path}, c.Command...)...)
	cmd.Stdout, cmd.Stderr = log, log
	ts.Check(cmd.Start())
	ts.Defer(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})

	for name, p := range map[string]*probe{"startup": c.StartupProbe, "liveness": c.LivenessProbe, "readiness": c.ReadinessProbe} {
		if p == nil {
			continue
		}
		if err := wait.For(context.Background(), wait.Patience, func(context.Context) error { return p.ask() }); err != nil {
			ts.Fatalf("the %s probe: %v\n%s", name, err, ts.ReadFile(args[0]+".log"))
		}
	}
}

func (p *probe) ask() error {
	client := &http.Client{Timeout: e2etest.AnswerTime}
	get := p.HTTPGet
	answer, err := client.Get(fmt.Sprintf("%s://%s:%d%s", strings.ToLower(get.Scheme), get.Host, get.Port, get.Path))
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", get.Path, answer.Status)
	}
	return nil
}
