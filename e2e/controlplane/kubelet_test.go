//go:build linux

package controlplane

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"golang.org/x/sys/unix"
	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/e2e/lab"
)

// kubelet replaces the real one for static pods:
//
//   - It runs every file of the manifests directory whose name does not start with a dot. With two manifests of an
//     apiserver, two apiservers run.
//   - When a file has changed, comments apart, it ends the old pod, and then starts the new one. It sends SIGTERM, and
//     SIGKILL at the end of the grace period.
//   - It restarts a container that has ended, after growing pauses.
//
// A container is a process with the binaries, paths and addresses of the host.
type kubelet struct {
	dir   string
	logs  string
	every time.Duration // between two reads of the directory

	mu      sync.Mutex
	workers map[string]*worker // by file
	runs    []*Run
}

func newKubelet(dir, logs string, every time.Duration) *kubelet {
	return &kubelet{dir: dir, logs: logs, every: every, workers: make(map[string]*worker)}
}

// run reads the directory until the process ends.
func (k *kubelet) run() {
	for {
		k.look()
		time.Sleep(k.every)
	}
}

// look passes the content of each file to its worker.
func (k *kubelet) look() {
	found := make(map[string]string)
	entries, err := os.ReadDir(k.dir)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return
	}

	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") || e.IsDir() {
			continue
		}
		data, err := os.ReadFile(filepath.Join(k.dir, e.Name()))
		if err != nil {
			continue // it was removed just now
		}
		found[e.Name()] = string(data)
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	for name, data := range found {
		if k.workers[name] == nil {
			k.workers[name] = &worker{kubelet: k, file: name, changed: make(chan struct{}, 1)}
			go k.workers[name].work()
		}
		k.workers[name].set(data)
	}
	for name, w := range k.workers {
		if _, ok := found[name]; !ok {
			w.set("")
		}
	}
}

// all returns a copy of all runs.
func (k *kubelet) all() []Run {
	k.mu.Lock()
	defer k.mu.Unlock()
	all := make([]Run, len(k.runs))
	for i, r := range k.runs {
		all[i] = *r
	}
	return all
}

// worker runs the pod of one file.
type worker struct {
	kubelet *kubelet
	file    string
	changed chan struct{}
	mu      sync.Mutex
	want    string // the manifest; "" for no pod
}

func (w *worker) set(want string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if samePod(w.want, want) {
		return
	}
	w.want = want
	w.notify()
}

// samePod reports whether two manifests differ in comments and layout only. The UID of a static pod is a hash of what was
// decoded (applyDefaults in pkg/kubelet/config of Kubernetes).
func samePod(a, b string) bool {
	var first, second any
	decoded := yaml.Unmarshal([]byte(a), &first) == nil && yaml.Unmarshal([]byte(b), &second) == nil && first != nil
	return a == b || decoded && reflect.DeepEqual(first, second)
}

func (w *worker) notify() {
	select {
	case w.changed <- struct{}{}:
	default: // a notification is pending
	}
}

// work runs the current content of the file.
func (w *worker) work() {
	for range w.changed {
		w.mu.Lock()
		want := w.want
		w.mu.Unlock()
		p, err := parsePod(want)
		if err != nil {
			fmt.Fprintf(os.Stderr, "kubelet: %s: %v\n", w.file, err) // like kubelet, which runs nothing then
			continue
		}
		w.runPod(p)
	}
}

// runPod runs the containers of a pod until the file changes.
func (w *worker) runPod(p *pod) {
	stop := make(chan struct{})
	var all sync.WaitGroup
	for _, c := range p.Spec.Containers {
		all.Go(func() { w.keepRunning(p, c, stop) })
	}
	if len(p.Spec.Containers) > 0 {
		<-w.changed
		w.notify() // work reads the file again
	}
	close(stop)
	all.Wait()
}

const (
	firstBackoff = 500 * time.Millisecond // 10 s for a real kubelet
	longBackoff  = 5 * time.Second        // 5 minutes for a real kubelet
)

// keepRunning runs a container, and restarts it when it has ended.
func (w *worker) keepRunning(p *pod, c container, stop <-chan struct{}) {
	for backoff := firstBackoff; ; backoff = min(2*backoff, longBackoff) {
		w.runOnce(p, c, stop)
		select {
		case <-stop:
			return
		case <-time.After(backoff):
		}
	}
}

// runOnce runs a container until it ends or stop is closed.
func (w *worker) runOnce(p *pod, c container, stop <-chan struct{}) {
	cmd, log, err := w.prepare(c)
	if err == nil {
		defer log.Close()
		err = cmd.Start()
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "kubelet: start %s of %s: %v\n", c.Name, w.file, err)
		return
	}

	r := &Run{File: w.file, Container: c.Name, PID: cmd.Process.Pid, Args: cmd.Args, Started: time.Now()}
	w.kubelet.record(func() { w.kubelet.runs = append(w.kubelet.runs, r) })
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait()
		w.kubelet.record(func() { r.Ended = time.Now() })
		close(ended)
	}()

	select {
	case <-ended:
		return
	case <-stop:
	}
	_ = cmd.Process.Signal(unix.SIGTERM)
	defer time.AfterFunc(p.grace(), func() { _ = cmd.Process.Kill() }).Stop()
	<-ended
}

func (k *kubelet) record(change func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	change()
}

// prepare returns the command of a container. Its output goes to a file.
func (w *worker) prepare(c container) (*exec.Cmd, *os.File, error) {
	args := slices.Concat(c.Command, c.Args)
	if len(args) == 0 {
		return nil, nil, fmt.Errorf("%s has no command, and there are no images here", c.Name)
	}
	name := fmt.Sprintf("%s.%s.%d.log", w.file, c.Name, len(w.kubelet.all()))
	log, err := os.OpenFile(filepath.Join(w.kubelet.logs, name), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, nil, err
	}
	return &exec.Cmd{Path: program(args[0]), Args: args, Env: lab.FrugalGo, Stdout: log, Stderr: log}, log, nil
}

// program returns the path of a program that an image would contain.
func program(name string) string {
	for _, dir := range []string{"kubernetes", "etcd37", "."} {
		if path := filepath.Join(bin, dir, name); !filepath.IsAbs(name) && fileutil.Exist(path) {
			return path
		}
	}
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	return name
}
