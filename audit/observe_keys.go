package audit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
)

// keyring describes the keys that must be the same on all apiservers, as reported by one apiserver. It contains no key material.
type keyring struct {
	accounts    []string // sorted ids of the keys that verify service account tokens
	accountsErr error    // error from reading the key ids

	encryption    string   // hash of the encryption configuration; "" without one, or before Kubernetes 1.34
	unreadable    []string // sorted resource types that the apiserver failed to decrypt
	encryptionErr error    // error from reading the encryption metrics
}

// errNotAsked marks the keyring of an apiserver that was not queried.
var errNotAsked = errors.New("no answer")

// readKeys fills in s.keys by querying this apiserver directly, with the credentials of api.
func (s *server) readKeys(ctx context.Context, api *kube) {
	s.keys = keyring{accountsErr: errNotAsked, encryptionErr: errNotAsked}
	// Skip an apiserver that does not respond, or whose identity cannot be verified.
	if api == nil || s.cert == nil || api.config.Insecure {
		return
	}

	if own, err := api.withServer(s.address); err == nil {
		s.keys = own.readKeys(ctx)
	}
}

func (k *kube) readKeys(ctx context.Context) (keys keyring) {
	keys.accounts, keys.accountsErr = k.accountKeys(ctx)

	metrics, err := k.fetch(ctx, "/metrics", nil)
	keys.encryption, keys.unreadable = encryptionIn(metrics)
	keys.encryptionErr = err
	return keys
}

// missingServers returns the expected apiserver of each control-plane node that the Service default/kubernetes does not
// list. It assumes that all apiservers use the same port.
func (o *observation) missingServers() (missing []server) {
	for _, n := range o.controlPlane() {
		canGuessAddress := len(o.servers) > 0 && len(n.addresses) > 0
		if canGuessAddress && !o.hasServer(n.name) && !o.hasServer("") {
			_, port, _ := net.SplitHostPort(o.servers[0].address)
			missing = append(missing, server{address: net.JoinHostPort(n.addresses[0], port), node: n.name})
		}
	}
	return missing
}

// accountKeys returns the ids of the keys that verify the tokens of service accounts.
func (k *kube) accountKeys(ctx context.Context) ([]string, error) {
	var set struct {
		Keys []struct {
			ID string `json:"kid"`
		}
	}

	const name = "/openid/v1/jwks"
	body, err := k.fetch(ctx, name, nil)
	if err == nil {
		err = json.Unmarshal(body, &set)
	}
	if err == nil && len(set.Keys) == 0 {
		err = fmt.Errorf("%s has no keys", name)
	}

	var ids []string
	for _, key := range set.Keys {
		ids = append(ids, key.ID)
	}
	slices.Sort(ids)
	return ids, err
}

var (
	configHash = regexp.MustCompile(`(?m)^apiserver_encryption_config_controller_last_config_info\{[^}]*\bhash="([^"]+)"`)

	// undecrypted matches the metric for objects that an apiserver failed to decrypt. It ignores errors from a key
	// management service, which have other statuses and may be temporary.
	undecrypted = regexp.MustCompile(`(?m)^apiserver_storage_transformation_operations_total` +
		`\{resource="([^"]+)",status="unknown-non-grpc",transformation_type="from_storage"`)
)

// encryptionIn parses the metrics of an apiserver. It returns the hash of the encryption configuration, and the
// resource types that could not be decrypted.
func encryptionIn(metrics []byte) (hash string, unreadable []string) {
	if found := configHash.FindSubmatch(metrics); found != nil {
		hash = string(found[1])
	}

	for _, found := range undecrypted.FindAllSubmatch(metrics, -1) {
		unreadable = append(unreadable, string(found[1]))
	}
	slices.Sort(unreadable)
	return hash, slices.Compact(unreadable)
}
