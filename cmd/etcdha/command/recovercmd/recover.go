// Package recovercmd has etcdha recover, and the hidden command that it runs on each host.
package recovercmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/recovery/remote"
)

// recoverOptions are the flags of recover.
type recoverOptions struct {
	hosts, gone cli.StringSlice
	target      string // a file
	loseAfter   cli.Timestamp
	revision    int64
	dryRun, yes bool
	seal        option.Seal
	store       option.Store
}

// Command returns etcdha recover.
func Command() *cli.Command {
	o := new(recoverOptions)
	return &cli.Command{
		Name:  "recover",
		Usage: "bring back a control plane whose etcd is lost, on all of its hosts",
		UsageText: `etcdha recover --store s3://backups/etcd --identity key.txt
etcdha recover --hosts cp1,cp2,cp3 --dry-run`,
		Description: `It looks at every host over ssh, says what has happened, shows what it will type on which
host, and asks once. The newest data win: those of members, also of a minority, or else
the newest backup with the changes that were captured after it. Nothing is deleted.
If it is interrupted, type it again.`,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringSliceFlag{Name: "hosts", Destination: &o.hosts, Action: cmdline.NoneEmpty("hosts"), Usage: "`HOST`s of the control plane as ssh takes them, comma separated (default: this one, and those that its data name)"},
			&cli.StringFlag{Name: "target", Destination: &o.target, Action: cmdline.NotEmpty("target"), Usage: "`FILE` with the members that the cluster will have, as for member apply: recover to these hosts, which can be new"},
			&cli.StringSliceFlag{Name: "gone", Destination: &o.gone, Action: cmdline.NoneEmpty("gone"), Usage: "`HOST` that will never start again, a name or an address; may be repeated"},
			&cli.TimestampFlag{Name: "lose-after", Destination: &o.loseAfter, Layout: time.RFC3339, Usage: "accept that writes after this `TIME` are lost, such as 2026-11-20T23:52:11Z"},
			&cli.Int64Flag{Name: "rev", Destination: &o.revision, Usage: "restore the changes after the newest backup only up to revision `N`, such as before a damaged part of the log"},
			&cli.BoolFlag{Name: "dry-run", Destination: &o.dryRun, Usage: "only look, and show what would be done"},
			&cli.BoolFlag{Name: "yes", Destination: &o.yes, Usage: "ask nothing: --gone and --lose-after have the answers"},
		}, o.store.Flags(), o.seal.KeyFlags()),
		Subcommands: []*cli.Command{lookCommand()},
		Action:      cmdline.Action(recoverAll, o),
	}
}

func recoverAll(ctx context.Context, c *cmdline.Call, o *recoverOptions) error {
	if err := c.NoArgs(); err != nil {
		return err
	}
	if c.IsSet("rev") && o.revision < 1 {
		return fail.Usagef("--rev %d: revisions begin at 1", o.revision)
	}
	began := cmdline.Now()
	hands, err := o.connect(ctx, c)
	if err != nil {
		return err
	}
	defer hands.Close()
	v, err := hands.Look(ctx)
	if err != nil {
		return err
	}
	printHosts(c, v)
	if why := v.Unread(); why != "" && len(o.store.URLs.Value()) > 0 && !o.dryRun { // an old disk, or an empty cluster, could be taken for the newest data
		return fail.WithHint(fail.Unsafef("no host can read a backup: %s", why), "mend that, or omit --store, if only the data on the hosts should count")
	}
	plan, err := o.plan(ctx, c, hands, v)
	if err != nil {
		return err
	}
	if o.dryRun {
		printRecovery(c, plan)
		return o.try(ctx, c, hands, v)
	}
	if next, _ := v.Next(); next == nil {
		console.Printf(c.Stdout, "Nothing to do.\n")
		return nil
	}
	if len(plan) > 0 {
		printRecovery(c, plan)
		if !o.yes && !console.CanAsk() {
			return fail.WithHint(fail.Usagef("there is no terminal to ask on"), "--yes does what is shown")
		}
		if err := console.Approve(ctx, o.yes, "Do this?"); err != nil {
			return err
		}
	}
	console.Printf(c.Stdout, "\n")
	report := c.NewStages()
	var shown error
	waiting := func(step *recovery.Step, notStarted error) {
		if notStarted != nil && !errors.Is(notStarted, shown) {
			console.Printf(c.Stderr, "%s\n", text.Error(notStarted))
			shown = notStarted
		}
		report.Waiting(step.Label())
	}
	r := recovery.Recovery{Hands: hands, Now: cmdline.Now, Sleep: timer.Sleep, Waiting: waiting, Did: func(step *recovery.Step, took time.Duration, printed string, err error) {
		printStep(c, step, took, err)
		if step.Kind == recovery.Finish {
			fmt.Fprintf(c.Stdout, "\n%s", printed) // of several lines
		}
	}}
	if err := r.Run(ctx); err != nil {
		return fail.WithHint(withAnswers(err), "fix the cause, and repeat: %s", c.Retyped())
	}
	if v, err = hands.Look(ctx); err != nil {
		return err
	}
	var answer []string
	for _, h := range v.Hosts {
		if h.APIServer.Ready {
			answer = append(answer, h.Name)
		}
	}
	console.Printf(c.Stdout, "\n%s", v.Happened())
	if len(answer) > 0 {
		console.Printf(c.Stdout, " Kubernetes answers on %s.", strings.Join(answer, ", "))
	}
	console.Printf(c.Stdout, " It took %s.\n", cmdline.Now().Sub(began).Round(time.Second))
	for _, s := range v.Silent {
		console.PrintThen(c.Stdout, fmt.Sprintf("When %s is back:", s.Label()), "etcdha recover --hosts "+text.Quote(s.Address)+o.store.Repeat(c))
	}
	return nil
}

