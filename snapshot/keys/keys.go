// Package keys loads the encryption and signature keys that a user specifies in flags or in the daemon's configuration.
package keys

import (
	"crypto/ed25519"
	"fmt"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

// Option is a flag or configuration setting, together with its values. Error messages start with the option's name.
type Option struct {
	Name   string
	Values []string
}

// read calls add for each value. It wraps any error as a [fail.ErrUsage].
func (o Option) read(add func(string) error) error {
	for _, value := range o.Values {
		if err := add(value); err != nil {
			return fail.As(fail.ErrUsage, fmt.Errorf("%s: %w", o.Name, err))
		}
	}
	return nil
}

// Recipients loads the public keys to which new backups are encrypted, from literal values and from files. It returns nil,
// which disables encryption, if neither option has a value.
//
// If either option has a value, a successful result is never nil, even if it contains no keys. [seal.Options.Check] refuses
// a result without keys, so encryption cannot be disabled by accident.
func Recipients(values, files Option) (*seal.Recipients, error) {
	if len(values.Values)+len(files.Values) == 0 {
		return nil, nil
	}

	all := new(seal.Recipients)
	if err := values.read(all.Add); err != nil {
		return nil, err
	}
	return all, files.read(all.AddFile)
}

// Identities loads the private keys that decrypt backups. It returns nil if no file is given.
func Identities(files Option, passphrase seal.Passphrase) (*seal.Identities, error) {
	if len(files.Values) == 0 {
		return nil, nil
	}
	all := new(seal.Identities)
	return all, files.read(func(name string) error { return all.AddFile(name, passphrase) })
}

// Verify loads the public keys that verify signatures.
func Verify(files []string) ([]ed25519.PublicKey, error) {
	var all []ed25519.PublicKey
	for _, name := range files {
		found, err := snapshot.ReadVerifyKeys(name)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}
