package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/storage"
)

// localMember is a client for the member on this host. It keeps its connection open, because the member is polled every
// few seconds.
type localMember struct {
	endpoint string
	client   *membership.EtcdClient
	login    *membership.EtcdClient // logs in with the password; nil if no password is configured

	mu            sync.Mutex
	last          cronjobs.LocalMember // the member's last response; the Leader field is unused
	cluster       uint64               // cluster id in the member's last response
	needsLogin    bool                 // whether the member refuses requests without a login
	warnedForeign bool                 // whether the warning that the member belongs to another cluster was logged
}

func newLocalMember(c etcdclient.Config, endpoint string, now func() time.Time) *localMember {
	l := &localMember{endpoint: endpoint, client: membership.Connect(withoutPassword(c), now)}
	if c.User != "" {
		l.login = membership.Connect(c, now)
	}
	return l
}

func (l *localMember) close() {
	l.client.Close()
	if l.login != nil {
		l.login.Close()
	}
}

// withoutPassword returns connection settings that work without quorum. A password login needs quorum. A client
// certificate does not, and etcd uses its common name as the user.
func withoutPassword(c etcdclient.Config) etcdclient.Config {
	c.User, c.Password = "", ""
	return c
}

// CheckEmergency returns an error if the member on this host would refuse an emergency backup.
func (w *Worker) CheckEmergency(ctx context.Context) error {
	client, err := withoutPassword(w.etcd).Dial(w.cluster.Local)
	if err != nil {
		return err
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel() // ends the stream

	stream, err := pb.NewMaintenanceClient(client.ActiveConnection()).Snapshot(ctx, &pb.SnapshotRequest{})
	if err == nil {
		_, err = stream.Recv()
	}
	return w.explainRefusal(etcdclient.Explain(w.cluster.Local, err))
}

// explainRefusal extends err with an explanation: emergency backups cannot use the configured password. It also replaces
// the hint of err, which would misleadingly ask for a password. If no password login is configured, it returns err
// unchanged.
func (w *Worker) explainRefusal(err error) error {
	if err == nil || w.cluster.User == "" {
		return err
	}
	return fail.WithHint(errors.New(
		err.Error()+"; emergency backups do not use the configured password, because password logins do not work without quorum"),
		"tls.certFile must be a client certificate whose common name is an etcd user with the root role, such as CN=root")
}

// Local implements [cronjobs.Survivor]. It returns nil if the local member belongs to a different cluster than the
// endpoints. This can happen when the hosts of several clusters share one configuration file.
func (w *Worker) Local(ctx context.Context) (*cronjobs.LocalMember, error) {
	if w.local == nil {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()

	m, err := w.local.query(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot query the etcd member on this host: %w", err)
	}
	if w.localIsForeign() {
		return nil, nil
	}
	return m, nil
}

func (l *localMember) query(ctx context.Context) (*cronjobs.LocalMember, error) {
	client, s, err := l.status(ctx)
	if errors.Is(err, etcdclient.ErrLoginNeedsQuorum) { // the member has no leader
		l.mu.Lock()
		defer l.mu.Unlock()
		return &cronjobs.LocalMember{ID: l.last.ID, Name: cmp.Or(l.last.Name, l.endpoint)}, nil
	}
	if err != nil {
		return nil, err
	}

	m := &cronjobs.LocalMember{ID: uint64(s.MemberID), Name: l.name(ctx, client, uint64(s.MemberID)), Leader: uint64(s.Leader)}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = *m
	l.cluster = s.ClusterID
	return m, nil
}

// status returns the member's status, and the client that made the request. It first tries without a password, and logs
// in only if the member refuses. After a refusal, later calls log in right away, because a refused request every few
// seconds would trigger etcd's own alerts.
func (l *localMember) status(ctx context.Context) (*membership.EtcdClient, membership.Status, error) {
	l.mu.Lock()
	needsLogin := l.needsLogin
	l.mu.Unlock()

	if !needsLogin {
		s, err := l.client.Status(ctx, l.endpoint)
		if err == nil || l.login == nil {
			return l.client, s, err
		}
	}

	s, err := l.login.Status(ctx, l.endpoint)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.needsLogin = err == nil || errors.Is(err, etcdclient.ErrLoginNeedsQuorum)
	return l.login, s, err
}

// name returns the member's name for display, or "" if it cannot be read. The name is cached, because it never changes
// for a given id.
func (l *localMember) name(ctx context.Context, client *membership.EtcdClient, id uint64) string {
	l.mu.Lock()
	last := l.last
	l.mu.Unlock()
	if last.ID == id && last.Name != "" {
		return last.Name
	}

	list, err := client.Members(ctx, l.endpoint, false)
	if err != nil {
		return ""
	}

	i := slices.IndexFunc(list.Members, func(m membership.Listed) bool { return uint64(m.ID) == id })
	if i < 0 {
		return ""
	}
	return list.Members[i].Name
}

// LastEmergency implements [cronjobs.Survivor]. It returns an error if no store can be read.
func (w *Worker) LastEmergency(ctx context.Context, member uint64) (*status.Backup, error) {
	var newest *status.Backup
	err := w.visitBackups(ctx, func(all []*cachedBackup) {
		for _, k := range all {
			if w.isFuture(k.Started) {
				continue // a backup dated in the future would postpone the next emergency backup
			}

			isOfMember := k.Emergency && k.member == fmt.Sprintf("%x", member)
			if isOfMember && (newest == nil || k.Started.After(newest.Started)) {
				newest = &k.Backup
			}
		}
	})
	return newest, err
}

// SaveEmergency implements [cronjobs.Survivor]. Stores that did not get the backup are logged.
func (w *Worker) SaveEmergency(ctx context.Context) (string, error) {
	return callOrAbandon(ctx, w.Log, Tidying, func() (string, error) { return w.saveEmergency(ctx) })
}

func (w *Worker) saveEmergency(ctx context.Context) (string, error) {
	config := withoutPassword(w.etcd)
	config.Endpoints = []string{w.cluster.Local}
	cluster, err := snapshot.Connect(ctx, config, w.Log)
	if err != nil {
		return "", w.explainRefusal(err)
	}
	defer cluster.Close()

	if err := w.checkSurvivor(ctx, cluster.ID); err != nil {
		return "", err
	}
	member, err := cluster.Choose(ctx, true)
	if err != nil {
		return "", w.explainRefusal(err)
	}

	// Use only the stores that respond. A host that is cut off cannot reach remote stores, and the save would wait for them.
	stores, storeErrs := split(queryStores(ctx, w, scanWait, func(ctx context.Context, s *configuredStore) (*openedStore, error) {
		v, err := w.openStore(ctx, s)
		if err == nil {
			_, err = v.Index(ctx)
		}
		return v, err
	}))
	if len(stores) == 0 {
		return "", asStoreError(errors.Join(storeErrs...))
	}

	o := w.saveOptions(member, stores)
	o.Emergency = true
	files, filesErr := w.KeptFiles()
	files, keysErr := w.AddClusterFiles(files)
	w.warnOfMissingKeys(keysErr)
	o.Files = files

	saved, err := snapshot.Save(ctx, o)
	if saved == nil {
		if !errors.Is(err, storage.ErrUnavailable) {
			err = w.explainRefusal(err)
		}
		return "", errors.Join(append(storeErrs, err)...)
	}

	for _, failed := range append(storeErrs, err) {
		if failed != nil {
			w.Log.Warn("cannot save the emergency backup to a store", "error", failed)
		}
	}
	if filesErr != nil {
		w.Log.Warn("the emergency backup is missing host files", "error", filesErr)
	}

	i := slices.IndexFunc(saved.Stores, func(s snapshot.Stored) bool { return s.Backup != nil })
	return saved.Stores[i].Backup.ID, nil
}
