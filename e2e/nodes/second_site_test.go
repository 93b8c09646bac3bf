//go:build linux

package nodes

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
	"github.com/etcdha/etcdha/internal/testing/pasted"
)

// A site is lost under writes, with all its disks. A host that has followed its store serves the same objects, by the lines of
// docs/second-site.md, and another node joins it. When these are lost too, a new host takes over by the lines of docs/restore.md, and then
// one by those of the runbook. A spare host restores the same data when the store is gone.
func TestSecondSite(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	second, spare := s.follow("cp2"), s.follow("cp5")
	s.findsDeleted(second)
	s.save()
	before := s.first.kubeadmObjects()
	runbook := s.first.must(s.asWriter("etcdha restore runbook"))

	stop := writeAndRemember(s.first)
	followed := s.creates("followed")
	second.awaits(s.backup, followed+100)
	lost := time.Now()
	s.first.destroy()
	acked := stop()

	restored := s.failOver(second)
	if restored < followed+100 {
		t.Errorf("revision %d was restored, and the standby had more", restored)
	}
	second.servesAll(acked, restored, lost)
	second.hasUnchanged(before)
	s.until("the follower has ended", func() error { return second.run("journalctl -u etcdha-standby | grep 'A member was restored'").err() })
	s.until("the old node is deleted", func() error { return second.run("kubectl delete node cp1 --ignore-not-found").err() })
	cp3 := s.bootWithPatches("cp3")
	joined := s.joinedPortrait(cp3, second.node)
	second.equals(joined)
	s.serves()
	s.canUpgrade(second.node)

	second.destroy()
	cp3.destroy()
	for i, lines := range []string{blocks(t, "restore.md", "Restore on a new host")[0], linesForNewHost(t, runbook)} {
		n := s.boot(fmt.Sprint("cp", 6+i))
		const settings = "export ETCDHA_STORE=URL ETCDHA_IDENTITY=/share/key.txt AWS_ACCESS_KEY_ID=READER AWS_SECRET_ACCESS_KEY=PASSWORD\n"
		printed := n.must(s.filled(n, settings+lines))
		if got := numberIn(t, restoredRevision, printed); got != restored {
			t.Errorf("without a standby, revision %d was restored, expected %d", got, restored)
		}
		n.servesAll(acked, restored, lost)
		if i == 0 { // as after a failure
			n.must("sed -i '/^skipPhases:/a - preflight' kubeadm.yaml; kubeadm init --config=kubeadm.yaml")
		}
		n.hasUnchanged(before)
		n.equals(joined)
		s.canUpgrade(n)
		n.destroy()
	}

	spare.awaits(s.backup, restored)
	s.shelf.destroy()
	refusal := spare.prints(withStore(t, s.filled(spare.node, failOverLines(t)[1])), 11, "the store cannot be read")
	alone := find(t, `(etcdha restore now .* --rev \d+)`, refusal)
	if got := numberIn(t, restoredRevision, spare.must(withStore(t, alone))); got != restored {
		t.Errorf("without the store, revision %d was restored, expected %d", got, restored)
	}
}

// linesForNewHost returns what a runbook has for the first new host, with a word in capitals for its address.
func linesForNewHost(t *testing.T, runbook string) string {
	t.Helper()
	var all []string
	for _, block := range regexp.MustCompile(`On the first new host:\n\n((?: {4}.*\n)+)`).FindAllStringSubmatch(runbook, -1) {
		all = append(all, manual.Unindent(block[1]))
	}
	lines := pasted.Script(all...)
	if !strings.Contains(lines, "kubeadm init --config") {
		t.Fatalf("the runbook has no lines for a new host:\n%s", runbook)
	}
	return strings.NewReplacer("ADDRESS=10.0.0.11", "OWN=ADDRESS", "$ADDRESS", "$OWN").Replace(lines)
}

const restoredRevision = `changes +\d+ revisions? up to (\d+)`

// numberIn returns the last group of a pattern, or the whole match, as a number.
func numberIn(t *testing.T, pattern, text string) int64 {
	t.Helper()
	number, err := strconv.ParseInt(find(t, pattern, text), 10, 64)
	expect.NoError(t, err)
	return number
}

// creates creates a ConfigMap on the first site, and returns its revision.
func (s *sites) creates(name string) int64 {
	s.t.Helper()
	return numberIn(s.t, `\d+`, s.first.must(s.first.ownKubectl("create configmap "+name+" -o jsonpath={.metadata.resourceVersion}")))
}

