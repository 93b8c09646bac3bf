//go:build linux

package lab

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// A Version is a minor version of Kubernetes, and the etcd that the lab runs with it. This file has all that the lab and its stories
// know of the differences between versions.
type Version struct {
	minor            int
	Kubernetes, Etcd string // the directories of their programs, relative to bin
}

// Versions returns the rows of files/versions, the oldest first. hack/tools/tools.mk reads that file too.
func Versions() (all []Version) {
	for line := range strings.Lines(string(embedded("files/versions"))) {
		var v Version
		if _, err := fmt.Sscanf(line, "1.%d %s %s", &v.minor, &v.Kubernetes, &v.Etcd); err != nil {
			panic(err)
		}
		all = append(all, v)
	}
	return all
}

// Newest returns the last of [Versions].
func Newest() Version {
	all := Versions()
	return all[len(all)-1]
}

// FindVersion returns the version with a name such as "1.29".
func FindVersion(name string) (Version, error) {
	all := Versions()
	i := slices.IndexFunc(all, func(v Version) bool { return v.String() == name })
	if i < 0 {
		return Version{}, fmt.Errorf("unknown version %q of Kubernetes: the lab has %v", name, all)
	}
	return all[i], nil
}

func (v Version) String() string { return fmt.Sprint("1.", v.minor) }

// RefusesCgroupsV1 reports whether kubelet needs a setting to run with cgroups of version 1.
func (v Version) RefusesCgroupsV1() bool { return v.minor >= 35 }

// HasEtcdProbe reports whether kubeadm gives etcd a readiness probe.
func (v Version) HasEtcdProbe() bool { return v.minor >= 31 }

// HasSchedulerProbe reports whether kubeadm gives kube-scheduler a readiness probe.
func (v Version) HasSchedulerProbe() bool { return v.minor > 31 }

// JoinWaitsForAPI reports whether kubeadm join fails if the new control plane does not come up.
func (v Version) JoinWaitsForAPI() bool { return v.minor >= 33 }

// ForgetsPromotions reports whether etcd has the bug for which etcdha refuses to promote a learner.
func (v Version) ForgetsPromotions() bool { return v.Etcd == "etcd3510" }

func (v Version) hasV1beta4() bool  { return v.minor >= 31 }
func (v Version) needsCrictl() bool { return v.minor < 32 }

// programs are in the PATH of every node. Their names are relative to bin.
func (v Version) programs() []string {
	all := append(v.etcdPrograms(), "etcdha", "helm")
	for _, name := range []string{"kube-apiserver", "kubeadm", "kubectl", "kubelet"} {
		all = append(all, path.Join(v.Kubernetes, name))
	}
	if v.needsCrictl() {
		all = append(all, "crictl")
	}
	return all
}

// etcdPrograms returns the server of this version, and the newest tools.
func (v Version) etcdPrograms() []string {
	tools := Newest().Etcd
	return []string{v.Etcd + "/etcd", tools + "/etcdctl", tools + "/etcdutl"}
}

// convert changes a configuration from v1beta4 to the newest form that this kubeadm reads.
func (v Version) convert(config object) {
	if v.hasV1beta4() {
		config["apiVersion"] = "kubeadm.k8s.io/v1beta4"
		return
	}
	config["apiVersion"] = "kubeadm.k8s.io/v1beta3"
	argumentsToMaps(config)
	switch config["kind"] {
	case "ClusterConfiguration":
		merge(config, object{"dns": nil, "encryptionAlgorithm": nil, "featureGates": object{"PublicKeysECDSA": true}})
	case "InitConfiguration":
		skipped, _ := config["skipPhases"].([]any)
		config["skipPhases"] = append(skipped, "addon/coredns")
	}
}

func argumentsToMaps(config object) {
	for key, value := range config {
		if inner, ok := value.(object); ok {
			argumentsToMaps(inner)
		}
		if list, ok := value.([]any); ok && (key == "extraArgs" || key == "kubeletExtraArgs") {
			byName := object{}
			for _, item := range list {
				argument, _ := item.(object)
				byName[fmt.Sprint(argument["name"])] = argument["value"]
			}
			config[key] = byName
		}
	}
}
