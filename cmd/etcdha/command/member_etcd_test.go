package command

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/throwaway"
)

// The transcripts use a cluster in memory. This test adds the connection to a real member, and the backup
// before member apply.
func TestApplyWithRealEtcd(t *testing.T) {
	t.Chdir(t.TempDir())
	dir := t.TempDir()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cluster, err := throwaway.New(throwaway.Options{
		Parent:  dir,
		Members: 1,
		Command: []string{self, cmdline.ThrowawayMember},
		Token:   "real",
		Now:     time.Now,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cluster.Close() })
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	if err := errors.Join(cluster.Start(ctx), cluster.WaitReady(ctx)); err != nil {
		t.Fatal(err)
	}
	config, member := cluster.Config(), cluster.Members[0]
	run := func(line ...string) (stdout, stderr string) {
		t.Helper()
		app := newApp("test")
		var out, errs bytes.Buffer
		app.Writer, app.ErrWriter = &out, &errs
		args := append(append([]string{"etcdha"}, line...), "--endpoints", member.ClientURL,
			"--cacert", config.CACert, "--cert", config.Cert, "--key", config.Key)
		if err := runApp(t.Context(), app, args); err != nil {
			t.Fatalf("etcdha %s: %v\n%s%s", strings.Join(line, " "), err, &out, &errs)
		}
		return out.String(), errs.String()
	}

	list, _ := run("member", "list")
	want := regexp.MustCompile(`^[0-9a-f]{1,16}, started, ` + member.Name + `, ` +
		regexp.QuoteMeta(member.PeerURL) + `, ` + regexp.QuoteMeta(member.ClientURL) + ", false\n$")
	if !want.MatchString(list) {
		t.Errorf("the list is %q", list)
	}
	status, _ := run("member", "status", "--hash")
	if !strings.HasPrefix(status, "1 voter, 1 healthy, quorum 1: can lose none\n") || !strings.Contains(status, "leader  ok ") {
		t.Errorf("the status is\n%s", status)
	}

	// A new peer URL for the only voter is allowed. It is a step, so a backup is taken before and after it.
	target := "members:\n- {name: " + member.Name + ", peerURLs: ['https://127.0.0.1:1']}\n"
	if err := os.WriteFile("target.yaml", []byte(target), 0o600); err != nil {
		t.Fatal(err)
	}
	_, said := run("member", "apply", "--target", "target.yaml", "--store", filepath.Join(dir, "store"))
	if !strings.Contains(said, "   backup ") || strings.Index(said, "   backup ") > strings.Index(said, "-> update") {
		t.Errorf("no backup before the step:\n%s", said)
	}
	manifests, err := filepath.Glob(filepath.Join(dir, "store/default/*/snapshots/*/manifest.json"))
	if err != nil || len(manifests) != 2 {
		t.Fatalf("manifests %v, %v", manifests, err)
	}
	updated, _ := run("member", "list", "-w", "json")
	var got struct{ Members []struct{ PeerURLs []string } }
	if err := json.Unmarshal([]byte(updated), &got); err != nil {
		t.Fatalf("parse the member list: %v\n%s", err, updated)
	}
	if len(got.Members) != 1 {
		t.Fatalf("got %d members, want 1: %+v", len(got.Members), got.Members)
	}
	expect.Equal(t, "peer URL after the update", got.Members[0].PeerURLs[0], "https://127.0.0.1:1")
	if _, said := run("member", "apply", "--target", "target.yaml", "--store", filepath.Join(dir, "store")); strings.Contains(said, "backup") {
		t.Errorf("a backup although there is nothing to do:\n%s", said)
	}
	if _, said := run("member", "defrag"); !strings.Contains(said, "1 voter, 1 healthy") {
		t.Errorf("after the defragmentation:\n%s", said)
	}
}

// The name of a lock holder identifies the user, the host and the process.
func TestLockHolderName(t *testing.T) {
	if who := cmdline.UserAndHost(); !regexp.MustCompile(`^\S+@\S+ \(pid \d+\)$`).MatchString(who) {
		t.Errorf("the holder's name is %q", who)
	}
}