// findsDeleted finds an object that no backup has, and that the cluster has compacted away.
func (s *sites) findsDeleted(h standbyHost) {
	t := s.t
	t.Helper()
	created := s.creates("doomed")
	h.awaits(s.backup, created)
	existed := time.Now().UTC().Format(time.RFC3339Nano)
	s.first.must(s.first.ownKubectl("delete configmap doomed"))
	later := s.creates("later")
	h.awaits(s.backup, later)
	const etcdctl = "cd /etc/kubernetes/pki/etcd; etcdctl --cacert=ca.crt --cert=healthcheck-client.crt " +
		"--key=healthcheck-client.key --command-timeout=1m --dial-timeout=1m "
	s.first.must(fmt.Sprint(etcdctl, "compact --physical ", later))
	live := s.first.run(fmt.Sprint(etcdctl, "get /registry/configmaps/default/doomed --rev=", created))
	if !strings.Contains(live.stderr, "has been compacted") {
		t.Fatalf("the cluster still has it: %+v", live)
	}
	s.until("the log has the compaction", func() error {
		if compacted := numberIn(t, `compact revision\D+(\d+)`, h.must(withStore(t, "etcdha snapshot status now"))); compacted <= created {
			return fmt.Errorf("it is compacted up to %d, expected more than %d", compacted, created)
		}
		return nil
	})

	const deletion = `(\d+) +deleted +configmaps/doomed`
	deleted := numberIn(t, deletion, h.must(withStore(t, "etcdha snapshot log --since 1h -n default")))
	again := numberIn(t, deletion, h.must(withStore(t, fmt.Sprint("etcdha snapshot log --rev ", deleted))))
	if again != deleted || deleted <= created {
		t.Errorf("created at revision %d, and deleted at %d or %d", created, deleted, again)
	}
	for moment, exists := range map[string]bool{
		fmt.Sprint("--before ", deleted): true,
		"--at " + existed:                true,
		fmt.Sprint("--rev ", deleted):    false,
	} {
		r := h.run(withStore(t, "etcdha snapshot extract configmaps/doomed -n default "+moment))
		if found := strings.Contains(r.stdout, "name: doomed\n"); found != exists {
			t.Errorf("%s: the ConfigMap exists: got %t, want %t\n%+v", moment, found, exists, r)
		}
		if !exists && !strings.Contains(r.stderr, "its deletion began") {
			t.Errorf("%s: the error does not say when the deletion began\n%+v", moment, r)
		}
	}
}

// rememberedWrite is a write that a client was told of.
type rememberedWrite struct {
	Metadata metav1.ObjectMeta
	at       time.Time
}

// writeAndRemember creates one ConfigMap after the other, until stop is called.
func writeAndRemember(n *node) (stop func() []rememberedWrite) {
	n.t.Helper()
	config, err := clientcmd.RESTConfigFromKubeConfig([]byte(n.read("/etc/kubernetes/admin.conf")))
	expect.NoError(n.t, err)
	config.Dial = n.cluster.dial
	config.Proxy = http.ProxyURL(nil) // not that of the machine
	client, err := rest.HTTPClientFor(config)
	expect.NoError(n.t, err)

	ctx, cancel := context.WithCancel(n.t.Context())
	create := func() (w rememberedWrite, ok bool) {
		request, _ := http.NewRequestWithContext(ctx, http.MethodPost, config.Host+"/api/v1/namespaces/default/configmaps",
			strings.NewReader(`{"metadata":{"generateName":"written-"}}`))
		request.Header.Set("Content-Type", "application/json")
		response, err := client.Do(request)
		if err != nil {
			return w, false
		}
		defer response.Body.Close()
		w.at = time.Now()
		ok = response.StatusCode == http.StatusCreated && json.NewDecoder(response.Body).Decode(&w) == nil
		return w, ok
	}

	done := make(chan []rememberedWrite, 1)
	go func() {
		var all []rememberedWrite
		for ctx.Err() == nil {
			if w, ok := create(); ok {
				all = append(all, w)
			}
			time.Sleep(20 * time.Millisecond)
		}
		done <- all
	}()
	return func() []rememberedWrite { cancel(); return <-done }
}

// failOver runs the lines of the page, and returns the revision that was restored.
func (s *sites) failOver(h standbyHost) int64 {
	s.t.Helper()
	lines := failOverLines(s.t)
	printed := h.must(withStore(s.t, s.filled(h.node, lines[1])))
	h.must(withStore(s.t, s.filled(h.node, strings.Join(lines[2:], " &&\n"))))
	return numberIn(s.t, restoredRevision, printed)
}

// servesAll checks that a node serves exactly the acknowledged objects up to a revision, as they were.
func (n *node) servesAll(acked []rememberedWrite, revision int64, lost time.Time) {
	t := n.t
	t.Helper()
	var list metav1.PartialObjectMetadataList
	n.cluster.until("the load balancer leads to "+n.name, func() error {
		r := n.run("kubectl get --raw=/api/v1/namespaces/default/configmaps")
		if r.code != 0 {
			return r.err()
		}
		return json.Unmarshal([]byte(r.stdout), &list)
	})

	served := make(map[string]metav1.ObjectMeta)
	for _, item := range list.Items {
		served[item.Name] = item.ObjectMeta
	}

	missing, oldest := 0, time.Duration(0)
	for _, w := range acked {
		want := w.Metadata
		got, ok := served[want.Name]
		what := fmt.Sprintf("%s, written at %s and restored up to revision %d", want.Name, want.ResourceVersion, revision)
		expect.Equal(t, what+": exists", ok, numberIn(t, `\d+`, want.ResourceVersion) <= revision)
		if ok {
			expect.Equal(t, what+": UID", got.UID, want.UID)
			expect.Equal(t, what+": resource version", got.ResourceVersion, want.ResourceVersion)
		}
		if !ok {
			missing, oldest = missing+1, max(oldest, lost.Sub(w.at))
		}
	}

	if missing == len(acked) {
		t.Errorf("none of %d writes is served", len(acked))
	}
	n.cluster.logf("%d of %d acknowledged writes are lost, those of the last %.2f s", missing, len(acked), oldest.Seconds())
}
