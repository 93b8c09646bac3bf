//go:build linux

package controlplane

import (
	"context"
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/restore/runbook"
)

// The runbook of a control plane with an external etcd is typed after each disaster in it. One of its apiservers is run by
// kubelet, and the other one by systemd.
func TestRunbookOfAnExternalEtcd(t *testing.T) {
	t.Parallel()
	s := newSite(t, 5)
	s.endQuickly()
	s.startEtcds(s.etcds[:3]...)
	s.startAPIServers(externalEtcd(clientURLs(s.etcds[:3]...)))
	s.useSystemd(s.cps[1])
	typeRunbook(t, s, s.etcds[:3], s.etcds[3:])
}

// typeRunbook causes each disaster, and does what the runbook says. new are hosts without a member.
func typeRunbook(t *testing.T, s *site, members, new []*host) {
	store := t.TempDir()
	s.saves(store, members[0])
	s.captures(t, store, members[0], "kept") // only the log has it
	b := readRunbook(s.cps[0].etcdha("restore", "runbook", "--store="+store, "--endpoints="+strings.Join(clientURLs(members...), ",")).stdout)
	b.site, b.members, b.new = s, members, new
	played := 0
	for _, d := range []struct {
		title string
		play  func(t *testing.T, b *book, title string)
	}{
		{"No member answers", stopMembers},
		{"A member is lost", func(t *testing.T, b *book, title string) { b.lose(members[2]); b.follow(t, title) }},
		{"A CORRUPT alarm", corruptMember},
		{"Most members will never start", func(t *testing.T, b *book, title string) { b.lose(members[1:]...); b.follow(t, title) }},
		{"A namespace was deleted", deleteNamespace},
		{"A batch job has changed", changeObjects},
		{"The API does not work any more", overwrite},
		{"No data directory is left", func(t *testing.T, b *book, title string) { b.lose(members...); b.follow(t, title) }},
		{"All hosts of etcd are lost", loseHosts},
	} {
		played++
		if !t.Run(d.title, func(t *testing.T) {
			b := b.in(t)
			start := time.Now()
			d.play(t, b, d.title)
			for _, h := range b.cps {
				b.serves(t, h, configMaps+"/kept")
			}
			t.Logf("played in %.0f s", time.Since(start).Seconds())
		}) {
			return
		}
	}
	if played != len(b.titles) {
		t.Errorf("the runbook has the disasters %q", b.titles)
	}
}

func stopMembers(t *testing.T, b *book, title string) {
	b.typeStep(t, block{runbook.EveryMember, stopEtcd})
	b.follow(t, title)
}

// corruptMember changes a value in the db of a member. kubeadm's etcd compares its data with the others when it starts, and ends.
func corruptMember(t *testing.T, b *book, title string) {
	h := b.members[2]
	h.must("sh", "-c", stopEtcd)
	db, err := bolt.Open(h.path("/var/lib/etcd/member/snap/db"), 0o600, nil)
	check(t, err)
	check(t, db.Update(func(tx *bolt.Tx) error {
		records := tx.Bucket([]byte("key"))
		key, value := records.Cursor().Last()
		changed := slices.Clone(value)
		changed[len(changed)/2] ^= 1
		return records.Put(slices.Clone(key), changed)
	}))
	check(t, db.Close())
	h.must("mv", "/etc/kubernetes/etcd.yaml", manifests)
	b.lost = []*host{h}
	b.follow(t, title)
}

// deleteNamespace deletes a namespace as its controller does, which does not run here.
func deleteNamespace(t *testing.T, b *book, title string) {
	const shop = "/api/v1/namespaces/shop"
	cp := b.cps[0]
	b.request(t, http.MethodPost, "/api/v1/namespaces", `{"metadata":{"name":"shop"}}`)
	b.request(t, http.MethodPost, shop+"/configmaps", `{"metadata":{"name":"prices"},"data":{"tea":"3"}}`)
	b.request(t, http.MethodDelete, shop, "")
	b.request(t, http.MethodDelete, shop+"/configmaps/prices", "")
	b.request(t, http.MethodPut, shop+"/finalize", `{"metadata":{"name":"shop"},"spec":{"finalizers":[]}}`)
	b.putBack(t, title, `(\d+) +deleted +namespaces/shop`)
	b.serves(t, cp, shop+"/configmaps/prices")
}

