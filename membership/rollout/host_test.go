package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/quorum"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// A fakeHost has the state that the steps of package provision read and change.
type fakeHost struct {
	site          *site
	name, address string
	private       string // behind NAT, the address on its interface
	isDown        bool
	isClone       bool   // it has the data of a member, but runs no etcd
	hostname      string // "": its name
	etcdha        string // the installed version
	holder        *remote.Holder
	ran           []string // its commands, each with the user of the login

	flags                      []string // of its unit or manifest; nil without one
	owner                      datadir.Owner
	hasProgram, hasCertificate bool
	failsToStart, hasFirewall  bool
	hasService, hasSecrets     bool
	refusesService             bool
	isUnmanageable             bool
	hasPostponedAudit          bool
	keptCAKey                  string
	needsGuard                 bool
	record                     host.MemberRecord
	claims                     []string // further addresses that it reports

	report                     *apiserver.Report // nil without an apiserver
	isNode, isAPIServerStopped bool
	isAPIServerBroken          bool
	rejectsAPIPort             bool
	otherPods                  []provision.OtherPod // each names the controlPlaneEndpoint
	keptPaths, missingPaths    []string

	restarting
}

func (h *fakeHost) peerURL() string   { return "https://" + h.address + ":2380" }
func (h *fakeHost) clientURL() string { return "https://" + h.address + ":2379" }

// ownAddress returns the address on the host's interface.
func (h *fakeHost) ownAddress() string { return cmp.Or(h.private, h.address) }

func (h *fakeHost) canListenAt(address string) bool {
	return address == h.ownAddress() || address == "0.0.0.0"
}

func (h *fakeHost) state() string {
	var servers []string
	if h.report != nil && !h.isAPIServerStopped {
		servers = h.report.Servers
	}
	quota, _ := etcdflags.Value(h.flags, etcdflags.Quota)
	return fmt.Sprintf("host %s unit=%t data=%t service=%t secrets=%t node=%t apiserver=%v quota=%s renewed=%t version=%s note=%t",
		h.name, h.flags != nil, h.owner.Member != 0, h.hasService, h.hasSecrets, h.isNode, servers, quota, h.isRenewed, h.version,
		h.note != nil || h.notice != nil)
}

// A login is the connection of a command to a host.
type login struct {
	*fakeHost
	command *command
	user    string
	isOwner bool // of the lock
}

func (l *login) Lock(_ context.Context, self remote.Holder) (remote.Holder, bool, error) {
	if l.holder != nil {
		return *l.holder, false, nil
	}
	l.holder, l.isOwner = &self, true
	return remote.Holder{}, true, nil
}

func (l *login) Close() {
	if l.isOwner {
		l.holder = nil
	}
}

func (l *login) TempDir(context.Context, string) error { return nil }
func (l *login) Read(context.Context, remote.Chunk) (remote.Chunk, error) {
	return remote.Chunk{}, nil
}

func (l *login) Write(context.Context, remote.Chunk) error {
	return l.command.call(func() error { l.hasProgram = true; return nil })
}

func (l *login) Run(_ context.Context, r remote.Request, _ func(string)) (string, error) {
	l.command.running.Lock()
	defer l.command.running.Unlock()

	line := strings.Join(r.Commands[0].Args, " ")
	l.ran = append(l.ran, l.user+": "+line)
	var result any
	err := l.command.call(func() (err error) {
		if l.refusesService && strings.HasPrefix(line, "etcdha init") {
			return errors.New("a file is missing")
		}
		if step, isStep := strings.CutPrefix(line, "etcdha member step "); isStep {
			result, err = l.step(step, slices.Concat(slices.Collect(maps.Values(r.Files))...))
		} else {
			result = l.program(line)
		}
		return err
	})
	printed, _ := json.Marshal(result)
	return string(printed), err
}

func decode[T any](data []byte) (request T) {
	if err := json.Unmarshal(data, &request); err != nil {
		panic(err)
	}
	return request
}

