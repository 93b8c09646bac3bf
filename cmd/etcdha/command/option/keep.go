package option

import (
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/snapshot/retention"
)

// Keep has the flags of a retention policy.
type Keep struct {
	Policy retention.Policy // the flags set only its numbers

	Within, Moments, Lineages, Zone string // as typed
}

// Flags returns the --keep flags and --time-zone.
func (o *Keep) Flags() []cli.Flag {
	number := func(name, usage string, n *int) cli.Flag {
		return &cli.IntFlag{Name: name, Usage: usage, Destination: n}
	}
	return []cli.Flag{
		&cli.StringFlag{
			Name:        "keep-within",
			Destination: &o.Within,
			Usage:       "keep all of the last `TIME` before the newest backup, such as 36h, 14d or 2w",
		},
		&cli.StringFlag{
			Name:        "keep-moments",
			Destination: &o.Moments,
			Usage:       "keep the backups and captured changes that restore every moment of the last `TIME`, such as 7d",
		},
		&cli.StringFlag{
			Name:        "keep-lineages",
			Destination: &o.Lineages,
			Usage:       "remove the earlier lineages that ended more than `TIME` before the newest proven backup, such as 8w",
		},
		&cli.StringFlag{
			Name:        "time-zone",
			Destination: &o.Zone,
			Value:       "UTC",
			Usage:       "`ZONE` in which hours, days and weeks begin, such as Europe/Berlin",
		},
		number("keep-last", "keep the newest `N`", &o.Policy.Last),
		number("keep-hourly", "keep the newest of each of the last `N` hours that have one", &o.Policy.Hourly),
		number("keep-daily", "the same for `N` days", &o.Policy.Daily),
		number("keep-weekly", "the same for `N` weeks, from Monday", &o.Policy.Weekly),
		number("keep-monthly", "the same for `N` months", &o.Policy.Monthly),
		number("keep-yearly", "the same for `N` years", &o.Policy.Yearly),
	}
}
