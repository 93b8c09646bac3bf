package etcdservers

import (
	"regexp"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
)

// refuseForeign refuses files that etcdha must not edit: scripts, templates, generated files, and files that belong to
// another system. Such a system would overwrite an edit or never read it.
func refuseForeign(src *source) error {
	if strings.HasPrefix(src.data, "#!") {
		return src.refuse(1, "is a script", "change the server list by hand, in the script or in the file that it reads")
	}

	content := uncommented(src.data)
	for _, o := range owners {
		if o.owns(src.path, content) {
			return &Refusal{Path: src.path, Reason: o.reason, Instead: o.instead}
		}
	}

	switch isGenerated := generated.MatchString(leadingComments(src.data)); {
	case isGenerated && looksLikeUnit(src.data):
		return src.refuse(0, "is a generated unit", generatedInstead)
	case isGenerated:
		return src.refuse(0, "is marked as generated, so a change would be overwritten",
			"change the source of this file, then generate the file again")
	}

	hasMarks := templateMark.MatchString(content) && !looksLikeUnit(src.data)
	hasTemplateSyntax := templateLine.MatchString(content) || placeholder.MatchString(content) || hasMarks
	if templateName.MatchString(src.path) || hasTemplateSyntax {
		return src.refuse(0, "is a template", "change the template's values, then render it again")
	}
	return nil
}

// leadingComments returns the comment lines at the beginning of a text.
func leadingComments(data string) string {
	var kept strings.Builder
	for line := range strings.Lines(strings.TrimPrefix(data, bom)) {
		if text := strings.TrimSpace(line); text != "" && text != "---" && !systemdunit.IsComment(text) {
			break
		}
		kept.WriteString(line)
	}
	return kept.String()
}

// uncommented returns a text without its comment lines.
func uncommented(data string) string {
	var kept strings.Builder
	for line := range strings.Lines(data) {
		if !systemdunit.IsComment(line) || strings.HasPrefix(line, "#cloud-config") {
			kept.WriteString(line)
		}
	}
	return kept.String()
}

const generatedInstead = "change the file that this unit is generated from, or override ExecStart= in a drop-in in /etc"

var (
	generated = regexp.MustCompile(
		`(?i)\bdo not (edit|modify|change)\b|\b(auto)?generated (by|from|with|using)\b|\bautomatically generated\b`)
	templateName = regexp.MustCompile(`\.(j2|jinja2?|erb|epp|tmpl|tpl|tftpl|gotmpl|mustache|template)$`)

	// templateLine matches lines that occur only in templates. It ignores {{ }} in the middle of a line, which a unit
	// may pass to a command such as docker inspect.
	templateLine = regexp.MustCompile(`(?m)^\s*(\{\{|\{%|<%|%\{)|%\{ *(for|if|else|endfor|endif)\b`)

	templateMark = regexp.MustCompile(`\{\{|\{%|<%`)

	// placeholder matches a server list that contains a placeholder such as __NAME__.
	placeholder = regexp.MustCompile(`(?i:etcd[-_]servers)[^\n]*__[A-Z0-9_]+__`)
)

// owner describes another system, such as k3s, that manages its own files. Its files are recognized by path or by content.
type owner struct {
	path, content *regexp.Regexp
	extraContent  *regexp.Regexp // optional second pattern that the content must match
	reason        string
	instead       advice.Hint
}

// owns reports whether a file belongs to this system.
func (o owner) owns(path, content string) bool {
	if o.path != nil && o.path.MatchString(path) {
		return true
	}
	if o.content == nil || !o.content.MatchString(content) {
		return false
	}
	return o.extraContent == nil || o.extraContent.MatchString(content)
}

// topKey returns a pattern for a YAML or JSON line that begins with one of the given keys.
func topKey(keys string) *regexp.Regexp { return regexp.MustCompile(`(?m)^["']?(` + keys + `)["']?:`) }

// apiGroup returns a pattern for Kubernetes objects in the given API groups.
func apiGroup(groups string) *regexp.Regexp {
	return regexp.MustCompile(`(?m)["']?\bapiVersion["']?:\s*["']?([a-z.-]+\.)?(` + groups + `)/`)
}

