package recovery

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/clusterkeys"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/node/kubeadmversion"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// This file sets up new or reset hosts. It runs kubeadm with the configuration and the CAs of the old cluster.

// targetOf returns the host's entry in --target, or nil.
func (v *View) targetOf(h *Host) *membership.TargetMember {
	for _, m := range v.Target {
		if h.runs(dbfile.Member{PeerURLs: m.PeerURLs}) {
			return &m
		}
	}
	return nil
}

// nameNewHosts fills in the member name and URLs of hosts that have no etcd unit or manifest. The values come from
// --target, or else from the cluster's member list.
func (v *View) nameNewHosts() {
	var known []dbfile.Member
	for _, m := range v.Target {
		known = append(known, dbfile.Member{Name: m.Name, PeerURLs: m.PeerURLs})
	}
	known = append(known, filter(v.roster(new(v.source())).Members, func(m dbfile.Member) bool { return m.Name != "" })...)

	for _, h := range v.where(func(h *Host) bool { return h.Etcd.Service == "" }) {
		m, ok := h.memberIn(known)
		if ok && len(m.ClientURLs) == 0 {
			m.ClientURLs = []string{"https://" + net.JoinHostPort(addressesOf(m)[0], "2379")}
		}
		h.Etcd.Name = m.Name
		h.Etcd.PeerURLs = m.PeerURLs
		h.Etcd.ClientURLs = m.ClientURLs
	}
}

// isNode reports whether the host should run a kube-apiserver that kubeadm sets up.
func (v *View) isNode(h *Host) bool {
	isNew := v.targetOf(h) != nil && !v.etcdHasOwnHosts()
	return h.Kubeadm.Program && (isNew || slices.ContainsFunc(v.knownAPIServers(), h.Is))
}

// isBare reports whether a node is new or was reset. A node whose setup was interrupted counts too: kubelet is set up last, so
// its files are still missing.
func (v *View) isBare(h *Host) bool {
	lacksFiles := !h.Kubeadm.Certificates || !h.Kubeadm.Kubelet
	return v.isNode(h) && h.APIServer.File == "" && lacksFiles
}

// certify returns the step that writes the CAs and certificates on new or reset nodes. The step also writes etcd's
// manifest, in a place where kubelet does not start it yet.
func (v *View) certify(s *source) (*Step, error) {
	bare := v.where(func(h *Host) bool { return v.isBare(h) && v.shouldVote(h, s) })
	if err := v.checkTopologyIsKnown(s.state, bare); err != nil {
		return nil, err
	}

	for _, h := range bare {
		hasCAs := h.Kubeadm.Authorities || h.Kubeadm.CA && s.state.isExternal()
		switch {
		case s.state.isExternal() && h.Etcd.Service == "":
			return nil,
				fail.WithHint(fail.Unsafef("%s has no systemd unit or static pod manifest for etcd, and kubeadm does not set up an external etcd",
					h.Name),
					"install etcd on that host with the old settings and the old CA, and repeat the command; see docs/kubespray.md#new-hosts")
		case !slices.Contains(v.Readers(), h):
			return nil, fail.WithHint(fail.Unsafef(
				"cannot set up host %s: kubeadm's settings must come from a backup, and that host cannot read the backup", h.Name),
				"use a --store that the host can read, or skip the host with --gone %s, and add it later with kubeadm join", h.Name)
		case v.checkBackup() != nil:
			return nil, v.checkBackup()
		case (!hasCAs || h.Kubeadm.LacksShared) && v.Backup.lacksKeys(s.state) != "":
			return nil, v.Backup.errWithoutKeys(h, s.state)
		}
	}

	return newStep(Certify, bare, v.certifyCommands), nil
}

// lacksKeys names the cluster keys that are missing from the backup, or returns "". kubeadm would generate new keys in
// their place.
func (b *Backup) lacksKeys(s *State) string {
	keys := cmp.Or(b.Content, new(Content)).HostKeys
	if s.isExternal() {
		return keys.Lacks(clusterkeys.FrontProxyCA)
	}
	return keys.Lacks(clusterkeys.FrontProxyCA, clusterkeys.EtcdCA)
}

func (b *Backup) errWithoutKeys(h *Host, s *State) error {
	c := cmp.Or(b.Content, new(Content))
	why := "the backup does not include " + b.lacksKeys(s)
	if c.FilesErr != "" {
		why = "the files in the backup cannot be read: " + c.FilesErr
	}
	err := fail.Unsafef("%s lacks the cluster's CAs, and %s", h.Name, why)

	hint := advice.Prose("copy the old certificatesDir to the same path on that host: new CAs would lock out all nodes and service accounts")
	if c.KeysIn != "" {
		hint = advice.Hintf("an earlier backup has host files. Unless the CAs were replaced since, run on each new host, "+
			"with the same --store and --identity: %s", advice.Commandf("etcdha restore files %s --apply", c.KeysIn))
	}
	return fail.WithHint(err,
		"%s\nif the certificatesDir is not %s, also create %[2]s as a link to the certificatesDir, because etcdha looks for the CAs there",
		hint, host.KubeadmPKI)
}

// kubeadmKeys returns [Content.KubeadmKeys] of the backup, or "".
func (v *View) kubeadmKeys() string {
	return cmp.Or(cmp.Or(v.Backup, new(Backup)).Content, new(Content)).KubeadmKeys
}

