package audit

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/yaml"
)

// defaults holds the default values of flags that installers often set explicitly. They are the same in all supported versions.
var defaults = map[string]string{
	"profiling": "true", "v": "0",

	"leader-elect": "true", "leader-elect-lease-duration": "15s", "leader-elect-renew-deadline": "10s", "leader-elect-retry-period": "2s",
	"leader-elect-resource-lock": "leases", "leader-elect-resource-namespace": systemNamespace,

	// kube-apiserver
	"allow-privileged": "false", "anonymous-auth": "true", "default-watch-cache-size": "100", "delete-collection-workers": "1",
	"enable-bootstrap-token-auth": "false", "enable-garbage-collector": "true", "enable-priority-and-fairness": "true",
	"endpoint-reconciler-type": "lease", "etcd-prefix": "/registry", "event-ttl": "1h", "max-mutating-requests-inflight": "200",
	"max-requests-inflight": "400", "min-request-timeout": "1800", "request-timeout": "1m", "service-account-lookup": "true",
	"service-node-port-range": "30000-32767", "storage-backend": "etcd3", "watch-cache": "true",

	// kube-controller-manager
	"allocate-node-cidrs": "false", "concurrent-deployment-syncs": "5", "concurrent-endpoint-syncs": "5", "concurrent-gc-syncs": "20",
	"concurrent-namespace-syncs": "10", "concurrent-replicaset-syncs": "5", "controllers": "*", "min-resync-period": "12h",
	"terminated-pod-gc-threshold": "12500", "use-service-account-credentials": "false",
}

// sameSetting reports whether two values of a flag are equivalent. An empty value stands for the flag's default.
func sameSetting(flag, a, b string) bool {
	a = cmp.Or(a, defaults[flag])
	b = cmp.Or(b, defaults[flag])

	one, err := time.ParseDuration(a)
	other, otherErr := time.ParseDuration(b)
	isSameDuration := err == nil && otherErr == nil && one == other
	return a == b || isSameDuration
}

// newFileFlags converts the kubeconfig and leader election settings of a KubeSchedulerConfiguration or
// KubeProxyConfiguration to flags. It returns nil if the file cannot be parsed.
func newFileFlags(data []byte) []string {
	var file struct {
		ClientConnection struct{ Kubeconfig string }
		LeaderElection   struct {
			LeaderElect                               *bool
			LeaseDuration, RenewDeadline, RetryPeriod string
			ResourceNamespace, ResourceName           string
		}
	}
	if err := yaml.Unmarshal(data, &file); err != nil {
		return nil
	}

	flags := []string{}
	add := func(name, value string) {
		if value != "" {
			flags = append(flags, "--"+name+"="+value)
		}
	}

	add("kubeconfig", file.ClientConnection.Kubeconfig)

	e := file.LeaderElection
	if e.LeaderElect != nil && !*e.LeaderElect {
		add("leader-elect", "false")
	}
	add("leader-elect-lease-duration", e.LeaseDuration)
	add("leader-elect-renew-deadline", e.RenewDeadline)
	add("leader-elect-retry-period", e.RetryPeriod)
	add("leader-elect-resource-namespace", e.ResourceNamespace)
	add("leader-elect-resource-name", e.ResourceName)

	return flags
}

// environmentFlags lists the settings that the audit reads from etcd's environment variables.
var environmentFlags = []string{
	"auto-compaction-retention", "config-file", "election-timeout", "listen-client-http-urls", "listen-client-urls",
	"listen-peer-urls", "peer-trusted-ca-file", "trusted-ca-file",
}

// newEnvironmentFlags converts etcd's environment variables, such as ETCD_ELECTION_TIMEOUT=5000, to flags. It returns
// only the [environmentFlags], because other variables may contain secrets.
func newEnvironmentFlags(environment []string) []string {
	flags := []string{}
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		for _, flag := range environmentFlags {
			if value != "" && name == "ETCD_"+strings.ToUpper(strings.ReplaceAll(flag, "-", "_")) {
				flags = append(flags, "--"+flag+"="+value)
			}
		}
	}
	return flags
}

// identity is the name of the Kubernetes encryption provider that leaves data unencrypted.
const identity = "identity"

// newEncryption parses an EncryptionConfiguration and returns the name of the provider that encrypts new Secrets. This
// is the first provider of the first matching rule, or "identity" if no rule matches.
//
// It returns "" if the file cannot be parsed. It never returns key material.
func newEncryption(data []byte) string {
	var file struct {
		Resources []struct {
			Resources []string
			Providers []map[string]json.RawMessage
		}
	}
	if err := yaml.Unmarshal(data, &file); err != nil {
		return ""
	}

	for _, rule := range file.Resources {
		covers := func(resource string) bool { return resource == "secrets" || resource == "*." || resource == "*.*" }
		if !slices.ContainsFunc(rule.Resources, covers) || len(rule.Providers) == 0 {
			continue
		}
		return strings.Join(sortedKeys(rule.Providers[0]), "") // the provider's name is the only key of its map
	}

	return identity
}
