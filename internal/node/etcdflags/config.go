package etcdflags

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

// Most keys in etcd's configuration file have the same names as the flags. These variables describe the exceptions (see
// server/embed/config.go in etcd 3.5 to 3.7).
var (
	// securityKey matches the keys in the two TLS sections of the file. The flags for the peer section have the prefix "peer-".
	securityKey = regexp.MustCompile(`^((client-)?(cert|key)-file|client-cert-auth|trusted-ca-file|auto-tls|allowed-(cn|hostname)|` +
		`skip-client-san-verification)$`)

	// flagNames maps a configuration key to its flag, where the two names differ.
	flagNames = map[string]string{
		"allowed-hostname": "client-cert-allowed-hostname", "peer-allowed-hostname": "peer-cert-allowed-hostname",
		"peer-allowed-cn": "peer-cert-allowed-cn",
	}

	// onlyFlag matches the flags that have no configuration key, or whose key differs between etcd versions. etcd
	// silently ignores unknown keys.
	onlyFlag = regexp.MustCompile(`crl-file$|^raft-(read|write)-timeout$|^socket-reuse-|^experimental-(peer-skip-|snapshot-catchup-)`)

	// durationKey matches the durations that are nanoseconds in a configuration file, but need a unit in a flag. It
	// excludes the timeouts of the v2 proxy, which are plain milliseconds.
	durationKey = regexp.MustCompile(`^grpc-keepalive-|(-check-time|-duration|-(notify|batch|sleep)-interval|-ready-timeout)$`)
)

// keyOf returns the section and the key that correspond to a flag in a configuration file. section is "" for the top level.
func keyOf(name string) (section, key string) {
	for key, flag := range flagNames {
		if flag == name {
			name = key
		}
	}

	switch key, isPeer := strings.CutPrefix(name, "peer-"); {
	case !securityKey.MatchString(key):
		return "", name
	case isPeer:
		return "peer-transport-security", key
	}
	return "client-transport-security", name
}

// parseConfig returns the settings in a configuration file as flags.
func parseConfig(data []byte) (flags []string, err error) {
	var settings map[string]any
	if err := yaml.Unmarshal(data, &settings, keepNumbers); err != nil {
		return nil, err
	}
	return sectionFlags(settings, ""), nil
}

// sectionFlags returns the settings in one section of a configuration file as flags. It omits keys that etcd ignores:
// keys in the wrong section, and settings that work only as flags.
func sectionFlags(settings map[string]any, section string) (flags []string) {
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		name := strings.TrimPrefix(strings.TrimSuffix(section, "transport-security"), "client-") + key
		name = cmp.Or(flagNames[name], name)
		wanted, _ := keyOf(name)

		switch value := settings[key].(type) {
		case nil: // a key without a value, as in etcd's sample file
		case map[string]any:
			flags = append(flags, sectionFlags(value, key)...)
		default:
			if wanted == section && !onlyFlag.MatchString(name) {
				flags = append(flags, "--"+name+"="+asFlag(name, value))
			}
		}
	}
	return flags
}

// asFlag formats a value from a configuration file as the value of a flag.
func asFlag(name string, value any) string {
	switch value := value.(type) {
	case []any:
		var items []string
		for _, item := range value {
			items = append(items, fmt.Sprint(item))
		}
		return strings.Join(items, ",")
	case json.Number:
		if durationKey.MatchString(name) {
			return value.String() + "ns"
		}
	}
	return fmt.Sprint(value)
}
