package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/etcdha/etcdha/e2e/lab"
	"github.com/etcdha/etcdha/internal/timer"
)

// marker is a ConfigMap that an empty cluster lacks.
const marker = "before-the-loss"

func poll(ctx context.Context, what string, done func() bool) error {
	for !done() {
		if err := timer.Sleep(ctx, 200*time.Millisecond); err != nil {
			return fmt.Errorf("wait for %s: %w", what, err)
		}
	}
	return nil
}

func (s *site) logIn(ctx context.Context) error {
	kubeconfig, err := s.nodes[0].Output(ctx, "cat $KUBECONFIG")
	if err != nil {
		return err
	}
	config, err := clientcmd.RESTConfigFromKubeConfig([]byte(kubeconfig))
	if err != nil {
		return err
	}
	config.Dial, config.Timeout = s.lab.DialContext, 2*time.Second
	config.NextProtos = []string{"http/1.1"} // HTTP/2 would keep a connection to a node that has lost its power
	s.login = config
	s.admin, err = rest.HTTPClientFor(config)
	return err
}

func apiServer(n *lab.Node) string { return "https://" + n.Address + ":6443" }

func (s *site) serves(ctx context.Context, n *lab.Node, path string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, apiServer(n)+path, nil)
	if err != nil {
		return false
	}
	answer, err := s.admin.Do(request)
	if err != nil {
		return false
	}
	defer answer.Body.Close()
	return answer.StatusCode == http.StatusOK
}

// awaitAPI waits until kubectl gets the marker from a ready apiserver. Plain requests go first: kubectl in a loop would take half a core.
func (s *site) awaitAPI(ctx context.Context) error {
	answers := func(n *lab.Node) bool {
		return s.serves(ctx, n, "/readyz") && s.serves(ctx, n, "/api/v1/namespaces/default/configmaps/"+marker) &&
			runOn(ctx, n, "kubectl get configmap "+marker+" --server="+apiServer(n)) == nil
	}
	return poll(ctx, "the API", func() bool { return slices.ContainsFunc(s.nodes, answers) })
}

// awaitVoters waits until each member is a voter, and serves linearizable reads. The first node comes last, because of its empty cluster.
func (s *site) awaitVoters(ctx context.Context) error {
	for _, n := range slices.Backward(s.nodes) {
		if err := runOn(ctx, n, stock+"retry still_votes"); err != nil {
			return err
		}
	}
	return nil
}

// listing is the output of etcdctl get.
type listing struct {
	Header struct{ Revision int64 }
	Count  int
	Kvs    []struct{ Key, Value []byte }
}

func etcdctlOn(ctx context.Context, n *lab.Node, args string, result any) error {
	printed, err := n.Output(ctx, stock+"ctl -w json "+args)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(printed), result)
}

// checkData checks the number of keys and a sample of the values, and that the nodes are one cluster with one HashKV.
func (s *site) checkData(ctx context.Context, nodes []*lab.Node) error {
	s.o.progress("checking the data")
	last, prefix := nodes[len(nodes)-1], "/registry/"+s.data.group

	var all listing
	if err := etcdctlOn(ctx, last, "get --limit=1 --prefix "+prefix, &all); err != nil {
		return err
	}
	if all.Count != s.data.keys {
		return fmt.Errorf("%s has %d keys, expected %d", last.Name, all.Count, s.data.keys)
	}

	if err := s.checkValues(ctx, last, prefix+"pods/team-00"); err != nil {
		return err
	}

	var hashes []struct{ HashKV struct{ Hash uint32 } }
	if err := etcdctlOn(ctx, last, fmt.Sprint("endpoint hashkv --cluster --rev=", all.Header.Revision), &hashes); err != nil {
		return err
	}
	if len(hashes) != len(nodes) || len(slices.Compact(slices.Clone(hashes))) != 1 {
		return fmt.Errorf("the members have the hashes %v, expected %d equal ones", hashes, len(nodes))
	}
	return nil
}

func (s *site) checkValues(ctx context.Context, n *lab.Node, prefix string) error {
	var sample listing
	if err := etcdctlOn(ctx, n, "get --prefix "+prefix, &sample); err != nil {
		return err
	}
	values := make(map[string][]byte)
	for _, kv := range sample.Kvs {
		values[string(kv.Key)] = kv.Value
	}
	for i := range s.data.keys {
		name := string(key(s.data.group, i))
		if strings.HasPrefix(name, prefix) && !bytes.Equal(values[name], s.data.lastValue(i)) {
			return fmt.Errorf("%s lacks the last value of %s", n.Name, name)
		}
	}
	return nil
}
