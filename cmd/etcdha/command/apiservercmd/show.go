package apiservercmd

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/quorum"
)

// showOptions are the flags of the "apiserver show" command.
type showOptions struct {
	file   string
	format option.Format
	etcd   option.Connection
}

func apiserverShowCommand() *cli.Command {
	o := new(showOptions)
	return &cli.Command{
		Name:        "show",
		Usage:       "show an apiserver's etcd servers, their health, and whether the list is up to date",
		UsageText:   "etcdha apiserver show",
		Description: `The command connects to etcd with the apiserver's certificates. It changes nothing.`,
		Flags:       append([]cli.Flag{fileFlag(&o.file), o.format.Flag()}, o.etcd.FlagsOfAPIServer()...),
		Action:      cmdline.Action(showApiserver, o),
	}
}

// shownFile is the output of "apiserver show".
type shownFile struct {
	File     string             `json:"file"`
	Form     etcdservers.Form   `json:"form"`
	Flag     string             `json:"flag"`
	Where    string             `json:"where"`
	Unit     string             `json:"unit,omitempty"`
	Topology apiserver.Topology `json:"topology"`
	Servers  []string           `json:"servers"`
	Health   []shownServer      `json:"health"`
	Members  *shownMembers      `json:"members,omitempty"` // nil if the cluster does not answer
	Trouble  string             `json:"trouble,omitempty"` // why the cluster does not answer
}

type shownServer struct {
	Server   string `json:"server"`
	Healthy  bool   `json:"healthy"`
	Member   string `json:"member,omitempty"`
	MemberID string `json:"memberID,omitempty"`
	Error    string `json:"error,omitempty"`
}

type shownMembers struct {
	InStep  bool                `json:"inStep"`
	Servers []string            `json:"servers"` // the server list that matches the current members
	LeftOut []apiserver.LeftOut `json:"leftOut,omitempty"`
	Trouble advice.Hint         `json:"trouble,omitzero"` // why the correct list is unknown, or why the apiserver is not using it
}

func showApiserver(ctx context.Context, c *cmdline.Call, o *showOptions) error {
	name, err := findFile(c, o.file)
	if err != nil {
		return err
	}
	f, err := host.ReadServers(name)
	if err != nil {
		return err
	}

	shown, err := o.observe(ctx, c, f)
	if err != nil {
		return err
	}

	done, err := o.format.Print(c.Stdout, shown)
	if done {
		return err
	}
	printShown(c, shown)
	return nil
}

// observe checks the health of the apiserver's etcd servers, and compares the server list with the cluster's members.
func (o *showOptions) observe(ctx context.Context, c *cmdline.Call, f *etcdservers.File) (*shownFile, error) {
	addresses, _, err := controlplane.Addresses(f)
	if err != nil {
		return nil, err
	}
	shown := &shownFile{
		File: f.Path, Form: f.Form, Flag: f.Flag, Where: f.Where, Unit: f.Unit,
		Topology: apiserver.TopologyOf(f.Servers, addresses), Servers: f.Servers,
	}

	config, err := o.etcd.ConfigOfAPIServer(ctx, c, f, f.Servers)
	if err != nil {
		return nil, err
	}

	dialer := apiserver.NewDialer(f, o.etcd.Client.CommandTimeout)
	shown.Health = askServers(ctx, dialer, f.Servers)
	if !slices.ContainsFunc(shown.Health, func(s shownServer) bool { return s.Healthy }) {
		shown.Trouble = "none of the etcd servers is responding"
		return shown, nil
	}

	etcd := openEtcd(config, f)
	defer etcd.Close()

	membership, err := etcd.Observe(ctx)
	switch {
	case errors.Is(err, fail.ErrUnsafe): // the servers have different data
		shown.Members = &shownMembers{Trouble: advice.Hintf("%v; %s", err, fail.Hint(err).OneLine())}
		return shown, nil
	case err != nil:
		shown.Trouble = err.Error()
		return shown, ctx.Err()
	}

	for i, s := range shown.Health {
		for _, m := range membership.Members {
			if s.MemberID == quorum.ID(m.ID).String() {
				shown.Health[i].Member = m.Label()
			}
		}
	}

	wish := apiserver.Wish{Current: f.Servers, Members: membership.Members, Addresses: addresses, Secure: apiserver.Secure(f)}
	wish.Answers = apiserver.Answers(ctx, dialer, wish, membership.ClusterID)
	shown.Members = compare(wish)
	shown.Members.checkRunning(ctx, f)
	return shown, nil
}

