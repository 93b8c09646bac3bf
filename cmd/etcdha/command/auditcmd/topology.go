package auditcmd

import (
	"context"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/audit/drawing"
	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
)

// topologyOptions holds the flags of "etcdha topology".
type topologyOptions struct {
	form    option.Format
	sources auditSources
}

// TopologyCommand returns the "etcdha topology" command.
func TopologyCommand() *cli.Command {
	o := new(topologyOptions)
	return &cli.Command{
		Name:  "topology",
		Usage: "show where the parts of the control plane run, and what happens if a host fails",
		UsageText: `etcdha topology
etcdha topology -w svg > topology.svg`,
		Description: `The output shows nodes, apiservers, etcd members, the etcd leader, lease holders and the
shared API address. Unknown values are shown as "?".`,
		Flags: slices.Concat([]cli.Flag{
			o.form.FlagOf("`FORM` of the output: simple, json, yaml, svg (a picture for documents)",
				option.Simple, option.Table, option.JSON, option.YAML, option.SVG),
		}, o.sources.flags()),
		Action: cmdline.Action(showTopology, o),
	}
}

func showTopology(ctx context.Context, c *cmdline.Call, o *topologyOptions) error {
	options, done, err := o.sources.open(ctx, c)
	if err != nil {
		return err
	}
	defer done()

	t, err := audit.Survey(ctx, options)
	if err != nil {
		return err
	}

	return printTopology(c, o.form, t)
}

func printTopology(c *cmdline.Call, form option.Format, t *audit.Topology) error {
	if form == option.SVG {
		_, err := console.DataWriter(c.Stdout).Write(drawing.SVG(t))
		return err
	}

	if done, err := form.Print(c.Stdout, t); done {
		return err
	}

	drawTopology(c.Stdout, t)
	return nil
}