// withKeys extends the arguments of "etcdha restore kubeadm-config". If kubeadm's ConfigMaps are encrypted at rest, it
// appends --encryption-config with the path of the encryption configuration. The command cannot find that path by itself on
// a new host, which has no kube-apiserver manifest yet.
func (v *View) withKeys(args ...string) []string {
	if file := v.kubeadmKeys(); file != "" {
		return append(slices.Clip(args), "--encryption-config="+file)
	}
	return args
}

func (v *View) certifyCommands(h *Host) (commands []remote.Command) {
	if v.Backup.Files && cmp.Or(v.Backup.Content, new(Content)).FilesErr == "" {
		commands = append(commands, etcdha("restore files", v.Backup.ID, "--apply"))
	}
	commands = append(commands, h.kubeadmConfig(v.withKeys(v.BackupArgs()...)...), phase("certs", "all"), phase("kubeconfig", "all"))

	// If the host has no etcd manifest or unit, write a manifest outside kubelet's directory. kubelet must not start etcd
	// before the host has its data.
	if h.Etcd.Service == "" {
		write, move := kubeadmversion.DryRun(phase("etcd", "local").Args, "etcd.yaml", staticpod.AsideDir)
		commands = append(commands, command(write...), command(move...))
	}

	return append(commands, command("mkdir", "-p", "-m", "700", staticpod.Dir), phase("kubelet-start"))
}

// setUpEtcd returns the step that writes etcd's manifest on hosts that already have the data.
func setUpEtcd(on []*Host) (*Step, error) {
	for _, h := range on {
		if !h.Kubeadm.Program || !h.Kubeadm.Authorities {
			return nil, fail.WithHint(fail.Unsafef("%s has no systemd unit or static pod manifest for etcd", h.Name),
				"if a unit on that host starts etcd, write its name, such as etcd3.service, to %s, and repeat the command\n"+
					"otherwise, create etcd's unit or manifest, using another host as a model", etcdflags.UnitRecord)
		}
	}

	return newStep(SetUpEtcd, on, func(h *Host) []remote.Command {
		return []remote.Command{h.kubeadmConfig(h.Etcd.DataDir), phase("etcd", "local")}
	}), nil
}

// setUpAPIServers returns the step that writes the control-plane manifests on nodes that are ready to run
// kube-apiserver. It does not overwrite an invalid manifest.
func (v *View) setUpAPIServers(s *source) (*Step, error) {
	without := v.where(func(h *Host) bool {
		hasEtcd := h.Etcd.Name == "" || h.votes(s.state)
		canBeSetUp := h.Kubeadm.Certificates && hasEtcd
		return v.isNode(h) && h.APIServer.File == "" && canBeSetUp
	})

	if err := v.checkTopologyIsKnown(s.state, without); err != nil {
		return nil, err
	}
	for _, h := range without {
		if err := v.obstacle(h, nil); err != nil {
			return nil, err
		}
	}

	args := v.withKeys("--now")
	if s.state.isExternal() {
		args = append(args, "--etcd-servers="+strings.Join(v.externalServers(s), ","))
	}
	return newStep(SetUpAPIServer, without, func(h *Host) []remote.Command {
		return []remote.Command{h.kubeadmConfig(args...), phase("control-plane", "all")}
	}), nil
}

// isUnmarked reports whether the recovery must add the control-plane label and taint to the host's Node. They are missing if
// kubelet has had to register the Node anew. That happens if the host was reinstalled, or joined the cluster after the
// restored data was written.
func (v *View) isUnmarked(h *Host) bool {
	if !h.Etcd.Unmarked || !h.Kubeadm.Program || !h.Kubeadm.Kubelet {
		return false
	}

	// If kubelet's kubeconfig has an embedded certificate, an earlier recovery has set up this host, and was then
	// interrupted.
	isReinstalled := v.targetOf(h) != nil || v.hasDone(SetUpAPIServer) || h.Kubeadm.Embedded
	return isReinstalled || v.hasRestored(new(v.source()))
}

// mark returns the commands that annotate, taint and label the host's Node. The label is set last. If the step is interrupted,
// the missing label makes the next run repeat it.
func mark(h *Host) []remote.Command {
	return []remote.Command{h.kubeadmConfig("--now"), etcdha("host annotate-node"), phase("mark-control-plane")}
}

// kubeadmConfig returns the command that writes kubeadm's configuration for this host and its member. The arguments
// select the backup or data from which the configuration is read.
//
// The command must not stop a recovery halfway because of missing keys. [View.certify] and [View.MissingKeys] have
// judged them before the plan was approved.
func (h *Host) kubeadmConfig(from ...string) remote.Command {
	from = append(slices.Clip(from), "--accept-missing-keys")
	if h.Etcd.Name != "" {
		from = append(from, "--name="+h.Etcd.Name, "--peer-urls="+strings.Join(h.Etcd.PeerURLs, ","))
	}
	return kubeadmConfig(from...)
}

func kubeadmConfig(args ...string) remote.Command {
	return remote.Command{Args: etcdha("restore kubeadm-config", args...).Args, Stdout: "kubeadm.yaml"}
}

// phase returns the command that runs a phase of kubeadm init.
func phase(name ...string) remote.Command {
	return command(kubeadm.InitPhase("kubeadm.yaml", name...)...)
}
