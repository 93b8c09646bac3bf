package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// worker is the [Worker] of a cluster.
type worker struct {
	*node
	cluster string
}

var errCut = errors.New("the instance was killed")

func (wk *worker) Do(ctx context.Context, r Run) (string, error) {
	a := &act{cluster: wk.cluster, instance: wk.name, run: r, from: time.Now()}
	wk.w.mu.Lock()
	wk.w.acts = append(wk.w.acts, a)
	do := wk.w.do
	wk.w.mu.Unlock()

	summary, err := "", error(nil)
	switch {
	case wk.fails != nil:
		err = wk.fails
	case do != nil:
		cut, cancel := context.WithCancel(ctx)
		stop := make(chan struct{})
		go func() {
			defer cancel()
			select {
			case <-wk.dead:
			case <-stop:
			}
		}()
		defer close(stop) // also when it panics
		summary, err = do(cut, wk.cluster, r)
	}
	if wk.killed() {
		err = errCut
	}

	wk.w.mu.Lock()
	defer wk.w.mu.Unlock()
	a.to, a.err = time.Now(), err
	return summary, err
}

func (wk *worker) Last(_ context.Context, job jobname.Name) (*status.Record, error) {
	wk.w.mu.Lock()
	defer wk.w.mu.Unlock()
	wk.w.asked[job]++
	if wk.w.last != nil {
		if err := wk.w.last(wk.cluster); err != nil {
			return nil, err
		}
	}
	return wk.w.newest[wk.cluster+"/"+string(job)], nil
}

func (wk *worker) Unrecorded(_ context.Context, last *status.Record) (*status.Record, error) {
	wk.w.mu.Lock()
	defer wk.w.mu.Unlock()
	if found := wk.w.unrecorded[wk.cluster]; found != nil && (last == nil || found.Slot.After(last.Slot)) {
		return found, nil
	}
	return nil, nil
}

func (wk *worker) Add(ctx context.Context, r status.Record) error {
	wk.w.mu.Lock()
	defer wk.w.mu.Unlock()
	if wk.killed() {
		return errCut
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}

	kept, err := true, error(nil)
	if wk.w.add != nil {
		kept, err = wk.w.add(r)
	}
	if !kept {
		return err
	}
	if !wk.w.keep(r) {
		return errors.Join(err, ErrRecorded)
	}
	return err
}

// keep stores a record. It returns false if there is one for the slot. w.mu is held.
func (w *world) keep(r status.Record) bool {
	job := r.Cluster + "/" + string(r.Job)
	newest := w.newest[job]
	if newest != nil && !r.Slot.After(newest.Slot) && slices.ContainsFunc(w.kept, func(old keptRecord) bool {
		return old.Cluster == r.Cluster && old.Job == r.Job && old.Slot.Equal(r.Slot)
	}) {
		return false
	}
	w.kept = append(w.kept, keptRecord{r, time.Now()})
	if newest == nil || r.Slot.After(newest.Slot) {
		w.newest[job] = &r
	}
	return true
}

func (wk *worker) Observe(context.Context) status.Observation {
	wk.w.mu.Lock()
	defer wk.w.mu.Unlock()
	wk.w.looks[wk.cluster] = append(wk.w.looks[wk.cluster], time.Now())
	seen := wk.members()
	seen.Stores = slices.Clone(wk.w.stores)
	return seen
}

func (wk *worker) ObserveMembers(context.Context) status.Observation {
	wk.w.mu.Lock()
	defer wk.w.mu.Unlock()
	return wk.members()
}

// members is what is seen of the cluster without its stores. wk.w.mu is held.
func (wk *worker) members() status.Observation {
	seen := status.Observation{ID: "c1", Observed: time.Now(), Quorum: wk.w.quorum == nil || wk.w.quorum(), Lost: wk.w.lost}
	if seen.Quorum {
		seen.Revision = 1
	}
	if wk.w.sees != nil {
		wk.w.sees(&seen)
	}
	return seen
}

func (wk *worker) Local(context.Context) (*LocalMember, error) {
	wk.w.mu.Lock()
	defer wk.w.mu.Unlock()
	return wk.w.member()
}

func (wk *worker) LastEmergency(_ context.Context, member uint64) (*status.Backup, error) {
	wk.w.mu.Lock()
	defer wk.w.mu.Unlock()
	for _, b := range slices.Backward(wk.w.emergencies) {
		if b.Member == fmt.Sprint(member) {
			return &b, nil
		}
	}
	return nil, nil
}

func (wk *worker) SaveEmergency(ctx context.Context) (string, error) {
	if wk.w.save != nil {
		return wk.w.save(ctx)
	}
	m, err := wk.Local(ctx)
	if err != nil {
		return "", err
	}
	wk.w.mu.Lock()
	defer wk.w.mu.Unlock()
	b := status.Backup{ID: fmt.Sprintf("e%d", len(wk.w.emergencies)+1), Member: fmt.Sprint(m.ID), Started: time.Now(), Emergency: true}
	wk.w.emergencies = append(wk.w.emergencies, b)
	return b.ID, nil
}

func (wk *worker) Close() {
	wk.w.mu.Lock()
	defer wk.w.mu.Unlock()
	wk.w.open[wk.cluster]--
}

func (wk *worker) Capture(ctx context.Context, r CaptureRun) error {
	return wk.w.capture(ctx, wk.name, r)
}
