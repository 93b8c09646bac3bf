package source_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
	"github.com/etcdha/etcdha/storage/seal"
)

// startEtcd starts a member with some keys, and returns its client URL.
func startEtcd(t *testing.T, keys int) string {
	endpoint := etcdtest.Start(t, nil)
	client, err := etcdclient.Config{InsecureTransport: true, DialTimeout: time.Minute}.Dial(endpoint)
	expect.NoError(t, err)
	defer client.Close()
	for i := range keys {
		_, err := client.Put(t.Context(), fmt.Sprintf("/registry/pods/default/%d", i), "a pod")
		expect.NoError(t, err)
	}
	return endpoint
}

// saveBoth saves one snapshot to a file and to a store.
func saveBoth(t *testing.T, endpoint, file string) (*snapshot.Catalog, *snapshot.Backup) {
	log := slog.New(slog.DiscardHandler)
	store, err := kinds.Open(t.Context(), t.TempDir(), true, storage.OpenOptions{Now: time.Now, Random: rand.Reader})
	expect.NoError(t, err)
	catalog := &snapshot.Catalog{Store: store, Cluster: "c", Now: time.Now}
	cluster, err := snapshot.Connect(t.Context(), etcdclient.Config{
		Endpoints: []string{endpoint}, InsecureTransport: true, DialTimeout: time.Minute, CommandTimeout: time.Minute,
	}, log)
	expect.NoError(t, err)
	defer cluster.Close()
	member, err := cluster.Choose(t.Context(), false)
	expect.NoError(t, err)
	saved, err := snapshot.Save(t.Context(), snapshot.SaveOptions{
		Member: member, File: file, Catalogs: []*snapshot.Catalog{catalog}, Now: time.Now, Random: rand.Reader, Log: log,
	})
	expect.NoError(t, err)
	return catalog, saved.Stores[0].Backup
}

func noIdentities() (*seal.Identities, error) { return nil, nil }

// A snapshot is verified and read in the same way from a file, a packed file and a backup.
func TestSources(t *testing.T) {
	const keys = 3
	file := filepath.Join(t.TempDir(), "snapshot.db")
	catalog, backup := saveBoth(t, startEtcd(t, keys), file)
	content, err := os.ReadFile(file)
	expect.NoError(t, err)
	expect.NoError(t, os.WriteFile(file+".gz", packed(t, content), 0o600))

	plain, err := source.FromFile(file, func() (*seal.Identities, error) {
		t.Error("a plain file needs no identity")
		return nil, nil
	}, time.Now)
	expect.NoError(t, err)
	gz, err := source.FromFile(file+".gz", noIdentities, time.Now)
	expect.NoError(t, err)
	for _, src := range []*source.Source{plain, gz, source.FromBackup(catalog, backup, time.Now)} {
		t.Run(filepath.Ext(src.Name), func(t *testing.T) {
			opened, err := src.Verify(t.Context(), t.TempDir())
			expect.NoError(t, err)
			defer opened.Close()
			if err := opened.Checks.Err(); err != nil || opened.Report.TotalKeys != keys {
				t.Errorf("%v, %+v", err, opened.Report)
			}
			read, err := io.ReadAll(io.NewSectionReader(opened.Plain, 0, opened.Size))
			if err != nil || !bytes.Equal(read, content) {
				t.Errorf("%d bytes were read of %d: %v", len(read), len(content), err)
			}

			var done, total int64
			input, err := src.Input(t.Context(), func(d, all int64) { done, total = d, all })
			expect.NoError(t, err)
			var restored bytes.Buffer
			expect.NoError(t, input.Write(t.Context(), &restored))
			if input.Size != int64(len(content)) || !bytes.Equal(restored.Bytes(), content) {
				t.Errorf("a restore gets %d bytes, want %d", restored.Len(), input.Size)
			}
			if src.Backup == nil {
				expect.Equal(t, "bytes reported as done", done, input.Size)
				expect.Equal(t, "bytes reported in total", total, input.Size)
			}
			ended, cancel := context.WithCancel(t.Context())
			cancel()
			if err := input.Write(ended, io.Discard); !errors.Is(err, context.Canceled) {
				t.Errorf("an interrupted restore: %v", err)
			}
		})
	}
}

// Only a backup keeps the report of its verification. A failed check is an error for both.
func TestRecord(t *testing.T) {
	file := filepath.Join(t.TempDir(), "snapshot.db")
	catalog, backup := saveBoth(t, startEtcd(t, 1), file)
	plain, err := source.FromFile(file, noIdentities, time.Now)
	expect.NoError(t, err)
	stored := source.FromBackup(catalog, backup, time.Now)

	for verdict, want := range map[snapshot.Verdict]error{snapshot.Match: nil, snapshot.Mismatch: fail.ErrVerification} {
		report := snapshot.Report{
			Kind:   snapshot.ReportVerification,
			Time:   time.Now(),
			Checks: snapshot.Checks{{Name: snapshot.RungStructure, Verdict: verdict}},
		}
		for _, src := range []*source.Source{plain, stored} {
			if err := src.Record(t.Context(), report); !errors.Is(err, want) {
				t.Errorf("%s, %s: %v", src.Name, verdict, err)
			}
		}

		found, err := catalog.Resolve(t.Context(), backup.ID, nil)
		expect.NoError(t, err)
		last, err := catalog.LatestReport(t.Context(), found, report.Kind)
		expect.NoError(t, err)
		if last == nil || last.Passed != (want == nil) {
			t.Errorf("%s: the last report is %+v, want one with Passed %t", verdict, last, want == nil)
		}
	}
}

func TestDamagedFiles(t *testing.T) {
	name := filepath.Join(t.TempDir(), "snapshot.gz")
	whole := packed(t, bytes.Repeat([]byte("not a db"), 1<<10))
	expect.NoError(t, os.WriteFile(name, whole[:len(whole)-9], 0o600))
	src, err := source.FromFile(name, noIdentities, time.Now)
	expect.NoError(t, err)
	opened, err := src.Verify(t.Context(), t.TempDir())
	expect.NoError(t, err)
	if err := opened.Checks.Err(); !errors.Is(err, fail.ErrVerification) || opened.Plain != nil {
		t.Errorf("a truncated file is accepted: %v", err)
	}
	expect.NoError(t, opened.Close())
	if _, err := src.Input(t.Context(), nil); !errors.Is(err, fail.ErrVerification) {
		t.Errorf("a truncated file is restored: %v", err)
	}

	locked := errors.New("no passphrase")
	if _, err := source.FromFile(name, func() (*seal.Identities, error) { return nil, locked }, time.Now); !errors.Is(err, locked) {
		t.Errorf("without its identities: %v", err)
	}
}

func packed(t *testing.T, content []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := w.Write(content)
	expect.NoError(t, errors.Join(err, w.Close()))
	return out.Bytes()
}
