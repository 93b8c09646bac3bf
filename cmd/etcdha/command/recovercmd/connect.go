package recovercmd

import (
	"bytes"
	"cmp"
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/recovery/fleet"
	"github.com/etcdha/etcdha/restore/recovery/remote"
)

// newFleet returns the executor of a recovery, without connections.
func (o *recoverOptions) newFleet(ctx context.Context, c *cmdline.Call) (*fleet.Fleet, error) {
	self, selfErr := os.Executable()
	own, addressErr := host.Addresses()
	hostname, nameErr := os.Hostname()
	store, err := o.settings(c)
	if err := cmp.Or(err, selfErr, addressErr, nameErr); err != nil {
		return nil, err
	}
	f := &fleet.Fleet{
		Program: remote.Program{File: self, Argument: cmdline.RecoverHost, Version: "etcdha " + c.Version},
		Holder:  remote.Holder{Operator: cmdline.Operator(), Since: cmdline.Now()},
		Store:   store, Thorough: o.dryRun, Log: c.Log,
		IsHere: func(name string) bool {
			return name == hostname || host.IsAt(ctx, "ssh://"+net.JoinHostPort(name, "22"), own)
		},
		Options: recovery.Options{
			Gone: cmdline.SplitLists(o.gone.Value()...), Replace: cmdline.SplitLists(o.replace.Value()...), Revision: o.revision,
			LoseAfter: o.loseAfter, RestoreID: option.AsideSuffix(),
			CanEncrypt: len(store.Files["ETCDHA_RECIPIENTS_FILE"]) > 0, LacksSignKey: len(o.store.VerifyKeys.Value()) > 0 && o.seal.SignKey == "",
		},
	}
	if o.target != "" {
		target, err := option.ReadTarget(o.target, c.Stdin)
		if err != nil {
			return nil, err
		}
		f.Target = target.Members
	}
	return f, nil
}

// settings returns the variables for the commands on the hosts: the store, and the keys, whose files may be only here.
func (o *recoverOptions) settings(c *cmdline.Call) (s remote.Environment, err error) {
	s.Variables, s.Files = make(map[string]string), make(map[string][]byte)
	urls := o.store.URLs.Value()
	if len(urls) == 0 {
		return s, nil
	}
	url, err := o.store.URL(c)
	if err != nil {
		return s, err
	}
	if !strings.Contains(url, "://") {
		if url, err = filepath.Abs(url); err != nil {
			return s, err
		}
	}
	s.Variables["ETCDHA_STORE"] = o.store.WithParams(url)
	if o.store.HasCluster(c) {
		s.Variables["ETCDHA_CLUSTER"] = o.store.Cluster
	}
	return s, cmp.Or(option.AddCredentials(s, url, o.store.Secrets(c, url)), o.addKeys(c, s))
}

func (o *recoverOptions) addKeys(c *cmdline.Call, s remote.Environment) (err error) {
	recipients := []byte(strings.Join(o.seal.Recipients.Value(), "\n") + "\n")
	for _, file := range o.seal.RecipientFiles.Value() {
		data, err := os.ReadFile(file)
		if err != nil {
			return fail.As(fail.ErrUsage, err)
		}
		recipients = append(append(recipients, data...), '\n')
	}
	if len(bytes.TrimSpace(recipients)) > 0 {
		s.Files["ETCDHA_RECIPIENTS_FILE"] = recipients
	}
	for _, key := range []struct {
		flag, variable string
		files          []string
	}{{"identity", "ETCDHA_IDENTITY", o.store.Identities.Value()}, {"verify-key", "ETCDHA_VERIFY_KEY", o.store.VerifyKeys.Value()}, {"sign-key", "ETCDHA_SIGN_KEY", cmdline.SplitLists(o.seal.SignKey)}} {
		switch len(key.files) {
		case 0:
			continue
		case 1:
		default:
			return fail.Usagef("--%s is given %d times, and %s takes one", key.flag, len(key.files), c.Name)
		}
		if s.Files[key.variable], err = os.ReadFile(key.files[0]); err != nil {
			return fail.As(fail.ErrUsage, err)
		}
	}
	return nil
}
