package jobs

import (
	"context"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/status/jobname"
)

// Two of three members are down. The instance on the host of the third one saves its data to each available
// store, and a new cluster can be restored from it.
func TestEmergencyBackup(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3, "s3", "local")
	survivor := w.cluster.Members[0]
	w.config.Local = survivor.ClientURL
	ordinary := w.save(1)[0]
	worker := w.worker()
	var m *cronjobs.LocalMember
	var err error
	wait.Until(w, "the local member has a name and a leader", func(ctx context.Context) error { // a slow member gives no name
		if m, err = worker.Local(ctx); err != nil {
			return err
		}
		return wait.That(m.Name == "m1" && m.ID != 0 && m.Leader != 0, "%+v", m)
	})
	if b, err := worker.LastEmergency(t.Context(), m.ID); b != nil || err != nil {
		t.Errorf("before: %+v, %v", b, err)
	}
	w.put("/registry/last", "before the end")
	w.cluster.KillMember(w.cluster.Members[1])
	w.cluster.KillMember(w.cluster.Members[2])
	wait.Until(w, "it has no leader", func(context.Context) error {
		m, err = worker.Local(t.Context())
		return wait.That(err == nil && m.Leader == 0, "%+v, error %v", m, err)
	})

	_, err = w.do(jobname.Snapshot, w.slot()) // an ordinary backup is refused
	says(t, "without a leader", err, "save the data of one surviving member: etcdha snapshot save FILE --emergency --endpoints=URL")
	back := w.away("s3")
	id, err := worker.SaveEmergency(t.Context())
	w.must(err)
	back()
	if !strings.Contains(w.log.String(), "cannot save the emergency backup to a store") {
		t.Errorf("log:\n%s", &w.log)
	}
	last, err := worker.LastEmergency(t.Context(), m.ID)
	expect.NoError(t, err)
	expect.Equal(t, "ID of the last emergency backup", last.ID, id)
	expect.Equal(t, "marked as an emergency backup", last.Emergency, true)
	expect.Equal(t, "saved member", last.Member, "m1")
	if b, err := worker.LastEmergency(t.Context(), m.ID+1); b != nil || err != nil {
		t.Errorf("of another member: %+v, %v", b, err)
	}
	v := w.openStore("local")
	if b, err := v.Resolve(t.Context(), snapshot.Latest, nil); err != nil || b.ID != ordinary {
		t.Errorf("latest is %+v, %v", b, err)
	}
	b, err := v.Resolve(t.Context(), id, nil)
	w.must(err)
	if got := w.restored(v, b, "/registry/last"); got != "before the end" {
		t.Errorf("the restored cluster has %q", got)
	}
}

// Without quorum, nobody can log in with a password, so the member is asked with the client certificate. If
// that has no user with the role root, CheckEmergency reports it before an outage.
func TestEmergencyBackupWithPasswords(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3, "local")
	survivor := w.cluster.Members[0]
	w.config.Local, w.config.User, w.config.Password = survivor.ClientURL, "root", "hunter2"
	for _, step := range []func() error{
		func() error { _, err := w.client.UserAdd(t.Context(), "root", "hunter2"); return err },
		func() error { _, err := w.client.UserGrantRole(t.Context(), "root", "root"); return err },
		func() error { _, err := w.client.AuthEnable(t.Context()); return err },
	} {
		w.must(step())
	}
	w.save(1)
	w.must(w.worker().CheckEmergency(t.Context()))
	anonymous := w.config
	anonymous.Cert, anonymous.Key = "", ""
	refused, err := New(anonymous, w.options())
	w.must(err)
	defer refused.Close()
	if err := refused.CheckEmergency(t.Context()); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("without a certificate: %v", err)
	}

	w.cluster.KillMember(w.cluster.Members[1])
	w.cluster.KillMember(w.cluster.Members[2])
	worker := w.worker() // as of a daemon that starts during the outage
	wait.Until(w, "it has no leader", func(context.Context) error {
		m, err := worker.Local(t.Context())
		return wait.That(err == nil && m.Leader == 0, "%+v, error %v", m, err)
	})
	id, err := worker.SaveEmergency(t.Context())
	if err != nil || id == "" {
		t.Errorf("%q, %v", id, err)
	}
}

// restored restores a cluster from a backup, and returns the value of a key.
func (w *world) restored(v *openedStore, b *snapshot.Backup, key string) string {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), wait.Patience)
	defer cancel()

	c := etcdtest.New(w, throwaway.Options{Members: 1, Token: "restored", Quota: 64 << 20})
	m := c.Members[0]
	_, err := restore.Restore(ctx, restore.Input{
		Size:  b.DB.Size + dbfile.DigestSize,
		Write: func(ctx context.Context, out io.Writer) error { return v.Fetch(ctx, b, out) },
	}, restore.Options{
		Name: m.Name, DataDir: m.DataDir, InitialCluster: c.InitialCluster(), Token: "restored", PeerURLs: []string{m.PeerURL},
	})
	w.must(err)
	w.must(c.Start(ctx))

	client, err := c.Config().Dial(m.ClientURL)
	w.must(err)
	defer client.Close()
	r, err := client.Get(ctx, key)
	w.must(err)
	if len(r.Kvs) != 1 {
		return ""
	}
	return string(r.Kvs[0].Value)
}

// Without a member on this host, Local returns nil.
func TestNoMemberOnThisHost(t *testing.T) {
	w := &world{TB: t, spool: filepath.Join(t.TempDir())}
	if m, err := w.worker().Local(t.Context()); m != nil || err != nil {
		t.Errorf("%+v, %v", m, err)
	}
}
