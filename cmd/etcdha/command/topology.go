package command

import (
	"context"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/audit/drawing"
	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
)

const formSVG format = "svg"

// topologyOptions are the flags of topology.
type topologyOptions struct {
	form    format
	sources auditSources
}

func topologyCommand() *cli.Command {
	o := new(topologyOptions)
	return &cli.Command{
		Name:  "topology",
		Usage: "show where the parts of the control plane run, and what the failure of each host costs",
		UsageText: `etcdha topology
etcdha topology -w svg > topology.svg`,
		Description: `It shows nodes, apiservers, members of etcd, their leader, the holders of the leases and
the common address, as audit sees them. What could not be observed is shown as "?".`,
		Flags: slices.Concat([]cli.Flag{
			o.form.flagOf("`FORM` of the output: simple, json, yaml, svg (a picture for documents)", formSimple, formTable, formJSON, formYAML, formSVG),
		}, o.sources.flags()),
		Action: cmdline.Action(showTopology, o),
	}
}

func showTopology(ctx context.Context, c *cmdline.Call, o *topologyOptions) error {
	if err := c.NoArgs(); err != nil {
		return err
	}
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

func printTopology(c *cmdline.Call, form format, t *audit.Topology) error {
	if form == formSVG {
		_, err := console.DataWriter(c.Stdout).Write(drawing.SVG(t))
		return err
	}
	if done, err := form.print(c.Stdout, t); done {
		return err
	}
	drawTopology(c.Stdout, t)
	return nil
}
