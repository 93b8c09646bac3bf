package main

import (
	"context"
	"os"
	"path/filepath"

	"filippo.io/age"
)

// job is a job that is measured.
type job struct {
	name  string
	steps []pipeline // one after the other
	env   []string   // added to the common environment
	clear []string   // files that the job creates, to remove afterwards
	store string     // the directory whose size is measured afterwards, or ""

	besideWriter bool // a client writes meanwhile

	do func(context.Context) (usage, error) // replaces steps, for work that runs partly in this process
}

// Names of jobs. Those without "etcdha" are of the stock tools.
const (
	etcdhaHost       = "etcdha snapshot save --from host"
	etcdhaStream     = "etcdha snapshot save --from stream"
	etcdhaStore      = "etcdha snapshot save --store"
	etcdhaS3         = "etcdha snapshot save --store s3 --encrypt-to"
	etcdhaHostWriter = "etcdha snapshot save beside a writer"
	etcdhaHostSmall  = "etcdha snapshot save of a small db"
	etcdhaVersion    = "etcdha --version"
	etcdhaVerify     = "etcdha snapshot verify"
	etcdhaRestore    = "etcdha restore"
	etcdhaRehearse   = "etcdha restore rehearse"

	etcdctlSave       = "etcdctl snapshot save"
	etcdctlSaveWriter = "etcdctl snapshot save beside a writer"
	etcdctlSaveSmall  = "etcdctl snapshot save of a small db"
	etcdutlStatus     = "etcdutl snapshot status"
	zstdFile          = "zstd -1"
	zstdAgeS5cmd      = "zstd -1 | age | s5cmd"
	etcdutlRestore    = "etcdutl snapshot restore"
	hashFile          = "openssl sha256"
	copyFile          = "cp && sync"
	copyFileSmall     = "cp && sync of a small db"
	copyFileWriter    = "cp && sync beside a writer"
)

// tools are the programs and files of a run.
type tools struct {
	o                               *options
	etcdha, etcdctl, etcdutl, s5cmd string
	dir                             string
	snapshot                        string   // the input of the jobs without a member
	recipient                       string   // of encrypted backups
	identity                        string   // file that opens them
	gateway                         *gateway // runs only in measureBackup and measureFreePages
}

func newTools(o *options, dir string) (*tools, error) {
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return nil, err
	}
	identityFile := filepath.Join(dir, "identity.txt")
	if err := os.WriteFile(identityFile, []byte(identity.String()), 0o600); err != nil {
		return nil, err
	}

	return &tools{
		o:         o,
		etcdha:    filepath.Join(o.bin, "etcdha"),
		etcdctl:   filepath.Join(o.bin, "etcd37", "etcdctl"),
		etcdutl:   filepath.Join(o.bin, "etcd37", "etcdutl"),
		s5cmd:     filepath.Join(o.bin, "s5cmd"),
		dir:       dir,
		snapshot:  filepath.Join(dir, "snapshot.db"),
		recipient: identity.Recipient().String(),
		identity:  identityFile,
	}, nil
}

func (t *tools) path(name string) string { return filepath.Join(t.dir, name) }

// save returns the command of etcdha that saves a snapshot of m.
func (t *tools) save(m *member, from string, args ...string) []pipeline {
	command := append([]string{t.etcdha, "snapshot", "save", "--from=" + from}, m.connectionFlags()...)
	if from == "host" {
		command = append(command, "--data-dir="+m.dataDir())
	}
	return []pipeline{{append(command, args...)}}
}

// etcdhaSaves are the ways in which etcdha saves a snapshot of m.
func (t *tools) etcdhaSaves(m *member) []job {
	file, store := t.path("etcdha.db"), t.path("store")
	return []job{
		{name: etcdhaHost, steps: t.save(m, "host", file), clear: []string{file}},
		{name: etcdhaStream, steps: t.save(m, "stream", file), clear: []string{file}},
		{name: etcdhaStore, steps: append([]pipeline{{{"mkdir", store}}}, t.save(m, "host", "--store", store)...), clear: []string{store}},
		{
			name:  etcdhaS3,
			steps: t.save(m, "host", "--store", t.gateway.url("etcdha"), "--encrypt-to", t.recipient),
			env:   t.gateway.env(), clear: []string{t.gateway.path("etcdha")},
		},
	}
}

