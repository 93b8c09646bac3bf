package auditcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/loadbalancer"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/host"
)

// loadbalancerOptions holds the flags of "etcdha loadbalancer".
type loadbalancerOptions struct {
	render     string // "haproxy" or "nginx"
	listen     string
	servers    cli.StringSlice
	kubeconfig string
}

// LoadBalancerCommand returns the "etcdha loadbalancer" command.
func LoadBalancerCommand() *cli.Command {
	o := new(loadbalancerOptions)
	return &cli.Command{
		Name:      "loadbalancer",
		Usage:     "print a configuration for an apiserver load balancer, or test one",
		UsageText: "etcdha loadbalancer --render haproxy > new && mv new haproxy.cfg",
		Description: `The command finds the apiservers through the Kubernetes API. It only prints to stdout and
installs nothing. The comments in the file describe the remaining setup.`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "render", Destination: &o.render, Action: cmdline.OneOf("render", loadbalancer.HAProxy,
				loadbalancer.NGINX), Usage: "`PROGRAM` to configure: haproxy or nginx (nginx cannot check apiserver readiness)"},
			&cli.StringFlag{
				Name:        "listen",
				Destination: &o.listen,
				Value:       fmt.Sprintf(":%d", loadbalancer.Port),
				Usage:       "`[IP]:PORT` to listen on; must differ from the port of an apiserver on the same host",
			},
			&cli.StringSliceFlag{
				Name:        "apiserver",
				Destination: &o.servers,
				Action:      cmdline.NoneEmpty("apiserver"),
				Usage:       "apiserver at `IP[:PORT]`; may be repeated (default: all apiservers listed in the Kubernetes API)",
			},
			kubeconfigFlag(&o.kubeconfig),
		},
		Action:      cmdline.Action(renderLoadbalancer, o),
		Subcommands: []*cli.Command{loadbalancerCheckCommand()},
	}
}

func kubeconfigFlag(file *string) cli.Flag {
	return &cli.StringFlag{
		Name:        "kubeconfig",
		Destination: file,
		Action:      cmdline.NotEmpty("kubeconfig"),
		Usage:       "kubeconfig `FILE` (default: kubectl's, or kubeadm's admin.conf)",
	}
}

func renderLoadbalancer(ctx context.Context, c *cmdline.Call, o *loadbalancerOptions) error {
	if o.render == "" {
		return fail.WithHint(fail.Usagef("--render is missing: choose haproxy or nginx"),
			"prefer --render haproxy: nginx cannot check whether an apiserver is ready")
	}
	listen, err := loadbalancer.ParseListen(o.listen)
	if err != nil {
		return fail.As(fail.ErrUsage, fmt.Errorf("--listen: %w", err))
	}

	front := loadbalancer.Front{Listen: listen}
	front.Servers, err = o.findServers(ctx, c)
	if err != nil {
		return err
	}

	if o.render == loadbalancer.HAProxy { // nginx has no health check
		front.Anonymous = loadbalancer.AskAnonymously(ctx, front.Servers)
	}
	if err := ctx.Err(); err != nil {
		return err
	}

	rendered, err := front.Render(o.render)
	if err != nil {
		return err
	}

	if o.render == loadbalancer.HAProxy && front.Anonymous == loadbalancer.Unknown {
		c.Log.Warn("no apiserver answered, so etcdha cannot tell whether the apiservers accept anonymous health checks. "+
			"If they do not, haproxy will mark them all as down",
			"hint", `follow the "TO DO" comment in the file, or run this command on a host that can reach the apiservers`)
	}
	warnOfCollision(c, front)

	_, err = console.DataWriter(c.Stdout).Write(rendered)
	return err
}

// findServers returns the apiservers given with --apiserver, or else the apiservers that Kubernetes lists.
func (o *loadbalancerOptions) findServers(ctx context.Context, c *cmdline.Call) ([]loadbalancer.Server, error) {
	var servers []loadbalancer.Server
	for _, typed := range cmdline.SplitLists(o.servers.Value()...) {
		address, err := loadbalancer.ParseServer(typed)
		if err != nil {
			return nil, fail.WithHint(fail.As(fail.ErrUsage, fmt.Errorf("--apiserver: %w", err)),
				"use an IP address, so that access to the API does not depend on DNS")
		}
		servers = append(servers, loadbalancer.Server{Address: address})
	}
	if len(servers) > 0 {
		return servers, nil
	}

	found, err := audit.APIServers(ctx, o.kubeconfig)
	if err != nil && ctx.Err() == nil { // the kubeconfig points to the load balancer, which may be down
		found = serversInEtcd(ctx, c)
	}
	if err != nil && len(found) == 0 {
		return nil, fail.WithHint(fmt.Errorf("find the apiservers: %w", err), "name each apiserver: --apiserver IP:PORT")
	}

	var names []string
	for _, s := range found {
		address, err := loadbalancer.ParseServer(s.Address)
		if err != nil {
			c.Log.Warn("omitting an apiserver from the configuration because its address is unknown", "node", s.Node,
				"hint", "name each apiserver: --apiserver IP:PORT")
			continue
		}
		servers = append(servers, loadbalancer.Server{Name: s.Node, Address: address})
		names = append(names, cmp.Or(s.Node, s.Address))
	}
	if len(names) == 0 {
		return nil, fail.WithHint(errors.New("the Kubernetes API lists no apiserver addresses"),
			"name each apiserver: --apiserver IP:PORT")
	}

	// Let the user check the list, because the API does not know about an apiserver that is down and has no Node.
	console.Printf(c.Stderr, "%s found: %s. If one is missing, name each apiserver: --apiserver IP:PORT\n",
		english.Plural(len(names), "apiserver", ""), strings.Join(names, ", "))
	return servers, nil
}

// serversInEtcd returns the apiservers that are registered in this host's etcd.
func serversInEtcd(ctx context.Context, c *cmdline.Call) (found []audit.APIServer) {
	config := etcdclient.Config{Endpoints: []string{host.DefaultEndpoint}}
	host.Connection(ctx, c.Log, &config)
	host.UseVoters(ctx, c.Log, &config)

	client := option.ConnectMembers(config)
	defer client.Close()

	endpoints, err := client.Registry(config.Endpoints).Endpoints(ctx)
	if err != nil {
		return nil
	}

	for _, e := range endpoints {
		if e.Address != "" {
			found = append(found, audit.APIServer{Address: net.JoinHostPort(e.Address, strconv.Itoa(cmp.Or(e.Port, loadbalancer.Port)))})
		}
	}
	return found
}

// warnOfCollision warns if an apiserver on this host uses the same port as the load balancer.
func warnOfCollision(c *cmdline.Call, front loadbalancer.Front) {
	own, err := apiserver.NewHost().Addresses()
	if err != nil {
		return
	}

	for _, s := range front.Servers {
		if s.Address.Port() == front.Listen.Port() && slices.Contains(own, s.Address.Addr().String()) {
			c.Log.Warn("the load balancer cannot start on this host: an apiserver uses the same port", "port", front.Listen.Port(),
				"hint", "choose another port, such as --listen :8443")
		}
	}
}