// checkRunning records a problem if the running apiserver still uses an older server list than its file.
func (m *shownMembers) checkRunning(ctx context.Context, f *etcdservers.File) {
	if !m.InStep || len(f.Args) == 0 {
		return
	}

	site := apiserver.Site{Host: apiserver.NewHost(), Prober: apiserver.NewProber(f), Own: apiserver.OwnAddress(f)}
	if err := site.Serving(ctx, f); errors.Is(err, apiserver.ErrOldList) {
		m.InStep = false
		m.Trouble = advice.Join("; ", advice.Prose(err.Error()), fail.Hint(err))
	}
}

// compare checks the apiserver's current server list against the members.
func compare(w apiserver.Wish) *shownMembers {
	choice, err := apiserver.Choose(w)
	if err != nil {
		return &shownMembers{Trouble: advice.Prose(err.Error())}
	}

	return &shownMembers{
		InStep: apiserver.SameServers(w.Current, choice.Servers), Servers: choice.Servers, LeftOut: choice.LeftOut,
	}
}

// askServers checks the health of all servers concurrently.
func askServers(ctx context.Context, dialer apiserver.Dialer, servers []string) []shownServer {
	shown := make([]shownServer, len(servers))
	var all sync.WaitGroup
	for i, server := range servers {
		all.Go(func() {
			answer, err := dialer.Ask(ctx, server)
			shown[i] = shownServer{Server: server, Healthy: err == nil && answer.Leader && !answer.Learner}
			switch {
			case err != nil:
				shown[i].Error = err.Error()
			case answer.Learner:
				shown[i].Error = "it is a learner"
			case !answer.Leader:
				shown[i].Error = "it knows no leader"
			}
			if err == nil {
				shown[i].MemberID = quorum.ID(answer.MemberID).String()
			}
		})
	}

	all.Wait()
	return shown
}

func printShown(c *cmdline.Call, s *shownFile) {
	w := c.Stdout
	row := func(name, format string, args ...any) {
		console.Printf(w, "%-9s %s\n", name, advice.Hintf(format, args...))
	}

	row("file", "%s", s.File)
	row("flag", "%s, %s", s.Flag, s.Where)
	form := string(s.Form)
	if s.Unit != "" {
		form += ", of " + s.Unit
	}
	row("form", "%s", form)
	row("topology", "%s", s.Topology)

	name := "servers"
	width := 0
	for _, server := range s.Servers {
		width = max(width, len(server))
	}
	for _, h := range s.Health {
		mark := console.Paint(w, console.Green, "ok  ")
		detail := h.Member
		if !h.Healthy {
			mark = console.Paint(w, console.Red, "FAIL")
			detail = strings.TrimPrefix(h.Error, h.Server+": ")
		}
		row(name, "%-*s  %s  %s", width, h.Server, mark, detail)
		name = ""
	}
	printAgreement(c, s, row)
}

// printAgreement prints whether the server list is up to date. For an outdated list, it suggests the command that fixes it.
func printAgreement(c *cmdline.Call, s *shownFile, row func(name, format string, args ...any)) {
	w := c.Stdout
	switch m := s.Members; {
	case m == nil:
		row("members", "%s  %s", console.Paint(w, console.Yellow, "unknown"), s.Trouble)
	case !m.Trouble.IsZero():
		row("members", "%s  %s", console.Paint(w, console.Red, "FAIL"), m.Trouble)
	case m.InStep:
		row("members", "%s  the list is up to date", console.Paint(w, console.Green, "ok"))
	default:
		row("members", "%s  the list should be %s", console.Paint(w, console.Red, "FAIL"), strings.Join(m.Servers, ","))
	}

	if s.Members == nil {
		return
	}
	for _, l := range s.Members.LeftOut {
		row("", "%s", console.Paint(w, console.Faint, l.What+" is omitted: it "+l.Reason))
	}
	if s.Members.Trouble.IsZero() && !s.Members.InStep {
		console.PrintNext(w, advice.Commandf("etcdha apiserver rewire --from-members%s --dry-run", repeatApiserver(c)))
	}
}