// changeObjects deletes an object, and changes another one.
func changeObjects(t *testing.T, b *book, title string) {
	b.request(t, http.MethodPost, configMaps, `{"metadata":{"name":"prices"},"data":{"tea":"3"}}`)
	b.request(t, http.MethodDelete, configMaps+"/kept", "")
	b.request(t, http.MethodPut, configMaps+"/prices", `{"metadata":{"name":"prices"},"data":{"tea":"0"}}`)
	b.putBack(t, title, `(\d+) +deleted +configmaps/kept`)
	if _, body, err := b.get(b.cps[0], configMaps+"/prices"); err != nil || !strings.Contains(body, `"tea":"3"`) {
		t.Errorf("the changed object is now %s, %v", body, err)
	}
}

// putBack types the steps below a title. The log of the first one names the revision for the second one.
func (b *book) putBack(t *testing.T, title, change string) {
	t.Helper()
	steps := b.steps(t, title)
	log := b.typeStep(t, steps[0]).stdout
	revision := regexp.MustCompile(change).FindStringSubmatch(log)
	if revision == nil {
		t.Fatalf("the log does not have %s:\n%s", change, log)
	}
	b.known = strings.NewReplacer("48213100", revision[1])
	b.typeStep(t, steps[1])
}

// overwrite deletes an object, and goes back to the time before that.
func overwrite(t *testing.T, b *book, title string) {
	// Revisions have the times of leases. One comes after the last change, and another one before the next.
	at := b.leaseAfter(t, time.Now()).UTC().Truncate(time.Second).Add(time.Second) // the lines have whole seconds
	b.leaseAfter(t, at)
	b.request(t, http.MethodDelete, configMaps+"/kept", "")
	steps := b.steps(t, title)
	b.known = strings.NewReplacer("2026-11-20T23:52:11Z", at.Format(time.RFC3339))
	preview := b.typeStep(t, steps[0]).stdout
	b.known = strings.NewReplacer("2026-11-20T23:52:11Z", at.Format(time.RFC3339), backupID.FindString(steps[1].lines), backupID.FindString(preview))
	for _, step := range steps[1:] {
		b.typeStep(t, step)
	}
}

// leaseAfter returns when an apiserver has renewed its lease.
func (b *book) leaseAfter(t *testing.T, at time.Time) (renewed time.Time) {
	t.Helper()
	wait.Until(t, "an apiserver has renewed its lease", func(context.Context) error {
		var leases struct {
			Items []struct{ Spec struct{ RenewTime time.Time } }
		}
		_, body, err := b.get(b.cps[0], "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases")
		if err == nil {
			err = json.Unmarshal([]byte(body), &leases)
		}
		if err != nil {
			return err
		}
		for _, l := range leases.Items {
			if l.Spec.RenewTime.After(renewed) {
				renewed = l.Spec.RenewTime
			}
		}
		return wait.That(renewed.After(at), "the last renewal is of %v, not after %v", renewed, at)
	})
	return renewed
}

var backupID = regexp.MustCompile(`\d{8}T\d{6}Z-r\d+-[0-9a-f]{4}`)

// loseHosts moves etcd to new hosts.
func loseHosts(t *testing.T, b *book, title string) {
	for _, h := range b.members {
		h.removeEtcd()
	}
	last := b.new[len(b.new)-1]
	b.known = strings.NewReplacer("10.0.0.11", b.new[0].address, "10.0.0.12", last.address)
	b.follow(t, title)
}

// request sends a request that has to succeed.
func (b *book) request(t *testing.T, method, path, body string) {
	t.Helper()
	if code, answer := b.answer(t, b.cps[0], method, path, body); code >= http.StatusMultipleChoices {
		t.Fatalf("%s %s: %d\n%s", method, path, code, answer)
	}
}

func (b *book) serves(t *testing.T, h *host, path string) {
	t.Helper()
	wait.Until(t, h.name+" serves "+path, func(context.Context) error { return b.responds(h, path, http.StatusOK) })
}

// book is a runbook, and the hosts on which it is typed.
type book struct {
	*site
	members, new []*host
	lost         []*host

	titles   []string
	blocks   map[string][]block // by title
	settings map[string]string  // by host; "" for all
	set      map[string]string  // variables that were typed on a host
	known    *strings.Replacer  // puts in what only the operator knows
}

// block is what to type on some hosts.
type block struct {
	on    runbook.Hosts
	lines string
}

var blockStart = regexp.MustCompile(`^On (.*?)(?: \(.*\))?(?:, as root)?:$`)