// owners lists the known systems in the order in which they are tried. RKE2 comes before k3s, because RKE2's files
// mention k3s paths.
var owners = []owner{
	{
		path:    regexp.MustCompile(`/run/systemd/(generator(\.early|\.late)?|transient)/`),
		reason:  "is a generated unit",
		instead: advice.Prose(generatedInstead),
	}, {
		path:    regexp.MustCompile(`^/nix/store/`),
		content: regexp.MustCompile(`(?m)^(ExecStart|Environment)=.*/nix/store/`),
		reason:  "is built by NixOS",
		instead: advice.Prose("change services.kubernetes.apiserver.etcd.servers in the NixOS configuration, and rebuild"),
	}, {
		path:    regexp.MustCompile(`/(var/lib|etc)/rancher/rke2/|/rke2-(server|agent)\.(service|env)$`),
		content: regexp.MustCompile(`(?m)^ExecStart=\S*/rke2\b|^RKE2_[A-Z_]+=|rancher/hardened-kubernetes|/var/lib/rancher/rke2\b`),
		reason:  "belongs to RKE2, which writes its control-plane manifests itself",
		instead: advice.Prose("add or remove RKE2 server nodes to change the etcd members. " +
			"Each apiserver uses its local member. The settings are in /etc/rancher/rke2/config.yaml"),
	}, {
		path:    regexp.MustCompile(`/(var/lib|etc)/rancher/k3s/|/k3s(-agent)?\.service(\.env)?$`),
		content: regexp.MustCompile(`(?m)^ExecStart=\S*/k3s\b|^K3S_[A-Z_]+=|--datastore-endpoint\b|/k3s($|[\s"'])`),
		reason:  "belongs to k3s, which runs kube-apiserver within its own process",
		instead: advice.Prose("for an external etcd, set --datastore-endpoint (datastore-endpoint in /etc/rancher/k3s/config.yaml) " +
			"and restart k3s. For the embedded etcd, add or remove server nodes"),
	}, {
		content: topKey(`datastore-endpoint|etcd-arg|kube-apiserver-arg|etcd-snapshot-[a-z-]+`),
		reason:  "is a k3s or RKE2 configuration file",
		instead: advice.Prose("for an external etcd, change datastore-endpoint by hand and restart the service. " +
			"For the embedded etcd, add or remove server nodes"),
	}, {
		path:    regexp.MustCompile(`/var/snap/microk8s/|/snap\.microk8s\.[^/]*$`),
		content: regexp.MustCompile(`/var/snap/microk8s/|\$\{?SNAP_(DATA|COMMON)\b`),
		reason:  "belongs to MicroK8s",
		instead: advice.Hintf("change /var/snap/microk8s/current/args/kube-apiserver by hand, then run `%s` and `%s`. "+
			"With the default datastore (dqlite), add and remove nodes with `%s` and `%s`",
			advice.Command("microk8s stop"), advice.Command("microk8s start"),
			advice.Command("microk8s join"), advice.Command("microk8s remove-node")),
	}, {
		path:    regexp.MustCompile(`/var/lib/k0s/|/etc/k0s/|/k0s(controller|worker)\.service$`),
		content: regexp.MustCompile(`(?m)\bapiVersion["']?:\s*["']?[a-z0-9.]*k0sproject\.io/|^ExecStart=\S*/k0s\b`),
		reason:  "belongs to k0s, which starts kube-apiserver itself",
		instead: advice.Hintf("for an external etcd, change spec.storage.etcd.externalCluster.endpoints in the k0s configuration "+
			"and restart k0s. For the built-in etcd, add or remove controllers (`%s`)",
			advice.Command("k0s etcd leave")),
	}, {
		content:      regexp.MustCompile(`(?m)^version: *["']?v1alpha1\b|"version"\s*:\s*"v1alpha1"`),
		extraContent: regexp.MustCompile(`(?m)^(machine|cluster):|"(machine|cluster)"\s*:`),
		reason:       "is a Talos machine configuration, and Talos sets the server list itself",
		instead: advice.Hintf("let Talos manage the server list. "+
			"To change the etcd members, add or remove control plane nodes (`%s`, `%s`)",
			advice.Command("talosctl etcd members"), advice.Command("talosctl reset")),
	}, {
		content:      topKey(`cluster`),
		extraContent: regexp.MustCompile(`(?m)^ +apiServer:`),
		reason:       "is a patch for a Talos machine configuration, and Talos sets the server list itself",
		instead: advice.Hintf("remove the server list from the patch, and let Talos manage the list. "+
			"To change the etcd members, add or remove control plane nodes (`%s`, `%s`)",
			advice.Command("talosctl etcd members"), advice.Command("talosctl reset")),
	}, {
		content: regexp.MustCompile(`\btalos\.dev/config-version\b`),
		reason:  "belongs to Talos, which writes its control-plane manifests itself",
		instead: advice.Hintf("let Talos manage the server list. "+
			"To change the etcd members, add or remove control plane nodes (`%s`, `%s`)",
			advice.Command("talosctl etcd members"), advice.Command("talosctl reset")),
	}, {
		path: regexp.MustCompile(`/etc/kubernetes/static-pod-resources/`),
		content: regexp.MustCompile(
			`["']?namespace["']?: *["']?openshift-kube-apiserver\b|["']?apiServerArguments["']?:|\bapiVersion["']?: *["']?[a-z.]+\.openshift\.io/`),
		reason: "belongs to OpenShift, whose operators manage this file",
		instead: advice.Prose("follow OpenShift's procedure to replace the control plane machine or member. " +
			"The etcd and kube-apiserver operators then update the list"),
	}, {
		content: regexp.MustCompile(`\bapiVersion["']?: *["']?kops\.k8s\.io/|\bdns\.alpha\.kubernetes\.io/(internal|external)\b|` +
			`/\.?kube-apiserver-healthcheck\b|--etcd-cafile=/srv/kubernetes/kube-apiserver/`), // matches kOps clusters without DNS records
		reason: "belongs to kOps, which rewrites each node's manifests at every boot",
		instead: advice.Hintf("change the cluster with `%s`, `%s` and `%s`",
			advice.Command("kops edit cluster"), advice.Command("kops update cluster --yes"), advice.Command("kops rolling-update cluster --yes")),
	}, {
		content: apiGroup(`gardener\.cloud`),
		reason:  "belongs to Gardener",
		instead: advice.Prose("let Gardener manage the server list. " +
			"A shoot's control plane runs in the seed cluster, where etcd-druid manages etcd"),
	}, {
		content: apiGroup(`cluster\.x-k8s\.io`),
		reason:  "belongs to Cluster API",
		instead: advice.Prose("for an external etcd, " +
			"change spec.kubeadmConfigSpec.clusterConfiguration.etcd.external.endpoints of the KubeadmControlPlane in the management cluster. " +
			"This replaces the machines. For a stacked etcd, add or remove machines"),
	}, {
		content:      topKey(`services`),
		extraContent: regexp.MustCompile(`(?m)^ +kube-api:`),
		reason:       "is an RKE cluster.yml",
		instead: advice.Hintf("edit nodes or services.etcd.external_urls in this file, then run `%s`",
			advice.Command("rke up")),
	}, {
		path:    regexp.MustCompile(`/(group_vars|host_vars)/`),
		content: topKey(`etcd_access_addresses|etcd_deployment_type|etcd_hosts|kube_apiserver_[a-z_]+`),
		reason:  "contains Kubespray's Ansible variables",
		instead: advice.Hintf("change the inventory and run the playbook that adds or removes the node; "+
			"afterwards `%s` shows the result",
			advice.Command("etcdha apiserver show --file FILE")),
	}, {
		content:      topKey(`services`),
		extraContent: regexp.MustCompile(`(?m)^ +image:`),
		reason:       "is a Docker Compose file",
		instead: advice.Hintf("edit the file by hand and run `%s`, one host at a time",
			advice.Command("docker compose up -d")),
	}, {
		content: regexp.MustCompile(`(?m)^#cloud-config\b|^variant: *["']?(fcos|flatcar|openshift)\b|^\s*\{?\s*"ignition" *: *\{`),
		reason:  "configures a machine at its first boot (cloud-init, Butane or Ignition), and is not read again",
		instead: advice.Prose("change the apiserver's file on the machine. For new machines, also edit this file by hand"),
	},
}