// try says what would prevent a recovery, or records that nothing does.
func (o *recoverOptions) try(ctx context.Context, c *cmdline.Call, hands *recovery.SSH, v *recovery.View) error {
	if len(o.store.URLs.Value()) == 0 {
		return fail.WithHint(fail.Usagef("without the store of the backups, nothing shows whether a loss of all disks can be survived"), "give --store, or set ETCDHA_STORE")
	}
	if obstacles := v.Obstacles(); len(obstacles) > 0 || v.Backup == nil {
		for _, o := range obstacles {
			console.Printf(c.Stdout, "  %s  %s\n", console.Paint(c.Stdout, console.Red, "FAIL"), o)
		}
		return errors.New("a recovery would not succeed now")
	}
	console.Printf(c.Stdout, "If all disks were lost now, %s would come back on %d hosts, in about %s.\n", v.Stored(), len(v.Hosts), v.Estimate().Round(10*time.Second))
	for _, h := range v.Hosts {
		if h.Backup == nil {
			continue
		}
		if _, err := hands.Type(ctx, &recovery.Step{Store: true, Lines: func(*recovery.Host) string { return "etcdha recover look --tried" }}, h); err != nil {
			c.Log.Warn("the store does not take the record for which the audit looks", "error", err)
		}
		break
	}
	return nil
}