func (t *tools) etcdctlSave(m *member, file string) pipeline {
	return pipeline{append([]string{t.etcdctl, "snapshot", "save", file}, m.connectionFlags()...)}
}

// stockUpload compresses and encrypts a file, and uploads it below the prefix "piped".
func (t *tools) stockUpload(file string) pipeline {
	return pipeline{
		{"zstd", "-1", "-c", file},
		{"age", "-r", t.recipient},
		{t.s5cmd, "pipe", "s3://" + bucket + "/piped/db.zst.age"},
	}
}

func copyAndSync(from, to string) []pipeline {
	return []pipeline{{{"cp", from, to}}, {{"sync", to}}}
}

// smallSaves are the jobs for a small db, where the start of a program counts.
func (t *tools) smallSaves(m *member) []job {
	file := t.path("small.db")
	return []job{
		{name: etcdhaHostSmall, steps: t.save(m, "host", file), clear: []string{file}},
		{name: etcdctlSaveSmall, steps: []pipeline{t.etcdctlSave(m, file)}, clear: []string{file}},
		{name: copyFileSmall, steps: copyAndSync(t.snapshot, file), clear: []string{file}},
		{name: etcdhaVersion, steps: []pipeline{{{t.etcdha, "--version"}}}},
	}
}

// besideMember are the other jobs for which m has to run, or which are compared with them.
func (t *tools) besideMember(m *member) []job {
	ours, theirs, zst := t.path("etcdha.db"), t.path("etcdctl.db"), t.path("snapshot.zst")
	copied := t.path("copy.db")
	return []job{
		{name: etcdctlSave, steps: []pipeline{t.etcdctlSave(m, theirs)}, clear: []string{theirs}},
		{name: etcdutlStatus, steps: []pipeline{{{t.etcdutl, "snapshot", "status", t.snapshot}}}},
		{name: etcdhaVerify, steps: []pipeline{{{t.etcdha, "snapshot", "verify", t.snapshot}}}},
		{name: zstdFile, steps: []pipeline{{{"zstd", "-q", "-1", t.snapshot, "-o", zst}}}, clear: []string{zst}},
		{name: zstdAgeS5cmd, steps: []pipeline{t.stockUpload(t.snapshot)}, env: t.gateway.env(), clear: []string{t.gateway.path("piped")}},
		{name: etcdhaHostWriter, steps: t.save(m, "host", ours), clear: []string{ours}, besideWriter: true},
		{name: etcdctlSaveWriter, steps: []pipeline{t.etcdctlSave(m, theirs)}, clear: []string{theirs}, besideWriter: true},
		{name: hashFile, steps: []pipeline{{{"openssl", "sha256", t.snapshot}}}},
		{name: copyFile, steps: copyAndSync(t.snapshot, copied), clear: []string{copied}},
		{name: copyFileWriter, steps: copyAndSync(t.snapshot, copied), clear: []string{copied}, besideWriter: true},
	}
}

// restores are the jobs that need the snapshot only.
func (t *tools) restores() []job {
	ours, theirs := t.path("etcdha.etcd"), t.path("etcdutl.etcd")
	flags := []string{
		t.snapshot, "--name=bench", "--initial-cluster=bench=http://127.0.0.1:2380",
		"--initial-advertise-peer-urls=http://127.0.0.1:2380", "--data-dir",
	}
	return []job{
		{name: etcdhaRestore, steps: []pipeline{{append(append([]string{t.etcdha, "restore"}, flags...), ours)}}, clear: []string{ours}},
		{name: etcdutlRestore, steps: []pipeline{{append(append([]string{t.etcdutl, "snapshot", "restore"}, flags...), theirs)}},
			clear: []string{theirs}},
		{name: etcdhaRehearse, steps: []pipeline{{{t.etcdha, "restore", "rehearse", t.snapshot, "--members=3", "-w", "json"}}}},
	}
}
