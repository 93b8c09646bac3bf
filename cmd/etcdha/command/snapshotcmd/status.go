package snapshotcmd

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// statusOptions are the flags of snapshot status.
type statusOptions struct {
	format   option.Format
	spoolDir string
	source   option.Source
}

func statusCommand() *cli.Command {
	o := new(statusOptions)
	return &cli.Command{
		Name:  "status",
		Usage: "print the status of a snapshot, like etcdutl but with more fields",
		UsageText: `etcdha snapshot status backup.db -w table
etcdha snapshot status s3://backups/k3s/etcd-snapshot-cp1-1734796800.zip`,
		ArgsUsage: option.FileOrID,
		Flags:     append([]cli.Flag{o.format.Flag(), option.SpoolFlag(&o.spoolDir)}, o.source.Flags()...),
		Action:    cmdline.Action(status, o),
	}
}

// statusOutput is the JSON output of snapshot status. Its first five fields match etcdutl's.
type statusOutput struct {
	Hash      uint32 `json:"hash"`
	Revision  int64  `json:"revision"`
	TotalKey  int64  `json:"totalKey"`
	TotalSize int64  `json:"totalSize"`
	Version   string `json:"version"`

	CompactRevision int64           `json:"compactRevision"`
	HashKV          uint32          `json:"hashKV"` // computed for Revision and CompactRevision
	SizeInUse       int64           `json:"sizeInUse"`
	RaftTerm        uint64          `json:"raftTerm"`
	RaftIndex       uint64          `json:"raftIndex"`
	ClusterVersion  string          `json:"clusterVersion"`
	Members         []dbfile.Member `json:"members"`
	MembersRemoved  int             `json:"membersRemoved"` // since the cluster was created
	Leases          int             `json:"leases"`
	Alarms          []string        `json:"alarms"`
	Auth            bool            `json:"auth"`
	Values          dbfile.Values   `json:"values"`
}

func newStatusOutput(r *dbfile.Report) statusOutput {
	o := statusOutput{
		Hash: r.Hash, Revision: r.Revision, TotalKey: r.TotalKeys, TotalSize: r.TotalSize, Version: r.StorageVersion,
		CompactRevision: r.CompactRevision, HashKV: r.HashKV, SizeInUse: r.SizeInUse,
		RaftTerm: r.RaftTerm, RaftIndex: r.RaftIndex, ClusterVersion: r.ClusterVersion,
		Members: r.Members, MembersRemoved: r.Removed, Leases: r.Leases, Alarms: []string{}, Auth: r.AuthEnabled, Values: r.Values,
	}
	for _, a := range r.Alarms {
		o.Alarms = append(o.Alarms, fmt.Sprintf("%s of member %x", a.Type, a.MemberID))
	}
	return o
}

func status(ctx context.Context, c *cmdline.Call, o *statusOptions) error {
	src, err := o.source.OpenOnly(ctx, c)
	if err != nil {
		return err
	}
	in, err := src.Verify(ctx, o.spoolDir)
	if err != nil {
		return err
	}
	defer in.Close()

	if err := in.Readable(); err != nil {
		return err
	}

	out := newStatusOutput(in.Report)
	if done, err := o.format.Print(c.Stdout, out); !done {
		printStatus(c.Stdout, out, o.format)
	} else if err != nil {
		return err
	}

	// A readable snapshot is printed even if a check failed.
	return in.Checks.Err()
}

func printStatus(w io.Writer, o statusOutput, f option.Format) {
	// Start with the same output as "etcdutl snapshot status", so that scripts written for etcdutl can parse it.
	f.PrintRows(w, []string{"hash", "revision", "total keys", "total size", "version"}, [][]string{{
		fmt.Sprintf("%x", o.Hash), fmt.Sprint(o.Revision), fmt.Sprint(o.TotalKey), humanize.Bytes(uint64(o.TotalSize)), o.Version,
	}})
	fmt.Fprintln(w)

	tab := console.NewColumns(w)
	line := func(name, format string, args ...any) {
		console.PrintRow(tab, "  "+name, fmt.Sprintf(format, args...))
	}

	line("compact revision", "%d", o.CompactRevision)
	line("HashKV", "%08x", o.HashKV)
	line("in use", "%s of %s", console.Size(o.SizeInUse), console.Size(o.TotalSize))
	line("raft", "term %d, index %d", o.RaftTerm, o.RaftIndex)
	line("cluster version", "%s", o.ClusterVersion)
	for _, m := range o.Members {
		role := ""
		if m.IsLearner {
			role = " (learner)"
		}
		line("member", "%s %x %s%s", m.Name, m.ID, strings.Join(m.PeerURLs, ","), role)
	}
	line("members removed", "%d", o.MembersRemoved)
	line("leases", "%d", o.Leases)
	line("alarms", "%s", orNone(o.Alarms))

	auth := "off"
	if o.Auth {
		auth = "on"
	}
	line("authentication", "%s", auth)
	line("values", "%s", describe(o.Values))
	_ = tab.Flush() // write errors of text output are ignored
}

func orNone(s []string) string {
	if len(s) == 0 {
		return "none"
	}
	return strings.Join(s, ", ")
}

func describe(v dbfile.Values) string {
	parts := []string{
		fmt.Sprintf("%d Kubernetes protobuf", v.Protobuf),
		fmt.Sprintf("%d JSON", v.JSON),
	}
	for _, name := range slices.Sorted(maps.Keys(v.Encrypted)) {
		parts = append(parts, fmt.Sprintf("%d encrypted (%s)", v.Encrypted[name], name))
	}
	return strings.Join(append(parts, fmt.Sprintf("%d other", v.Other)), ", ")
}