func (h *fakeHost) step(name string, request []byte) (any, error) {
	switch name {
	case "look":
		report := h.look()
		report.KeptCAKey, report.KeptPaths, report.OtherPods = h.keptCAKey, h.keptPaths, h.otherPods
		report.HasPostponedAudit = h.hasPostponedAudit
		return report, nil
	case "find-pods-naming":
		return h.otherPods, nil
	case "find-missing":
		return slices.DeleteFunc(decode[[]string](request), func(name string) bool { return !slices.Contains(h.missingPaths, name) }), nil
	case "check-unit":
		return nil, errors.New("etcd has no unit")
	case "describe":
		public := map[string][]byte{"trusted-ca-file": []byte("ca"), "cert-file": []byte("certificate")}
		m := provision.Model{Flags: h.flags, Setup: provision.Setup{Path: "etcd.service"}, ProgramSum: "sum", Public: public}
		if h.isNode {
			m.Image = "etcd:3.6.16"
		}
		return m, nil
	case "plan-setup":
		return h.planSetup(decode[provision.Newcomer](request)), nil
	case "connect":
		return nil, h.site.connect(decode[provision.Ports](request))
	case "check":
		return h.check(decode[provision.Member](request))
	case "can-sign":
		return provision.KeySearch{IsFound: h.name == "m1" && !h.site.lacksKeyOfCA, Dirs: []string{"/pki"}}, nil
	case "find-etcdha":
		return h.etcdha, nil
	case "make-key", "sign":
		return []byte(name), nil
	case "install":
		h.flags, h.hasCertificate = decode[provision.Member](request).Flags, true
	case "start":
		return nil, h.start()
	case "record-members":
		h.record = decode[host.MemberRecord](request)
	case "retire":
		h.flags = nil
	case "stop-service":
		h.hasService = false
	case "delete-secrets":
		h.hasSecrets = len(decode[[]string](request)) == 0
	case "schedule-audit":
		h.hasPostponedAudit = false
	case "set-endpoints":
		return true, nil
	case "describe-node":
		files := []provision.NodeFile{{Path: "/keys.yaml", Content: []byte("key")}}
		return provision.Node{Endpoint: "192.0.2.100:6443", Port: 6443, Files: files}, nil
	case "plan-node-files":
		return h.planNodeFiles(decode[[]provision.NodeFile](request)), nil
	case "probe-api":
		return "127.0.0.1:6443", h.probeAPI()
	case "await-node":
		return nil, h.probeAPI()
	case "invite":
		return provision.Invitation{Token: "id.secret"}, nil
	case "prepare-node":
	case "join-node":
		h.flags = []string{"--name=" + h.name, "--initial-advertise-peer-urls=" + h.peerURL()}
		err := h.start()
		h.becomeNode()
		return nil, err
	case "reset-node":
		h.expectOtherAPI(name)
		h.flags, h.isNode, h.report, h.isAPIServerStopped = nil, false, nil, false
	default:
		return h.restartStep(name, request)
	}
	return nil, nil
}

func (h *fakeHost) look() provision.Report {
	r := provision.Report{
		Name: h.name, NodeName: h.name, Time: h.site.Now(), Addresses: append([]string{h.ownAddress()}, h.claims...),
		PeerURLs:   []string{provision.URLAt(h.peerURL(), h.ownAddress())},
		HasSystemd: true, Kubeadm: "v1.33.4", IsNode: h.isNode, IsStacked: h.isNode, HasService: h.hasService,
	}
	r.Name = cmp.Or(h.hostname, h.name)
	r.Etcd.CanListen = slices.ContainsFunc(etcdclient.Hosts(etcdflags.Values(h.flags, "listen-peer-urls")...), h.canListenAt)

	if n := h.notice; n != nil {
		r.Unfinished = []unfinished.Work{{
			Code: finding.RestartUnfinished, Since: n.Since, Continue: n.Change.Advice().Text,
			StopsEtcd: h.note != nil && h.note.isOpen,
		}}
	}

	if h.isUnmanageable {
		r.Etcd.Unmanageable = remote.NewFailure(errors.New("its unit is read-only"))
	}
	r.Etcd.NeedsGuard = h.needsGuard
	r.Etcd.IsRunning = h.owner.Member != 0 && !h.isClone
	if r.Etcd.Owner = h.owner; h.flags != nil {
		r.Etcd.File, r.Etcd.Flags, r.Etcd.Version, r.Etcd.Program = "etcd.service", h.flags, h.version, provision.Program
	}
	if h.report != nil {
		r.Servers = h.report.Servers
	}
	if h.hasSecrets {
		r.Clusters, r.Secrets = 1, []string{"node key"}
	}
	return r
}

