package auditcmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/anonymous"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/loadbalancer"
	"github.com/etcdha/etcdha/internal/text"
)

func loadbalancerCheckCommand() *cli.Command {
	form := new(option.Format)
	return &cli.Command{
		Name:      "check",
		Usage:     "show which apiservers answer at an address, and whether they are ready",
		UsageText: "etcdha loadbalancer check 10.0.0.100:6443",
		ArgsUsage: "ADDRESS",
		Description: `ADDRESS is HOST[:PORT], or a URL as in a kubeconfig. The command makes several connections
without credentials. It tells apiservers apart by their certificates.`,
		Flags:  []cli.Flag{form.FlagOf("`FORM` of the output: simple, json, yaml", option.Simple, option.Table, option.JSON, option.YAML)},
		Action: cmdline.Action(checkLoadbalancer, form),
	}
}

// checkedFront is the output of "etcdha loadbalancer check".
type checkedFront struct {
	Address     string           `json:"address"`
	Passed      bool             `json:"passed"`
	Connections int              `json:"connections"`
	Servers     []checkedBackend `json:"servers"`
	Unanswered  int              `json:"unanswered"`      // connections that reached no apiserver
	Error       string           `json:"error,omitempty"` // error of the last unanswered connection
}

type checkedBackend struct {
	Names       []string      `json:"names"`
	Verdict     audit.Verdict `json:"verdict"`
	Connections int           `json:"connections"`
	NotReady    int           `json:"notReady"`
	Error       string        `json:"error,omitempty"`
}

// checkConnections is the number of connections made to test a load balancer. If the load balancer picks among three
// apiservers at random, about 1 test in 1,700 misses an apiserver. With round robin, the number is also enough for more
// apiservers.
const checkConnections = 21

func checkLoadbalancer(ctx context.Context, c *cmdline.Call, form *option.Format) error {
	typed, err := c.OneArg("the address of the load balancer")
	if err != nil {
		return err
	}

	address := addressOf(typed)
	host, _, _ := net.SplitHostPort(address)
	checked, remedy := judgeFront(loadbalancer.Look(ctx, address, checkConnections), host)
	if err := ctx.Err(); err != nil {
		return err
	}
	checked.Address = address

	done, err := form.Print(c.Stdout, checked)
	if err != nil {
		return err
	}
	if !done {
		printFront(c, checked)
	}

	if !checked.Passed {
		return fail.WithHint(fail.Verificationf("requests to %s fail", address), "%s", remedy)
	}
	return nil
}

// addressOf converts a load balancer address, given as HOST[:PORT] or as a kubeconfig URL, to HOST:PORT.
func addressOf(typed string) string {
	port := strconv.Itoa(loadbalancer.Port)
	if rest, ok := strings.CutPrefix(typed, "https://"); ok {
		typed, _, _ = strings.Cut(rest, "/")
		port = "443"
	}

	if _, _, err := net.SplitHostPort(typed); err == nil {
		return typed
	}
	return net.JoinHostPort(strings.Trim(typed, "[]"), port)
}

// judgeFront evaluates the responses of a load balancer, and returns a remedy if something is wrong. host is the name
// for which the certificates must be valid.
func judgeFront(v *loadbalancer.View, host string) (checked checkedFront, remedy advice.Hint) {
	checked = checkedFront{Connections: v.Connections, Servers: []checkedBackend{}, Unanswered: v.Unanswered, Passed: v.Unanswered == 0}
	if v.Err != nil {
		checked.Error = v.Err.Error()
		remedy = advice.Prose("check that the load balancer is running and can reach the apiservers")
	}

	for _, b := range v.Backends {
		s := checkedBackend{Names: b.Names, Connections: b.Connections, NotReady: b.NotReady}
		switch {
		case b.NotReady > 0:
			s.Verdict = audit.Failed
			s.Error = b.Err.Error()
			remedy = loadbalancer.HealthRemedy
		case b.Cert.VerifyHostname(host) != nil:
			s.Verdict = audit.Failed
			s.Error = "its certificate is not valid for " + host
			remedy = loadbalancer.CertificateRemedy(host)
		case errors.Is(b.Err, anonymous.ErrSilent):
			s.Verdict = audit.NotChecked
			s.Error = b.Err.Error()
		}

		checked.Passed = checked.Passed && s.Verdict != audit.Failed
		checked.Servers = append(checked.Servers, s)
	}

	return checked, remedy
}

func printFront(c *cmdline.Call, f checkedFront) {
	console.Printf(c.Stdout, "%s: %s answered\n\n", f.Address, english.Plural(len(f.Servers), "apiserver", ""))

	width := 0
	for _, s := range f.Servers {
		width = max(width, len(strings.Join(s.Names, ", ")))
	}
	row := func(v audit.Verdict, name string, connections int, detail string) {
		mark := auditMarks[v]
		line := fmt.Sprintf("%-*s  %s", width, name, english.Plural(connections, "connection", ""))
		if detail != "" {
			line += ": " + detail
		}
		fmt.Fprintf(c.Stdout, "  %s  %s\n", console.Paint(c.Stdout, mark.colour, mark.text), text.Line(line))
	}

	for _, s := range f.Servers {
		row(s.Verdict, strings.Join(s.Names, ", "), s.Connections, s.Error)
	}
	if f.Unanswered > 0 {
		row(audit.Failed, "nobody", f.Unanswered, f.Error)
	}

	if len(f.Servers) == 1 {
		fmt.Fprintln(c.Stdout, "\nAll connections showed the same certificate, so they count as one apiserver. There may be more:\n"+
			"apiservers cannot be told apart if they share a certificate, or if the load balancer terminates TLS.")
	}
}