// connect connects to all hosts.
func (o *recoverOptions) connect(ctx context.Context, c *cmdline.Call) (*recovery.SSH, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	settings, err := o.settings(c)
	if err != nil {
		return nil, err
	}
	own, err := host.Addresses()
	if err != nil {
		return nil, err
	}
	hostname, err := os.Hostname()
	if err != nil {
		return nil, err
	}
	s := &recovery.SSH{
		Program:  remote.Program{File: self, Argument: cmdline.RecoverHost, Version: "etcdha " + c.Version},
		LookLine: "etcdha recover look", Settings: settings, Revision: o.revision, Gone: cmdline.SplitLists(o.gone.Value()...),
		IsHere: func(destination string) bool {
			name := destination[strings.LastIndexByte(destination, '@')+1:]
			return name == hostname || host.IsAt(ctx, "ssh://"+name, own)
		},
	}
	s.Encrypts = len(settings.Files["ETCDHA_RECIPIENTS_FILE"]) > 0
	if at := o.loseAfter.Value(); at != nil {
		s.LoseAfter = *at
	}
	hosts := cmdline.SplitLists(o.hosts.Value()...)
	s.Named = hosts
	if o.target != "" {
		target, err := option.ReadTarget(o.target, c.Stdin)
		if err != nil {
			return nil, err
		}
		s.Target = target.Members
		for _, m := range s.Target {
			hosts = append(hosts, cmp.Or(m.SSH, etcdclient.Hosts(m.PeerURLs...)[0]))
		}
	}
	if len(hosts) == 0 {
		hosts = []string{hostname}
	}
	c.Log.Info("looking at the hosts")
	if err := s.Connect(ctx, hosts...); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// settings returns the variables for the lines on the hosts: the store, and the keys, whose files may be only here.
func (o *recoverOptions) settings(c *cmdline.Call) (s remote.Script, err error) {
	s.Env, s.Files = make(map[string]string), make(map[string][]byte)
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
	s.Env["ETCDHA_STORE"] = o.store.WithParams(url)
	if o.store.HasCluster(c) {
		s.Env["ETCDHA_CLUSTER"] = o.store.Cluster
	}
	if err := option.AddCredentials(s, url); err != nil {
		return s, err
	}
	recipients := []byte(strings.Join(o.seal.Recipients.Value(), "\n") + "\n")
	for _, file := range o.seal.RecipientFiles.Value() {
		data, err := os.ReadFile(file)
		if err != nil {
			return s, fail.As(fail.ErrUsage, err)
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
			return s, fail.Usagef("--%s is given %d times, and %s takes one", key.flag, len(key.files), c.Name)
		}
		if s.Files[key.variable], err = os.ReadFile(key.files[0]); err != nil {
			return s, fail.As(fail.ErrUsage, err)
		}
	}
	return s, nil
}

// plan returns the steps, and asks what only people know.
func (o *recoverOptions) plan(ctx context.Context, c *cmdline.Call, hands *recovery.SSH, v *recovery.View) ([]recovery.Planned, error) {
	for {
		v.Gone, v.LoseAfter = hands.Gone, hands.LoseAfter
		plan, err := v.Plan()
		silent, isSilent := errors.AsType[*recovery.SilentError](err)
		loss, isLoss := errors.AsType[*recovery.LossError](err)
		asks := !o.yes && console.CanAsk()
		switch {
		case !asks:
			return plan, withAnswers(err)
		case isSilent:
			for _, s := range silent.Hosts {
				if console.Approve(ctx, false, fmt.Sprintf("%s does not answer (%s). Will it never start again?", s.Label(), s.Why)) != nil {
					return nil, withAnswers(err)
				}
				hands.Gone = append(hands.Gone, s.Address)
			}
		case isLoss:
			if console.Approve(ctx, false, fmt.Sprintf("%s. Is that acceptable?", sentence(err.Error()))) != nil {
				return nil, withAnswers(err)
			}
			hands.LoseAfter = loss.After
		default:
			return plan, err
		}
	}
}

// withAnswers adds the flags that answer a question to the hint of its error.
func withAnswers(err error) error {
	if silent, ok := errors.AsType[*recovery.SilentError](err); ok {
		flags := ""
		for _, s := range silent.Hosts {
			flags += " --gone " + text.Quote(s.Label())
		}
		return fail.WithHint(fail.As(fail.ErrUnsafe, err), "bring them back, or, if they will never start again:%s", flags)
	}
	if loss, ok := errors.AsType[*recovery.LossError](err); ok {
		return fail.WithHint(fail.As(fail.ErrUnsafe, err), "if that is acceptable: --lose-after %s", loss.After.UTC().Format(time.RFC3339))
	}
	return err
}

func sentence(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

func printHosts(c *cmdline.Call, v *recovery.View) {
	tab := console.NewColumns(c.Stdout)
	console.PrintRow(tab, "HOST", "ETCD", "KUBE-APISERVER")
	for _, h := range v.Hosts {
		etcd, apiServer := h.Shows()
		console.PrintRow(tab, h.Name, etcd, apiServer)
	}
	for _, s := range v.Silent {
		console.PrintRow(tab, s.Label(), s.Why, "")
	}
	_ = tab.Flush()
	console.Printf(c.Stdout, "\n%s\n", v.Happened())
}

// printRecovery prints the lines of a plan. Lines that several hosts share are printed once.
func printRecovery(c *cmdline.Call, plan []recovery.Planned) {
	for _, p := range plan {
		for i, lines := range p.Lines {
			var on []string
			for k, other := range p.Lines {
				if other == lines {
					on = append(on, p.Hosts[k])
				}
			}
			if slices.Index(p.Lines, lines) == i {
				console.Printf(c.Stdout, "\nOn %s: %s\n\n", strings.Join(on, ", "), string(p.Kind))
				for line := range strings.SplitSeq(lines, "\n") {
					console.Printf(c.Stdout, "    %s\n", line)
				}
			}
		}
	}
	console.Printf(c.Stdout, "\n")
}

func printStep(c *cmdline.Call, step *recovery.Step, took time.Duration, err error) {
	mark := console.Paint(c.Stdout, console.Green, "ok  ")
	if err != nil {
		mark = console.Paint(c.Stdout, console.Red, "FAIL")
	}
	console.Printf(c.Stdout, "  %s  %s%s\n", mark, step.Label(), console.Elapsed(c.Stdout, took))
	if err != nil && (step.Kind == recovery.StartEtcd || step.AwaitsQuorum()) { // the recovery goes on, and would not show it
		console.Printf(c.Stderr, "%s\n", text.Error(err))
	}
}
