package provision

import (
	"context"
	"slices"

	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
)

// An OtherPod is a static pod that is not a part of kubeadm's control plane.
type OtherPod struct{ Name, Path string }

func otherPods() (all []OtherPod) {
	for _, pod := range host.OtherPods() {
		all = append(all, OtherPod{Name: pod.Name, Path: pod.Path})
	}
	return all
}

// findPodsNaming returns the other pods whose manifest has one of the given host names or IP addresses.
func (*Local) findPodsNaming(_ context.Context, addresses []string) (found []OtherPod, _ error) {
	for _, pod := range otherPods() {
		manifest, err := textfile.Read(pod.Path)
		if err != nil {
			return nil, err
		}

		if mentionsAddress(string(textfile.Decode(manifest)), addresses) {
			found = append(found, pod)
		}
	}
	return found, nil
}

// mentionsAddress reports whether text has one of the addresses as a whole word, which may end with the length of a prefix.
func mentionsAddress(text string, addresses []string) bool {
	for _, words := range addressWords {
		for _, match := range words.FindAllStringSubmatch(text, -1) {
			word, prefixLength := match[0], match[1]
			if slices.Contains(addresses, word[:len(word)-len(prefixLength)]) {
				return true
			}
		}
	}
	return false
}
