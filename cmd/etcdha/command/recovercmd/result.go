package recovercmd

import (
	"cmp"
	"context"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/restore/recovery"
)

// result is the JSON output of recover.
type result struct {
	option.Outcome
	Diagnosis string       `json:"diagnosis,omitempty"` // the cluster's state before the first step
	State     string       `json:"state,omitempty"`     // the cluster's state after the last step
	Plan      []stepResult `json:"plan"`                // the plan that was shown last
	Steps     []doneStep   `json:"steps"`
	Obstacles []string     `json:"obstacles,omitempty"` // problems found by a dry run on a working cluster
	LossAfter *moment      `json:"lossAfter,omitempty"`
	OldData   []string     `json:"oldData,omitempty"` // old data directories, as HOST:PATH
	Undo      string       `json:"undo,omitempty"`    // the ID of the backup that undoes a rollback

	Endpoint *endpointResult `json:"endpoint,omitempty"`
	Tasks    []taskResult    `json:"tasks,omitempty"`
}

type endpointResult struct {
	Address string `json:"address,omitempty"`
	Serves  bool   `json:"serves"`
	Detail  string `json:"detail"`
}

// taskResult is a task that remains for the user after a recovery.
type taskResult struct {
	Text    string         `json:"text"`
	Command advice.Command `json:"command"`
}

type stepResult struct {
	Step  string   `json:"step"`
	Hosts []string `json:"hosts"`
}

type doneStep struct {
	option.Outcome
	stepResult
	Seconds float64 `json:"seconds"`
}

// moment is the JSON form of a [recovery.Moment].
type moment struct {
	Revision int64     `json:"revision"`
	Time     time.Time `json:"time,omitzero"`
}

func recoverWithResult(ctx context.Context, c *cmdline.Call, o *recoverOptions) error {
	o.result.Plan = []stepResult{}
	o.result.Steps = []doneStep{}
	return o.format.PrintResult(c, &o.result, func() error { return recoverAll(ctx, c, o) })
}

func newStepResult(step *recovery.Step) stepResult {
	r := stepResult{Step: string(step.Kind)}
	for _, h := range step.On {
		r.Hosts = append(r.Hosts, h.Name)
	}
	return r
}

func (r *result) setPlan(v *recovery.View, plan *recovery.Plan) {
	r.Diagnosis = cmp.Or(r.Diagnosis, v.Diagnosis())
	r.Plan = r.Plan[:0]
	for _, step := range plan.Steps {
		r.Plan = append(r.Plan, newStepResult(step))
	}

	if len(plan.Steps) > 0 && plan.Loss != nil {
		r.LossAfter = (*moment)(plan.Loss)
	}
}

// setEnd records the state of the hosts after the last step.
func (r *result) setEnd(v *recovery.View, hadWork bool) {
	r.State = v.Diagnosis()
	if hadWork {
		r.LossAfter = (*moment)(v.Loss())
		r.OldData = v.OldData()
	}
	if rollback := v.RolledBack(); rollback != nil && rollback.Saved != nil {
		r.Undo = rollback.Saved.ID
	}
}