func (h *fakeHost) planSetup(n provision.Newcomer) (p provision.SetupPlan) {
	if p.Flags = h.flags; !n.KeepsOwn {
		p.Binary, p.Flags = provision.Program, []string{
			"--name=" + n.Name, "--initial-advertise-peer-urls=" + n.PeerURLs[0], "--advertise-client-urls=" + h.clientURL(),
			"--trusted-ca-file=/pki/ca.crt", "--cert-file=/pki/server.crt", "--key-file=/pki/server.key",
		}
	}
	return p
}

func (s *site) connect(ports provision.Ports) error {
	for _, url := range slices.Concat(ports.Open...) { // before anything listens, a rejection looks like a closed port
		if strings.HasSuffix(url, ":6443") && s.host(addressOf([]string{url})).rejectsAPIPort {
			return errors.New("cannot connect to " + url)
		}
	}
	for _, urls := range append(ports.Open, ports.New...) {
		if len(urls) > 0 && s.host(addressOf(urls)).hasFirewall {
			return errors.New("cannot connect to " + urls[0])
		}
	}
	return nil
}

func (h *fakeHost) check(m provision.Member) (provision.Needs, error) {
	needs := provision.Needs{Program: m.Binary != "" && !h.hasProgram, HasOldData: h.owner.Member != 0}
	if needs.HasOldData && !slices.Contains(m.Replaces, h.owner) {
		return needs, errors.New("it has the data of another etcd")
	}
	if !h.hasCertificate {
		needs.Certificates = map[string]string{"/pki/server.crt": "missing"}
	}
	return needs, nil
}

func (h *fakeHost) start() error {
	for _, m := range h.site.members() {
		isOwn := h.owner.Member == 0 || h.owner.Member == uint64(m.ID)
		if m.PeerURLs[0] == h.peerURL() && isOwn && !h.failsToStart {
			h.owner = datadir.Owner{Cluster: h.site.id, Member: uint64(m.ID)}
			h.site.Start(m.ID.String())
			return nil
		}
	}
	return &remote.Failure{Message: "etcd has exited"}
}

func (h *fakeHost) becomeNode() {
	h.isNode, h.site.nodes[h.name] = true, false
	h.rewire()
}

// rewire gives the apiserver the voters that are not withdrawn. That of a node keeps its own member.
func (h *fakeHost) rewire() {
	s := h.site
	h.report = &apiserver.Report{Host: h.name, Addresses: []string{h.address}, ClusterID: s.id, Revision: s.revision}
	for _, m := range s.members() {
		isUsed := !m.Learner && !slices.ContainsFunc(s.marks, func(w apiserver.Withdrawal) bool { return w.ID == uint64(m.ID) })
		if h.isNode {
			isUsed = m.PeerURLs[0] == h.peerURL()
		}
		if isUsed {
			h.report.Servers = append(h.report.Servers, strings.Replace(m.PeerURLs[0], ":2380", ":2379", 1))
			h.report.Members = append(h.report.Members, uint64(m.ID))
		}
	}
	slices.Sort(h.report.Servers)
}

func (h *fakeHost) program(line string) any {
	line = strings.Replace(line, " --server=https://127.0.0.1:6443 --tls-server-name=kubernetes", "", 1)
	if line == "etcdha host stop apiserver" {
		h.expectOtherAPI(line)
	}

	words := strings.Fields(line)
	has := func(prefix string) bool { return strings.HasPrefix(line, prefix) }
	switch kubectl := "kubectl --kubeconfig=" + provision.AdminConfig; {
	case has("etcdha apiserver rewire"):
		h.rewire()
		return map[string]any{"changed": true, "servers": h.report.Servers}
	case has("etcdha host set-aside"):
		if h.owner.Member != 0 {
			h.site.Stop(quorum.ID(h.owner.Member).String())
		}
		h.owner = datadir.Owner{}
	case has("etcdha init --step pack") && h.hasSecrets:
	case has("etcdha init --step join"):
		h.hasService = true
		h.hasSecrets = true
	case has("etcdha host st"):
		h.isAPIServerStopped = words[2] == "stop"
	case has(kubectl + " drain"), has(kubectl + " uncordon"):
		h.site.nodes[words[3]] = words[2] == "drain"
	case has(kubectl + " delete node --ignore-not-found -- "):
		delete(h.site.nodes, words[len(words)-1])
	case has("etcdha member guard") && h.isNode:
	case has(kubectl + " delete --namespace"), has("etcdha snapshot save"), has("etcdha audit"), has("etcdha restore rehearse"):
	default:
		h.site.t.Errorf("%s runs %s", h.name, line)
	}
	return nil
}
