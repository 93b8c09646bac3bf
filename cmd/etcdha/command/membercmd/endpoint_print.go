package membercmd

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// The output in this file matches etcdctl's exactly.

// print prints the replies of the endpoints in the selected etcdctl format.
func (o *endpointOptions) print(w io.Writer, data any, header []string, rows [][]string, fields [][]field) error {
	if o.format != option.Fields {
		done, err := o.format.Print(w, data)
		if !done {
			o.format.PrintRows(w, header, rows)
		}
		return err
	}

	for _, endpoint := range fields {
		for _, f := range endpoint {
			fmt.Fprintf(console.Verbatim(w), "%q : %s\n", f.name, text.Line(fmt.Sprint(f.value)))
		}
		fmt.Fprintln(w)
	}
	return nil
}

// field is one line of the "-w fields" output format.
type field struct {
	name  string
	value any
}

func (o *endpointOptions) headerFields(h *pb.ResponseHeader) []field {
	return []field{
		{"ClusterID", etcdctlID{h.GetClusterId(), o.etcd.Hex}}, {"MemberID", etcdctlID{h.GetMemberId(), o.etcd.Hex}},
		{"Revision", h.GetRevision()}, {"RaftTerm", h.GetRaftTerm()},
	}
}

type endpointHealthJSON struct {
	Endpoint string `json:"endpoint"`
	Health   bool   `json:"health"`
	Took     string `json:"took"`
	Error    string `json:"error,omitempty"`
}

// printHealth prints the health of each endpoint. It returns an error if any endpoint is unhealthy.
func (o *endpointOptions) printHealth(c *cmdline.Call, all []reply[*pb.AlarmResponse]) error {
	var out []endpointHealthJSON
	var rows [][]string
	var fields [][]field
	var unhealthy error
	for _, t := range all {
		h := healthOf(t)
		if !h.Health {
			unhealthy = fail.WithHint(errors.New("unhealthy cluster"), "to see what is wrong: %s", advice.MemberStatus)
		}

		out = append(out, h)
		rows = append(rows, []string{h.Endpoint, strconv.FormatBool(h.Health), h.Took, h.Error})
		fields = append(fields, []field{{"Endpoint", strconv.Quote(h.Endpoint)}, {"Health", h.Health}, {"Took", h.Took}, {"Error", h.Error}})
	}

	if o.format == option.Simple {
		printHealthLines(c, out)
		return unhealthy
	}
	return errors.Join(o.print(c.Stdout, out, []string{"endpoint", "health", "took", "error"}, rows, fields), unhealthy)
}

func healthOf(t reply[*pb.AlarmResponse]) endpointHealthJSON {
	h := endpointHealthJSON{Endpoint: t.endpoint, Took: t.took.String()}
	switch {
	case t.err != nil:
		h.Error = t.reason()
	case len(t.answer.Alarms) > 0:
		h.Error = "Active Alarm(s): "
		for _, a := range t.answer.Alarms {
			h.Error += a.Alarm.String() + " "
		}
	default:
		h.Health = true
	}
	return h
}

func printHealthLines(c *cmdline.Call, all []endpointHealthJSON) {
	for _, h := range all {
		if h.Health {
			console.Printf(c.Stdout, "%s is healthy: successfully committed proposal: took = %s\n", h.Endpoint, h.Took)
		} else {
			console.Printf(c.Stderr, "%s is unhealthy: failed to commit proposal: %s\n", h.Endpoint, h.Error)
		}
	}
}

type endpointStatusJSON struct {
	Endpoint string
	Status   *pb.StatusResponse
}

func (o *endpointOptions) printStatus(w io.Writer, all []reply[*pb.StatusResponse]) error {
	var out []endpointStatusJSON
	var rows [][]string
	var fields [][]field
	for _, t := range all {
		if t.err == nil {
			out = append(out, endpointStatusJSON{t.endpoint, t.answer})
			rows = append(rows, statusRow(t.endpoint, t.answer))
			fields = append(fields, slices.Concat(o.headerFields(t.answer.Header), statusFields(t.endpoint, t.answer)))
		}
	}

	return o.print(w, out, []string{
		"endpoint", "ID", "version", "storage version", "db size", "in use", "percentage not in use", "quota", "is leader", "is learner",
		"raft term", "raft index", "raft applied index", "errors", "downgrade target version", "downgrade enabled",
	}, rows, fields)
}

func statusRow(endpoint string, s *pb.StatusResponse) []string {
	return []string{
		endpoint, fmt.Sprintf("%x", s.Header.GetMemberId()), s.Version, s.StorageVersion,
		humanize.Bytes(uint64(s.DbSize)), humanize.Bytes(uint64(s.DbSizeInUse)),
		fmt.Sprintf("%d%%", 100-s.DbSizeInUse*100/max(s.DbSize, 1)), humanize.Bytes(uint64(s.DbSizeQuota)),
		strconv.FormatBool(s.Leader == s.Header.GetMemberId()), strconv.FormatBool(s.IsLearner),
		fmt.Sprint(s.RaftTerm), fmt.Sprint(s.RaftIndex), fmt.Sprint(s.RaftAppliedIndex), strings.Join(s.Errors, ", "),
		s.GetDowngradeInfo().GetTargetVersion(), strconv.FormatBool(s.GetDowngradeInfo().GetEnabled()),
	}
}

func statusFields(endpoint string, s *pb.StatusResponse) []field {
	return []field{
		{"Version", strconv.Quote(s.Version)}, {"StorageVersion", strconv.Quote(s.StorageVersion)},
		{"DBSize", s.DbSize}, {"DBSizeInUse", s.DbSizeInUse}, {"DBSizeQuota", s.DbSizeQuota},
		{"Leader", s.Leader}, {"IsLearner", s.IsLearner}, {"RaftIndex", s.RaftIndex}, {"RaftAppliedIndex", s.RaftAppliedIndex},
		{"Errors", s.Errors}, {"Endpoint", strconv.Quote(endpoint)},
		{"DowngradeTargetVersion", strconv.Quote(s.GetDowngradeInfo().GetTargetVersion())},
		{"DowngradeEnabled", s.GetDowngradeInfo().GetEnabled()},
	}
}

type endpointHashJSON struct {
	Endpoint string
	HashKV   *pb.HashKVResponse
}

func (o *endpointOptions) printHashKV(w io.Writer, all []reply[*pb.HashKVResponse]) error {
	var out []endpointHashJSON
	var rows [][]string
	var fields [][]field
	for _, t := range all {
		if t.err == nil {
			out = append(out, endpointHashJSON{t.endpoint, t.answer})
			rows = append(rows, []string{t.endpoint, fmt.Sprint(t.answer.Hash), fmt.Sprint(t.answer.HashRevision)})
			fields = append(fields, slices.Concat(o.headerFields(t.answer.Header),
				[]field{{"Endpoint", strconv.Quote(t.endpoint)}, {"Hash", t.answer.Hash}, {"HashRevision", t.answer.HashRevision}}))
		}
	}

	return o.print(w, out, []string{"endpoint", "hash", "hash_revision"}, rows, fields)
}
