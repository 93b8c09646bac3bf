package membercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	grpccodes "google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
)

// endpointOptions are the flags of the etcdctl-compatible commands that query individual members.
type endpointOptions struct {
	everyMember bool
	revision    int64
	format      option.Format
	etcd        option.Connection
}

func (o *endpointOptions) flags(own ...cli.Flag) []cli.Flag {
	return slices.Concat(own, []cli.Flag{
		o.everyMemberFlag(),
		o.format.FlagOf("`FORM` of the output: simple, table, json, yaml, fields",
			option.Simple, option.Table, option.JSON, option.YAML, option.Fields),
	}, o.etcd.Flags())
}

// everyMemberFlag returns etcdctl's --cluster flag, which selects all members. In other etcdha commands, --cluster
// names a cluster in a store.
func (o *endpointOptions) everyMemberFlag() cli.Flag {
	return &cli.BoolFlag{Name: "cluster", Destination: &o.everyMember,
		Usage: "use all members of the cluster, not only those in --endpoints"}
}

// EndpointCommand returns the "etcdha endpoint" command. Its output matches etcdctl's, so that existing scripts can parse it.
func EndpointCommand() *cli.Command {
	health := new(endpointOptions)
	status := new(endpointOptions)
	hash := new(endpointOptions)

	return &cli.Command{
		Name:   "endpoint",
		Usage:  "query individual members, as etcdctl does",
		Action: cmdline.Group,
		Subcommands: []*cli.Command{
			{Name: "health", Usage: "check whether each endpoint is healthy, and how fast it responds",
				UsageText: "etcdha endpoint health --cluster", Flags: health.flags(), Action: cmdline.Action(endpointHealth, health)},
			{Name: "status", Usage: "print the version, db size, leader and raft index of each endpoint",
				UsageText: "etcdha endpoint status --cluster -w table",
				Flags:     status.flags(), Action: cmdline.Action(endpointStatus, status)},
			{Name: "hashkv",
				Usage: "hash each endpoint's data, one member at a time", UsageText: "etcdha endpoint hashkv --cluster", Flags: hash.flags(
					&cli.Int64Flag{
						Name:        "rev",
						Destination: &hash.revision,
						Usage:       "`REVISION` up to which keys are hashed",
						DefaultText: "the latest",
					},
				), Action: cmdline.Action(endpointHashKV, hash)},
		},
	}
}

// connection returns the client configuration. With --cluster, the endpoints come from the member list. Without quorum,
// the local list of any responding member is used.
func (o *endpointOptions) connection(ctx context.Context, c *cmdline.Call) (etcdclient.Config, error) {
	o.etcd.AsksLearner = !o.everyMember
	config, err := o.etcd.Config(ctx, c)
	if err == nil {
		err = config.Check()
	}
	if err != nil || !o.everyMember {
		return config, err
	}

	m := &option.Cluster{Client: option.ConnectMembers(config), Endpoints: config.Endpoints}
	defer m.Client.Close()

	answer, survivors := currentList(ctx, m, config.CommandTimeout)
	list := answer.Value
	if answer.Err != nil {
		if survivors == nil {
			return config, fmt.Errorf("cannot fetch endpoints from the member list: %w", answer.Err)
		}
		list = survivors.Lists[0]
		if !survivors.HasQuorum {
			fmt.Fprintf(console.Unheld(c.Stderr), "no quorum: using the member list from %s\n", sourceOf(survivors, list))
		}
	}

	config.Endpoints = nil
	for _, m := range list.Members {
		config.Endpoints = append(config.Endpoints, m.ClientURLs...)
	}
	if len(config.Endpoints) == 0 { // a command that queries no endpoint would succeed
		return config, errors.New("cannot fetch endpoints from the member list: no member has a client URL")
	}
	return config, nil
}

// reply is the result of a request to one endpoint.
type reply[T any] struct {
	endpoint string
	answer   T
	took     time.Duration
	err      error
}

// A question is a request to the member behind a client.
type question[T any] = func(context.Context, *clientv3.Client) (T, error)

// askEndpoints queries all endpoints together.
func askEndpoints[T any](ctx context.Context, config etcdclient.Config, ask question[T]) ([]reply[T], error) {
	request := func(ctx context.Context, endpoint string) (reply[T], error) {
		return askEndpoint(ctx, config, endpoint, ask), nil
	}

	var all []reply[T]
	for _, r := range etcdclient.AskAll(ctx, config.Endpoints, request, nil) {
		if r.Err != nil {
			r.Value = reply[T]{endpoint: r.Endpoint, err: r.Err}
		}
		all = append(all, r.Value)
	}
	return all, ctx.Err()
}

