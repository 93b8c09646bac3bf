package restorecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/restore/preview"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// restoreResult is the JSON output of restore.
type restoreResult struct {
	option.Outcome
	Snapshot string          `json:"snapshot,omitempty"`
	Revision int64           `json:"revision,omitempty"` // the snapshot's revision, before the restore increases it
	Member   *restoredMember `json:"member,omitempty"`
	Preview  *previewResult  `json:"preview,omitempty"`
	OldData  string          `json:"oldData,omitempty"`

	Emergency   bool     `json:"emergency,omitempty"`
	Missing     string   `json:"missing,omitempty"` // the revisions that a partial backup lacks
	Suspicious  string   `json:"suspicious,omitempty"`
	Alarms      []string `json:"alarms,omitempty"`
	DowngradeTo string   `json:"downgradeTo,omitempty"`
	AuthEnabled bool     `json:"authEnabled,omitempty"`
}

// setSource fills in the fields of the result that are known without reading the db.
func (r *restoreResult) setSource(src *source.Source, revision int64) {
	*r = restoreResult{Snapshot: src.Name, Revision: revision}
	if b := src.Backup; b != nil {
		r.Emergency = b.Kind == snapshot.KindEmergency
		r.Missing = b.Missing
		if !b.Trusted() {
			r.Suspicious = b.Suspicious
		}
	}
}

// setContent records the source, and what the restored cluster inherits from its db.
func (r *restoreResult) setContent(src *source.Source, db *dbfile.Report) {
	r.setSource(src, db.CurrentRevision())
	r.DowngradeTo = db.DowngradeTo
	r.AuthEnabled = db.AuthEnabled
	for _, a := range db.Alarms {
		r.Alarms = append(r.Alarms, a.Type.String())
	}
}

type restoredMember struct {
	Name      string `json:"name"`
	ID        string `json:"id"`        // hexadecimal
	ClusterID string `json:"clusterID"` // hexadecimal
	Token     string `json:"token"`
	DataDir   string `json:"dataDir"`
	Revision  int64  `json:"revision"` // the member's revision, including any increase made by the restore
}

func restoreWithResult(ctx context.Context, c *cmdline.Call, o *restoreOptions) error {
	return o.format.PrintResult(c, &o.result, func() error {
		if rendersToStdout := o.render != "" && o.out == ""; rendersToStdout && !o.format.ForPeople() {
			return fail.WithHint(fail.Usagef("--render and --write-out both print to stdout"), "add --out FILE for the output of --render")
		}
		return restoreMember(ctx, c, o)
	})
}

func newRestoredMember(o restore.Options, r *restore.Result) *restoredMember {
	return &restoredMember{
		Name: o.Name, ID: fmt.Sprintf("%x", r.MemberID), ClusterID: fmt.Sprintf("%x", r.ClusterID),
		Token: r.Token, DataDir: dataDirOf(o), Revision: max(r.Revision, 1), // an empty etcd reports revision 1
	}
}

// previewResult has the counts and the names of a [preview.Preview].
type previewResult struct {
	Back     []objectCount `json:"back"`
	Gone     []objectCount `json:"gone"` // null if the live cluster could not be read
	Nodes    []string      `json:"nodes,omitempty"`
	Blockers []string      `json:"blockers,omitempty"`
	Volumes  []string      `json:"volumes,omitempty"`
}

type objectCount struct {
	Type      string `json:"type"`
	Namespace string `json:"namespace,omitempty"`
	Count     int    `json:"count"`
}

func newPreviewResult(p *preview.Preview) *previewResult {
	r := &previewResult{Back: sortedCounts(p.Back), Nodes: p.Nodes}
	if p.Gone != nil {
		r.Gone = sortedCounts(p.Gone)
	}
	for _, b := range p.Blockers {
		r.Blockers = append(r.Blockers, b.ID.String())
	}
	for _, v := range p.Volumes {
		r.Volumes = append(r.Volumes, v.Name)
	}
	return r
}

func sortedCounts(counts map[objects.ID]int) []objectCount {
	all := make([]objectCount, 0, len(counts))
	for id, n := range counts {
		all = append(all, objectCount{Type: id.Type.String(), Namespace: id.Namespace, Count: n})
	}

	slices.SortFunc(all, func(a, b objectCount) int {
		return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Namespace, b.Namespace))
	})
	return all
}

// checkResult is the JSON output of restore check. It has the fields of snapshot verify.
type checkResult struct {
	option.Outcome
	Snapshot string          `json:"snapshot,omitempty"`
	Checks   snapshot.Checks `json:"checks"`
}

func checkWithResult(ctx context.Context, c *cmdline.Call, o *restoreCheckOptions) error {
	o.result.Checks = snapshot.Checks{}
	return o.format.PrintResult(c, &o.result, func() error { return checkRestored(ctx, c, o) })
}
