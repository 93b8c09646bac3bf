package provision

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
)

// A KeySearch is the result of [CanSign].
type KeySearch struct {
	IsFound bool
	Dirs    []string // the directories in which the host has looked for the key of the CA
}

func (*Local) canSign(_ context.Context, c Certificate) (KeySearch, error) {
	ca, _ := c.issuer()
	search := KeySearch{IsFound: ca != nil}
	for _, name := range placesOfCA(c.CAFile, c.OperatorCAFile) {
		search.Dirs = append(search.Dirs, filepath.Dir(name))
	}
	return search, nil
}

// A NamedRunner is a host that a message can name.
type NamedRunner interface {
	Runner
	fmt.Stringer
}

// ErrNoKeyOfCA means that no host can sign a certificate.
var ErrNoKeyOfCA = errors.New("none of the hosts has the key of etcd's CA")

// FindSigner returns the first of the hosts that has the key of a certificate's CA. If no host has it, the error is [ErrNoKeyOfCA],
// with a hint.
func FindSigner[Host NamedRunner](ctx context.Context, hosts []Host, c Certificate) (signer Host, _ error) {
	var names, dirs []string
	for _, h := range hosts {
		search, err := CanSign.On(ctx, h, c)
		if err != nil {
			return signer, err
		}
		if search.IsFound {
			return h, nil
		}

		names = append(names, h.String())
		dirs = append(dirs, search.Dirs...)
	}

	slices.Sort(names)
	slices.Sort(dirs)
	return signer, fail.WithHint(ErrNoKeyOfCA, "etcdha has looked on %s, in %s\n"+
		"copy or link the key into one of these directories, as ca.key or ca-key.pem",
		strings.Join(names, ", "), strings.Join(slices.Compact(dirs), ", "))
}
