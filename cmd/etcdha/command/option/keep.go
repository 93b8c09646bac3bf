package option

import (
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/snapshot/retention"
)

// Keep has the flags of a retention policy.
type Keep struct {
	// Policy holds the retention policy. The flags set only its count fields directly, such as Daily.
	Policy retention.Policy

	Within, Moments, Lineages, Zone string // unparsed flag values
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
			Usage:       "keep all backups taken within `TIME` of the newest backup, such as 36h, 14d or 2w",
		},
		&cli.StringFlag{
			Name:        "keep-moments",
			Destination: &o.Moments,
			Usage: "keep the backups and captured changes needed to restore any moment in the last `TIME`, such as 7d; " +
				"0 turns this off (default: " + duration.Format(retention.DefaultMoments) + ", if changes were captured)",
		},
		&cli.StringFlag{
			Name:        "keep-lineages",
			Destination: &o.Lineages,
			Usage: "keep an old lineage for `TIME` (such as 8w) after its last backup or change; " +
				"it is removed once a backup taken after that period has been re-verified or rehearsed",
		},
		&cli.StringFlag{
			Name:        "time-zone",
			Destination: &o.Zone,
			Value:       "UTC",
			Usage:       "time `ZONE` used to group backups by hour, day and week, such as Europe/Berlin",
		},
		number("keep-last", "keep the newest `N` backups", &o.Policy.Last),
		number("keep-hourly", "keep one backup per hour for the last `N` hours that have backups", &o.Policy.Hourly),
		number("keep-daily", "keep the last `N` daily backups", &o.Policy.Daily),
		number("keep-weekly", "keep the last `N` weekly backups; weeks begin on Monday", &o.Policy.Weekly),
		number("keep-monthly", "keep the last `N` monthly backups", &o.Policy.Monthly),
		number("keep-yearly", "keep the last `N` yearly backups", &o.Policy.Yearly),
	}
}

// ConfiguredKeep returns the retention policy that the configuration has for a store. It returns false if the store is
// not configured.
func (o *Store) ConfiguredKeep(rawURL string) (retention.Policy, bool) {
	cluster := o.Settings.Cluster
	if cluster == nil {
		return retention.Policy{}, false
	}

	// Try an exact match first. A URL without an endpoint can match several configured stores, if their buckets have the same name.
	i := slices.IndexFunc(cluster.Stores, func(s config.Store) bool { return SamePlace(o.WithParams(rawURL), s.URL) })
	if i < 0 {
		i = slices.IndexFunc(cluster.Stores, func(s config.Store) bool { return o.matches(rawURL, s) })
	}
	if i < 0 {
		return retention.Policy{}, false
	}
	return cluster.KeepIn(cluster.Stores[i].Name), true
}
