package installer

import (
	"regexp"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
)

const statefulSetPage = "docs/statefulset.md"

// statefulSet stands for Kubernetes when it runs the members as pods. It is not in [Table], because the members' names reveal
// it, and no file on this host does.
var statefulSet = &Installer{
	Name: "a StatefulSet", Page: statefulSetPage, RunsEtcd: true,

	Log:       advice.Command("kubectl logs POD"),
	Members:   advice.Hintf("if a pod has lost its volume, or has the wrong data: %s#replace-a-pod-that-has-lost-its-volume", statefulSetPage),
	Configure: advice.Prose("change the flags of etcd in its StatefulSet or chart"),
	Renew: advice.Hintf("renew the certificates in their Secret, then run: %s",
		advice.Command("kubectl rollout restart statefulset NAME")),
}

// serviceName matches a URL whose host is a name of cluster DNS. A pod of a StatefulSet is NAME-N.SERVICE.NAMESPACE.svc,
// followed by the cluster's domain or by nothing. See "DNS for Services and Pods" in the documentation of Kubernetes.
var serviceName = regexp.MustCompile(`\.svc(\.cluster\.local)?\.?(:|/|$)|^(\w+://)?[^./]+-\d+(\.[^./]+){2}\.svc\.`)

// ForMembersAt returns the commands for the members at the given client or peer URLs. The result is c, unless the members run in
// pods. Neither ssh nor the installer of this host can reach such members.
func (c Commands) ForMembersAt(urls ...string) Commands {
	if slices.ContainsFunc(urls, serviceName.MatchString) {
		return statefulSet.Commands()
	}
	return c
}

// InPods reports whether the members run in the pods of a StatefulSet.
func (c Commands) InPods() bool { return c.manager == statefulSet }

// remedyInPods is [Commands.Remedy] for members in pods. etcdha can change these members, so the usual advice holds.
func remedyInPods(code string, usual advice.Hint) advice.Hint {
	if slices.Contains(wrongData, code) {
		return advice.Lines(usual, statefulSet.Members)
	}
	return usual
}