func askEndpoint[T any](ctx context.Context, config etcdclient.Config, endpoint string, ask question[T]) reply[T] {
	client, err := config.DialWithin(ctx, endpoint)
	if err != nil {
		return reply[T]{endpoint: endpoint, err: err}
	}
	defer client.Close()

	began := cmdline.Now()
	answer, err := ask(ctx, client)
	took := cmdline.Now().Sub(began)
	err = config.Diagnose(ctx, endpoint, err)

	config.Endpoints = []string{endpoint} // explain this endpoint's error, even if other endpoints answer
	return reply[T]{endpoint, answer, took, option.ExplainOutage(ctx, config, err)}
}

// reason returns the error message of a failed request, without the endpoint prefix.
func (t reply[T]) reason() string { return strings.TrimPrefix(t.err.Error(), t.endpoint+": ") }

// reportFailures prints the failed endpoints in etcdctl's format. It returns an error if any endpoint failed.
func reportFailures[T any](stderr io.Writer, what string, all []reply[T]) error {
	var hint advice.Hint
	missing := 0
	for _, t := range all {
		if t.err != nil {
			console.Printf(stderr, "Failed to get the %s of endpoint %s (%s)\n", what, t.endpoint, t.reason())
			hint = hint.Or(fail.Hint(t.err))
			missing++
		}
	}
	if missing == 0 {
		return nil
	}

	err := fmt.Errorf("failed to get the %s from %d of %d endpoints", what, missing, len(all))
	if hint.IsZero() {
		return err
	}
	return fail.WithHint(err, "%s", hint)
}

func endpointHealth(ctx context.Context, c *cmdline.Call, o *endpointOptions) error {
	config, err := o.connection(ctx, c)
	if err != nil {
		return err
	}

	all, err := askEndpoints(ctx, config, func(ctx context.Context, client *clientv3.Client) (*pb.AlarmResponse, error) {
		ctx, cancel := context.WithTimeout(ctx, o.etcd.Client.CommandTimeout)
		defer cancel()
		conn := client.ActiveConnection()

		// A linearizable read needs quorum, so even a "permission denied" response shows that the endpoint is healthy.
		_, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("health")})
		if err != nil && !errors.Is(rpctypes.Error(err), rpctypes.ErrPermissionDenied) {
			return nil, err
		}

		return pb.NewMaintenanceClient(conn).Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_GET})
	})
	if err != nil {
		return err
	}

	return o.printHealth(c, all)
}

func endpointStatus(ctx context.Context, c *cmdline.Call, o *endpointOptions) error {
	config, err := o.connection(ctx, c)
	if err != nil {
		return err
	}

	all, err := askEndpoints(ctx, config, o.askStatus)
	if err != nil {
		return err
	}
	return errors.Join(o.printStatus(c.Stdout, all), reportFailures(c.Stderr, "status", all))
}

func (o *endpointOptions) askStatus(ctx context.Context, client *clientv3.Client) (*pb.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, o.etcd.Client.CommandTimeout)
	defer cancel()
	return pb.NewMaintenanceClient(client.ActiveConnection()).Status(ctx, &pb.StatusRequest{})
}

// endpointHashKV prints the hash of each endpoint's data, querying one member at a time.
//
// A member applies no writes while it hashes, and it keeps hashing after the client disconnects. Therefore there is no
// default timeout, and no member is queried while another may still be hashing.
func endpointHashKV(ctx context.Context, c *cmdline.Call, o *endpointOptions) error {
	config, err := o.connection(ctx, c)
	if err != nil {
		return err
	}

	// Find the endpoints that do not answer first, because that can be done for all of them together.
	statuses, err := askEndpoints(ctx, config, o.askStatus)
	if err != nil {
		return err
	}

	busy := ""
	askHash := func(ctx context.Context, client *clientv3.Client) (*pb.HashKVResponse, error) {
		if busy != "" {
			return nil, fmt.Errorf("skipped, because another endpoint, %s, may still be computing its hash", busy)
		}
		if _, err := o.askStatus(ctx, client); err != nil {
			// The member has failed while others were hashing. It has no request for the hash, so it cannot be busy computing it.
			return nil, err
		}

		if o.etcd.HasTimeout(c) {
			var cancel func()
			ctx, cancel = context.WithTimeout(ctx, o.etcd.Client.CommandTimeout)
			defer cancel()
		}

		answer, err := pb.NewMaintenanceClient(client.ActiveConnection()).HashKV(ctx, &pb.HashKVRequest{Revision: o.revision})
		switch grpcstatus.Code(err) {
		case grpccodes.DeadlineExceeded, grpccodes.Canceled, grpccodes.Unavailable: // the member may still be hashing
			busy = client.Endpoints()[0]
		}
		return answer, err
	}

	var all []reply[*pb.HashKVResponse]
	for _, s := range statuses {
		r := reply[*pb.HashKVResponse]{endpoint: s.endpoint, err: s.err}
		if s.err == nil {
			r = askEndpoint(ctx, config, s.endpoint, askHash)
		}
		all = append(all, r)
	}
	if err := ctx.Err(); err != nil {
		return err
	}

	return errors.Join(o.printHashKV(c.Stdout, all), reportFailures(c.Stderr, "hash", all))
}