// readRunbook reads a runbook as a person does.
func readRunbook(markdown string) *book {
	b := &book{blocks: make(map[string][]block), settings: make(map[string]string), set: make(map[string]string), known: strings.NewReplacer()}
	title := ""
	for line := range strings.Lines(markdown) {
		line = strings.TrimSuffix(line, "\n")
		if heading, ok := strings.CutPrefix(line, "## "); ok {
			if title = heading; title != "Settings" {
				b.titles = append(b.titles, title)
			}
		}
		if on := blockStart.FindStringSubmatch(line); on != nil {
			b.blocks[title] = append(b.blocks[title], block{on: runbook.Hosts(on[1])})
		}
		if typed, ok := strings.CutPrefix(line, "    "); ok {
			b.blocks[title][len(b.blocks[title])-1].lines += typed + "\n"
		}
	}
	for _, settings := range b.blocks["Settings"] {
		b.settings[strings.TrimPrefix(string(settings.on), "each host")] = settings.lines
	}
	return b
}

// in returns the runbook for a subtest.
func (b *book) in(t *testing.T) *book {
	same := *b
	same.site = b.site.in(t)
	same.members, same.new = nil, nil
	for _, h := range b.members {
		same.members = append(same.members, h.in(t))
	}
	for _, h := range b.new {
		same.new = append(same.new, h.in(t))
	}
	return &same
}

// steps returns what is below a title, which may be shortened.
func (b *book) steps(t *testing.T, title string) []block {
	t.Helper()
	i := slices.IndexFunc(b.titles, func(other string) bool { return strings.HasPrefix(other, title) })
	if i < 0 {
		t.Fatalf("the runbook has only %q", b.titles)
	}
	return b.blocks[b.titles[i]]
}

// follow types everything below a title.
func (b *book) follow(t *testing.T, title string) {
	t.Helper()
	for _, step := range b.steps(t, title) {
		b.typeStep(t, step)
	}
}

// typeStep types a step on its hosts, and returns the last result. Every command has to succeed.
func (b *book) typeStep(t *testing.T, step block) (last result) {
	t.Helper()
	var typed []*command
	for _, h := range b.hosts(t, step.on) {
		typed = append(typed, b.typeOn(h, step.lines))
		if strings.HasSuffix(string(step.on), "one after the other") {
			typed[len(typed)-1].waitDone()
		}
	}
	for _, c := range typed {
		last = c.waitDone()
	}
	return last
}

func (b *book) hosts(t *testing.T, on runbook.Hosts) []*host {
	t.Helper()
	switch on {
	case runbook.EveryMember, runbook.RunningMembers:
		return b.members
	case runbook.OneMember, runbook.NewestMember:
		return b.members[:1]
	case runbook.LeftMembers:
		return slices.DeleteFunc(slices.Clone(b.members), func(h *host) bool {
			return slices.ContainsFunc(b.lost, func(lost *host) bool { return lost.name == h.name })
		})
	case runbook.LostMember:
		return b.lost
	case runbook.OtherMembers:
		return b.members[1:]
	case runbook.EveryAPIServer:
		return b.cps
	case runbook.ServingAPIServers:
		return slices.DeleteFunc(slices.Clone(b.cps), func(h *host) bool {
			return h.run("test", "-e", etcdManifest).code != 0 ||
				h.run(append([]string{tool("etcd37/etcdctl"), "endpoint", "health", "--dial-timeout=30s", "--command-timeout=30s"}, etcdFlags(h)...)...).code != 0
		})
	case runbook.OneAPIServer:
		return b.cps[:1]
	case runbook.FirstNew:
		return b.new[:1]
	case runbook.OtherNew:
		return b.new[1:]
	}
	t.Fatalf("nobody knows which hosts are meant: %q", on)
	return nil
}

var assignment = regexp.MustCompile(`(?m)^[A-Z_]+=\S*$`)

// typeOn types lines into a shell of a host, which has the settings of the runbook.
func (b *book) typeOn(h *host, lines string) *command {
	lines = b.known.Replace(lines)
	login := "cd /var/lib/etcdha\nexport KUBECONFIG=" + superAdmin + " PATH=" + systemdDir + ":" + bin + ":" + tool("kubernetes") + ":$PATH\n"
	c := h.start("sh", "-ec", login+b.settings[""]+b.settings[h.name]+b.set[h.name]+lines)
	for _, line := range assignment.FindAllString(lines, -1) {
		b.set[h.name] += line + "\n"
	}
	return c
}

const stopEtcd = "mv " + etcdManifest + " /etc/kubernetes/; while pgrep -x etcd; do sleep 0.1; done"

// lose removes the data of members, whose etcd kubelet starts again.
func (b *book) lose(hosts ...*host) {
	for _, h := range hosts {
		h.burns()
	}
	b.lost = hosts
}
