package membership

import (
	"context"
	"encoding/json"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/quorum"
)

// RolloutKey is the etcd key that records a membership change made with --ssh. The key exists from the approval of the
// change until the work on all hosts is done. Package unfinished defines the format of its value.
const RolloutKey = "etcdha/rollout"

// RunningKey is the etcd key of the lock that a membership change holds while it works on the members' hosts.
const RunningKey = RolloutKey + "-running"

// intent describes the temporary disruption that the holder of the membership lock plans to cause. It is stored in the
// lock's value.
type intent struct {
	Stops    quorum.ID `json:"stops,omitempty"`    // the member that is taken out of service
	Settings bool      `json:"settings,omitempty"` // a rolling restart is changing the members' settings
	Resizes  bool      `json:"resizes,omitempty"`  // members are being added or removed

	// Until is when the intent expires, by the lock holder's clock. The intent needs its own deadline: a hung command
	// keeps its lock, and etcd revokes no leases during a CORRUPT alarm.
	Until time.Time `json:"until,omitzero"`

	who string
}

// announceStep records in the lock that the membership is changing. The announcement of each step expires after r.Wait.
func (r *run) announceStep(ctx context.Context, s Step) {
	if !sameSteps([]Step{r.announced.step}, []Step{s}) {
		r.announced = attempt{step: s, since: r.Now()}
	}
	r.announce(ctx, intent{Resizes: true, Until: r.announced.since.Add(r.Wait)})
}

// announce writes an intent into the lock's value. Errors are ignored: at worst, observers mistake the planned work for
// a failure.
func (r *run) announce(ctx context.Context, i intent) {
	l, ok := r.lock.(*etcdLock)
	if !ok || l.announced == i {
		return
	}

	value := l.value
	value.Intent = i
	l.announced = i
	_ = l.publish(ctx, value)
}

// readIntent returns the combined intent of the holders of LockKey and RunningKey. If either holder is past its
// deadline, it returns no intent. It ignores a key without a lease, because etcdha never writes such a key.
func readIntent(ctx context.Context, kv pb.KVClient, now time.Time) (all intent, isRollingOut bool) {
	get := func(key string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(key), Serializable: true}}}
	}
	// Ignore errors, because the etcd user may lack read permission.
	found, _ := kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{get(LockKey), get(RunningKey)}})

	for _, r := range found.GetResponses() {
		for _, key := range r.GetResponseRange().GetKvs() {
			var v lockValue
			err := json.Unmarshal(key.Value, &v)
			if err != nil || key.Lease == 0 {
				continue
			}

			hasAnnounced := !v.Intent.Until.IsZero()
			if hasAnnounced && now.After(v.Intent.Until) {
				return intent{}, false
			}

			if string(key.Key) == RunningKey {
				all.Resizes = true
				isRollingOut = true
			} else {
				all = v.Intent
				all.who = text.Line(v.Who)
			}
		}
	}

	return all, isRollingOut
}

// A plannedCause is a way in which planned work can cause a finding.
type plannedCause int

const (
	memberIsOut plannedCause = iota + 1
	fewerVoters
	stepBetweenReads
	settingInTurn
)

// plannedCauses maps each finding code that planned work can trigger to its cause.
var plannedCauses = map[string]plannedCause{
	finding.MemberDown: memberIsOut, finding.MemberBehind: memberIsOut, finding.MemberCutOff: memberIsOut, finding.NeverStarted: memberIsOut,
	finding.PeerURLClosed: memberIsOut,
	finding.QuorumAtLimit: fewerVoters, finding.ZoneQuorum: fewerVoters,
	finding.ListsDiffer: stepBetweenReads, finding.Ghost: stepBetweenReads,
	finding.SettingsDiffer: settingInTurn,
}

// MayBePlanned reports whether a finding with this code can ever be [Finding.Planned].
func MayBePlanned(code string) bool { return plannedCauses[code] != 0 }

// markPlanned sets [Finding.Planned] on the findings that the lock holder's announced work explains.
func (o *Observation) markPlanned(found []Finding) {
	i := o.intent
	isOut := func(m *Member) bool { return !m.Learner && !o.Health(m).IsUp() }
	failed := o.has(func(m *Member) bool { return isOut(m) && m.ID != i.Stops })
	stopped := o.find(func(m *Member) bool { return isOut(m) && m.ID == i.Stops })

	for k := range found {
		f := &found[k]
		concernsStopped := o.has(func(m *Member) bool { return m.ID == i.Stops && m.Label() == f.Member })
		concernsLearner := o.has(func(m *Member) bool { return m.Learner && m.Label() == f.Member })

		switch plannedCauses[f.Code] {
		case memberIsOut:
			f.Planned = concernsStopped || concernsLearner && i.Resizes
		case fewerVoters:
			f.Planned = !failed && (stopped != nil || i.Resizes)
		case stepBetweenReads:
			f.Planned = i.Resizes
		case settingInTurn:
			f.Planned = i.Settings
		}

		if f.Planned && !i.Resizes {
			f.setAdvice(advice.Hintf("this is planned: wait for the command of %s, at most until %s",
				i.who, i.Until.UTC().Format("15:04:05 MST")))
		}
	}
}
