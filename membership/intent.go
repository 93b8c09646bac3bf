package membership

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/quorum"
)

// RolloutKey exists from the approval of a change of members with --ssh until its hosts are done.
// Package unfinished defines the format of its value.
const RolloutKey = "etcdha/rollout"

// RunningKey is the key of a lock that a change of members holds while it works on their hosts.
const RunningKey = RolloutKey + "-running"

// intent is what the holder of the membership lock causes for a while. It is part of the lock's value.
type intent struct {
	Stops    quorum.ID `json:"stops,omitempty"`    // this member is out of service
	Settings bool      `json:"settings,omitempty"` // the members get a setting in turn
	Resizes  bool      `json:"resizes,omitempty"`  // members come and go

	// Until is when the intent ends, by the clock of the holder. The end of the lock is not enough: a command that hangs keeps
	// its lock, and etcd ends no lease during a CORRUPT alarm.
	Until time.Time `json:"until,omitzero"`

	who string
}

// announceStep announces a change of members. Each step gets the time that a new member has for its start.
func (r *run) announceStep(ctx context.Context, s Step) {
	if !sameSteps([]Step{r.announced.step}, []Step{s}) {
		r.announced = attempt{step: s, since: r.Now()}
	}
	r.announce(ctx, intent{Resizes: true, Until: r.announced.since.Add(r.Wait)})
}

// announce adds an intent to the lock. Without it, the work only looks like a failure, so an error is ignored.
func (r *run) announce(ctx context.Context, i intent) {
	l, ok := r.lock.(*etcdLock)
	if !ok || l.announced == i {
		return
	}
	value := l.value
	value.Intent, l.announced = i, i
	data, _ := json.Marshal(value) // it has been marshaled before
	_ = l.try(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
		// etcd refuses the put if the lease has ended.
		_, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte(l.key), Value: data, Lease: l.lease})
		return err
	})
}

// readIntent returns the intent of the commands that hold a lock. If one of them is overdue, neither counts. A key without a
// lease does not count, because no command has written it.
func readIntent(ctx context.Context, kv pb.KVClient, now time.Time) (all intent, isRollingOut bool) {
	get := func(key string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(key), Serializable: true}}}
	}
	found, _ := kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{get(LockKey), get(RunningKey)}}) // the user may lack the right

	isOverdue := false
	for _, r := range found.GetResponses() {
		for _, key := range r.GetResponseRange().GetKvs() {
			var v lockValue
			err := json.Unmarshal(key.Value, &v)
			if err != nil || key.Lease == 0 {
				continue
			}

			// Release fd3e7400 announces no end.
			v.Intent.Until = cmp.Or(v.Intent.Until, v.Since.Add(DefaultWait))
			isOverdue = isOverdue || now.After(v.Intent.Until)

			if string(key.Key) == RunningKey {
				all.Resizes = true
				isRollingOut = true
			} else {
				all = v.Intent
				all.who = text.Line(v.Who)
			}
		}
	}

	if isOverdue {
		return intent{}, false
	}
	return all, isRollingOut
}

// A plannedCause is an effect of planned work that a finding can show.
type plannedCause int

const (
	memberIsOut plannedCause = iota + 1
	fewerVoters
	stepBetweenReads
	settingInTurn
)

// plannedCauses has the codes of the findings that planned work can cause.
var plannedCauses = map[string]plannedCause{
	finding.MemberDown: memberIsOut, finding.MemberBehind: memberIsOut, finding.MemberCutOff: memberIsOut, finding.NeverStarted: memberIsOut,
	finding.PeerURLClosed: memberIsOut,
	finding.QuorumAtLimit: fewerVoters, finding.ZoneQuorum: fewerVoters,
	finding.ListsDiffer: stepBetweenReads, finding.Ghost: stepBetweenReads,
	finding.SettingsDiffer: settingInTurn,
}

// MayBePlanned reports whether a finding with this code can ever be [Finding.Planned].
func MayBePlanned(code string) bool { return plannedCauses[code] != 0 }

// markPlanned marks the findings that the intent explains.
func (o *Observation) markPlanned(found []Finding) {
	i := o.intent
	isOut := func(m *Member) bool { return !m.Learner && !o.Health(m).IsUp() }
	failed := o.has(func(m *Member) bool { return isOut(m) && m.ID != i.Stops })
	stopped := o.find(func(m *Member) bool { return isOut(m) && m.ID == i.Stops })
	for k := range found {
		f := &found[k]
		isOfStopped := o.has(func(m *Member) bool { return m.ID == i.Stops && m.Label() == f.Member })
		isOfLearner := o.has(func(m *Member) bool { return m.Learner && m.Label() == f.Member })
		switch plannedCauses[f.Code] {
		case memberIsOut:
			f.Planned = isOfStopped || isOfLearner && i.Resizes
		case fewerVoters:
			f.Planned = !failed && (stopped != nil || i.Resizes)
		case stepBetweenReads:
			f.Planned = i.Resizes
		case settingInTurn:
			f.Planned = i.Settings
		}
		if f.Planned && !i.Resizes {
			f.setAdvice("this is planned: wait for the command of " + i.who + ", at most until " + i.Until.UTC().Format("15:04:05 MST"))
		}
	}
}
