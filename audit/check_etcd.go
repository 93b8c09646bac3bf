package audit

import (
	"net"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

const topicEtcd = "etcd"

var etcdChecks = []Check{
	{ID: "etcd-cluster", Topic: topicEtcd, judge: judgeCluster,
		Title: "all etcd servers belong to the same cluster and share its history",
		Why: "An etcd that starts with its old flags on an empty disk bootstraps a cluster of its own. " +
			"An apiserver that uses this etcd serves empty or outdated data."},
	{ID: "etcd-quorum", Topic: topicEtcd, judge: judgeQuorum,
		Title: "etcd survives the failure of a member",
		Why:   "Without a majority of its voters, etcd accepts no writes, and neither does Kubernetes."},
	{ID: "etcd-voters", Topic: topicEtcd, judge: judgeVoters,
		Title: "the number of voters is odd",
		Why:   "A fourth voter adds no fault tolerance: both three voters and four voters survive only one failure."},
	{ID: "etcd-members", Topic: topicEtcd, judge: judgeMembers,
		Title: "all members are healthy and agree with each other",
		Why:   "A member that is lagging, unreachable or no longer running cannot help maintain quorum when another member fails."},
	{ID: "etcd-disk-loss", Topic: topicEtcd, judge: judgeDiskLoss,
		Title: "etcd does not start automatically after losing its data",
		Why: "On an empty disk, etcd can bootstrap a new, empty cluster that has the old cluster's ids, so Kubernetes looks empty. " +
			"If --initial-cluster lists the other members (as after kubeadm join), the member can vote although it has lost its raft log."},
	{ID: "etcd-alarms", Topic: topicEtcd, judge: judgeMembers,
		Title: "no alarm is on",
		Why:   "While an alarm is active, etcd accepts no writes."},
	{ID: "etcd-space", Topic: topicEtcd, judge: judgeSpace,
		Title: "the databases are far below their quota and not badly fragmented",
		Why:   "A database that reaches its quota stops all writes."},
	{ID: "etcd-disks", Topic: topicEtcd, judge: judgeDisks,
		Title: "etcd writes a change within 100 ms",
		Why: "Every change in Kubernetes waits until a majority of the members has it on disk. " +
			"If a write takes longer than a heartbeat interval, then etcd can lose its leader under load. " +
			"So can kube-controller-manager and kube-scheduler."},
	{ID: "etcd-compaction", Topic: topicEtcd, judge: judgeCompaction,
		Title: "old revisions are removed from the databases",
		Why:   "Without compaction, each change makes the databases larger, until they reach their quota and all writes stop."},
	{ID: "etcd-versions", Topic: topicEtcd, judge: judgeVersions,
		Title: "all members run the same version, with no known bug that blocks an upgrade",
		Why: "A half-finished upgrade keeps the cluster at the lower version. " +
			"Some versions bring back removed members, or make a learner a voter, during an upgrade."},
	{ID: "etcd-settings", Topic: topicEtcd, judge: judgeEtcdSettings,
		Title: "all members have the same settings",
		Why: "All writes stop when one member reaches its quota. " +
			"Elections, compaction and the request size limit depend on which member is the leader or handles the request."},
	{ID: "etcd-tls", Topic: topicEtcd, judge: judgePorts,
		Title: "etcd requires certificates from clients and peers",
		Why:   "If no certificate is required, anyone who can reach etcd can read every Secret and delete the cluster."},
	{ID: "etcd-listen", Topic: topicEtcd, judge: judgeListen,
		Title: "etcd listens where other hosts need it, and uses TLS except on loopback",
		Why: "A port without TLS is exposed even if etcd does not advertise it. " +
			"Other hosts cannot reach a member that listens only on loopback."},
	{ID: "etcd-certificates", Topic: topicEtcd, judge: judgePortCertificates,
		Title: "no etcd certificate expires within 30 days",
		Why:   "Members with expired certificates cannot connect to each other, and the apiservers cannot connect to etcd."},
	{ID: "etcd-certificate-names", Topic: topicEtcd, judge: judgeCertificateNames,
		Title: "etcd's certificates are valid for the addresses that members and apiservers use",
		Why:   "Members and apiservers refuse a connection to a member whose certificate does not match its address."},
	{ID: "etcd-servers", Topic: topicEtcd, judge: judgeServers,
		Title: "each apiserver lists the right etcd members",
		Why:   "An apiserver that lists only one external member stops working when that member fails."},
	{ID: "encryption-at-rest", Topic: topicEtcd, judge: judgeEncryption,
		Title: "the apiservers encrypt the Secrets that they store",
		Why:   "Without encryption at rest, every copy of the database and every unencrypted backup contains all Secrets in plain text."},
}

// findingChecks assigns the findings of [membership.Findings] to checks, by the prefix of their codes. Findings that
// match no prefix belong to the etcd-members check.
var findingChecks = []struct{ code, check string }{
	{finding.QuorumPrefix, "etcd-quorum"}, {finding.ZoneQuorum, "etcd-quorum"}, {finding.EvenVoters, "etcd-voters"},
	{finding.AlarmPrefix, "etcd-alarms"}, {finding.HashPrefix, "etcd-alarms"}, {finding.DBPrefix, "etcd-space"},
	{finding.VersionPrefix, "etcd-versions"}, {finding.BugPrefix, "etcd-versions"},
	{finding.SettingsDiffer, "etcd-settings"},
	{finding.TwoClusters, "etcd-cluster"}, {finding.OtherCluster, "etcd-cluster"}, {finding.HistoriesDiffer, "etcd-cluster"},
}

func findingCheck(code string) string {
	for _, c := range findingChecks {
		if strings.HasPrefix(code, c.code) {
			return c.check
		}
	}
	return "etcd-members"
}

// needsStatus marks the check as not checked if it depends on the status of a member that did not respond. For alarms,
// one status is enough, because any up-to-date member knows all alarms.
func (o *observation) needsStatus(r *Result) {
	var unresponsive []string
	members := 0
	for i := range o.etcd.Members {
		if m := &o.etcd.Members[i]; !m.Ghost {
			members++
			if m.Status == nil {
				unresponsive = append(unresponsive, m.Label())
			}
		}
	}

	needsAll := r.ID == "etcd-space" || r.ID == "etcd-versions"
	alarmsUnknown := r.ID == "etcd-alarms" && len(unresponsive) == members
	if len(unresponsive) > 0 && (needsAll || alarmsUnknown) {
		r.needs("the status of %s", strings.Join(unresponsive, ", "))
	}
}

// judgeVoters checks that the number of voters is odd. It does not rely on [membership.Findings], which reports an even
// number only if there is no worse problem.
func judgeVoters(o *observation, r *Result) {
	if o.lacks(r, etcdMembers) {
		return
	}

	if cost := o.etcd.State().Count().EvenCost(); cost != "" {
		r.warn(o.etcd.EvenVotersRemedy(), "%s", cost).on(o.voterHosts(false)...).because("nodes-count")
	}
}

// judgeMembers adds the findings of [membership.Findings] that belong to the check of r.
func judgeMembers(o *observation, r *Result) {
	if o.lacks(r, etcdMembers) {
		return
	}
	o.needsStatus(r)

	for _, f := range membership.Findings(o.etcd.WithCommands(o.commands())) {
		switch {
		case findingCheck(f.Code) != r.ID:
		// This host cannot reach some voters. They may still be healthy, so the check cannot decide.
		case f.Code == finding.QuorumNotSeen, f.Code == finding.ClientURLLoopback && f.ByChoice:
			r.needs("a connection to every voter: %s", f.Text)
		case f.Planned:
			r.needs("the end of a planned change: %s", f.Text)
		case f.Severity == membership.Critical:
			r.down(f.Remedy, "%s", f.Text)
		case r.ID == "etcd-quorum": // the next failure stops all writes
			hosts := o.voterHosts(false)
			cause := "nodes-count"
			if down := o.voterHosts(true); len(down) > 0 {
				hosts = down[:1]
				cause = "etcd-members"
			}
			r.fail(f.Remedy, "%s", f.Text).on(hosts...).because(cause)
		case !o.etcd.HasQuorum:
			r.warn(f.Remedy, "%s", f.Text).because("etcd-cluster", "etcd-quorum")
		default:
			warning := r.warn(f.Remedy, "%s", f.Text).because("etcd-cluster", "nodes-ready")
			if i := slices.IndexFunc(o.etcd.Members, func(m membership.Member) bool { return m.Label() == f.Member }); i >= 0 {
				m := &o.etcd.Members[i]
				warning.on(o.hostOf(m))
				warning.broken = o.etcd.Health(m) != membership.Healthy
			}
		}
	}
}

// judgeSpace checks the size of each db. It passes only if every quota is known.
func judgeSpace(o *observation, r *Result) {
	judgeMembers(o, r)
	if r.Verdict != Passed {
		return
	}

	var unseen []string
	for _, m := range o.etcd.Listed() {
		if m.Status != nil && m.Status.DBSizeQuota == 0 {
			unseen = append(unseen, m.Label())
		}
	}
	if len(unseen) > 0 {
		r.needs("the quota of %s: run etcdha on each of their hosts, as root", strings.Join(unseen, ", "))
	}
}

// judgeQuorum checks that etcd survives the failure of any member, and of any host that runs several members.
func judgeQuorum(o *observation, r *Result) {
	judgeMembers(o, r)
	if r.Verdict != Passed {
		return
	}

	for _, p := range o.hosts() {
		f := failure{observation: o, lost: []string{p.name}}
		f.findMembers()
		if len(f.members) > 1 && f.etcdCost().Effect == Stops {
			remedy := advice.Prose("run each member on a separate host: docs/membership.md")
			r.fail(remedy, "%s has %d of %d members: etcd will lose quorum if that host fails",
				p.name, len(f.members), len(o.etcd.Members)).on(p.name)
		}
	}
}

func judgeVersions(o *observation, r *Result) {
	judgeMembers(o, r)
	if o.etcd == nil || len(r.Findings) > 0 {
		return
	}

	members := make(map[string][]string) // member names, keyed by version
	for _, m := range o.etcd.Listed() {
		if m.Status != nil {
			members[m.Status.Version] = append(members[m.Status.Version], m.Label())
		}
	}

	var versions []string
	for _, v := range sortedKeys(members) {
		versions = append(versions, v+" on "+strings.Join(members[v], ", "))
	}
	if len(versions) > 1 {
		r.warn(advice.Hintf("finish the upgrade, one member at a time%s", o.commands().Upgrade()),
			"the members have different versions: %s", strings.Join(versions, "; "))
	}
}

// voterHosts returns the hosts of the voters. If onlyDown is true, it omits the voters that are up.
func (o *observation) voterHosts(onlyDown bool) (hosts []string) {
	for _, m := range o.etcd.Listed() {
		if !m.Learner && (!onlyDown || !o.etcd.Health(m).IsUp()) {
			hosts = append(hosts, o.hostOf(m))
		}
	}
	return hosts
}

func judgePorts(o *observation, r *Result) {
	if o.lacks(r, etcdMembers) {
		return
	}

	for _, p := range o.etcdPorts {
		auth := "--client-cert-auth"
		ca := "--trusted-ca-file"
		if p.peer {
			auth = "--peer-client-cert-auth"
			ca = "--peer-trusted-ca-file"
		}
		flags := auth + " and " + ca

		switch {
		case p.plain:
			r.fail(advice.Hintf("configure %s with https:// URLs, certificates, %s", p.member, flags),
				"%s answers without TLS at %s", p.member, p.url)
		case p.open:
			r.fail(advice.Hintf("configure %s with %s\n%s", p.member, flags, o.commands().Set(p.member, auth+"=true", ca+"=FILE")),
				"%s accepts clients without a certificate at %s", p.member, p.url)
		case p.cert == nil:
			r.needs("a response from %s at %s", p.member, p.url)
		case !p.refused:
			r.needs("proof that %s refuses clients without a certificate at %s: "+
				"the port cannot be tested because it does not serve HTTP (is --listen-client-http-urls set?)", p.member, p.url)
		}
	}
}

func judgePortCertificates(o *observation, r *Result) {
	if o.lacks(r, etcdMembers) {
		return
	}

	for _, p := range o.etcdPorts {
		switch {
		case p.plain: // the etcd-tls check reports ports without TLS
		case p.cert == nil:
			r.needs("the certificate of %s at %s", p.member, p.url)
		default:
			judgeExpiry(o, r, o.hostOf(&membership.Member{Listed: membership.Listed{ClientURLs: []string{p.url}}}), p.cert,
				"the certificate of "+p.member+" at "+p.url, o.renewalOfEtcd(p.cert))
		}
	}
}

func judgeServers(o *observation, r *Result) {
	if o.lacks(r, etcdMembers) {
		return
	}

	var members []apiserver.Member
	for _, m := range o.etcd.Listed() {
		members = append(members, apiserver.Member{
			ID: uint64(m.ID), Name: m.Name, ClientURLs: m.ClientURLs, Learner: m.Learner, Healthy: o.etcd.Health(m) == membership.Healthy,
		})
	}

	for _, c := range o.instancesOf(r, apiserverName) {
		value, _ := c.flag("etcd-servers")
		_, secure := c.flag("etcd-cafile")
		current := etcdservers.Split(value)
		choice, err := apiserver.Choose(apiserver.Wish{
			Current: current, Members: members, Addresses: o.addressesOf(c.node), Secure: secure, Answers: o.loopbackMembers(c.node),
		})

		// unmatched collects the URLs that the apiserver has in --etcd-servers, but that apiserver.Choose has left out of
		// the correct server list.
		var unmatched []string
		for _, url := range current {
			if slices.ContainsFunc(choice.LeftOut, func(l apiserver.LeftOut) bool { return l.What == url }) {
				unmatched = append(unmatched, url)
			}
		}
		hasHostName := func(url string) bool { return net.ParseIP(strings.Join(etcdclient.Hosts(url), "")) == nil }

		switch known := len(current) - len(unmatched); {
		case err != nil:
			r.down(onThatHost(showAPIServer), "kube-apiserver on %s has --etcd-servers=%s: %v",
				c.node, value, err).on(c.node).because("etcd-cluster")
		case slices.ContainsFunc(unmatched, hasHostName):
			r.needs("to know which member each name in --etcd-servers=%s points to: on %s, run %s", value, c.node, showAPIServer)
		case known == 0 && o.hasReadyServer(c.node): // the apiserver reaches etcd through a load balancer or another network
			r.needs("to know which members --etcd-servers=%s points to: on %s, run %s", value, c.node, showAPIServer)
		case known == 0:
			r.down(onThatHost(advice.Commandf("%s --endpoints=%s", rewire, strings.Join(choice.Servers, ","))),
				"kube-apiserver on %s is not using any current etcd member: --etcd-servers=%s lists only removed or unknown members",
				c.node, value).on(c.node)
		case apiserver.SameServers(current, choice.Servers):
		case known == 1:
			r.fail(onThatHost(rewire), "kube-apiserver on %s depends on a single etcd member: it has --etcd-servers=%s, but should have %s",
				c.node, value, strings.Join(choice.Servers, ",")).on(c.node)
		default:
			r.warn(onThatHost(rewire), "kube-apiserver on %s has --etcd-servers=%s, but should have %s", c.node, value,
				strings.Join(choice.Servers, ",")).on(c.node)
		}
	}
}

// Commands for an apiserver that lists the wrong etcd members.
const (
	showAPIServer advice.Command = "etcdha apiserver show"
	rewire        advice.Command = "etcdha apiserver rewire --from-members"
)

// onThatHost returns the remedy to run a command on the host that a finding names.
func onThatHost(command advice.Command) advice.Hint {
	return advice.Hintf("on that host:\n%s", command)
}

func (o *observation) addressesOf(name string) []string {
	if name == o.thisHost.name && len(o.thisHost.addresses) > 0 {
		return o.thisHost.addresses
	}

	for _, n := range o.nodes {
		if n.name == name {
			return n.addresses
		}
	}
	return nil
}
