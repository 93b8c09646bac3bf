package provision

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
)

// Tests change these paths.
var (
	// Program is the etcd of a unit that etcdha writes.
	Program = "/usr/local/bin/etcd"
	// PendingProgram is where [Install] expects a binary that the host lacks.
	PendingProgram = "/var/lib/etcdha-new-etcd"
)

// Needs are what a host lacks for a member.
type Needs struct {
	Program      bool
	Certificates map[string]string // why each file cannot be used
	HasOldData   bool              // of a member in [Member.Replaces]
	Warnings     []string

	User, Group string   // to create; "" if the host has it
	Shared      []string // the missing files of [Member.Shared]
	Keys        []string // that the host has, and that etcd's user gets
	Occupied    []string // the existing files in the places of the needed program, certificates and keys
}

func (m Member) directories() (data, wal string) {
	data, _ = etcdflags.Value(m.Flags, "data-dir")
	wal, _ = etcdflags.Value(m.Flags, "wal-dir")
	return cmp.Or(data, etcdflags.OfHost("/").DataDir(), datadir.Default), wal
}

// check refuses a host on which the member could not start.
func (*Local) check(ctx context.Context, m Member) (Needs, error) {
	needs := Needs{Program: m.lacksProgram(), Certificates: make(map[string]string)}
	data, wal := m.directories()
	files := datadir.In(data)
	files.WAL = cmp.Or(wal, files.WAL)
	owner, _ := files.Owner()
	needs.HasOldData = exists(files.DB)
	isUnfinished := owner == datadir.Owner{} && lookAtEtcd().IsForCluster() && len(m.Replaces) > 0
	if needs.HasOldData && !isUnfinished && !slices.Contains(m.Replaces, owner) {
		return needs, errOtherData(data)
	}
	if err := host.CheckDisk(data); err != nil {
		return needs, err
	}
	if err := host.CheckDisk(wal); err != nil {
		return needs, err
	}
	if err := checkRoom(ctx, data, m.DBSize); err != nil {
		return needs, err
	}
	err := m.checkFiles()
	if err == nil && !host.Etcd().HasProcess(ctx) {
		err = host.CheckPorts(m.Flags)
	}
	for _, c := range m.Certificates {
		if err := c.checkHere(); err != nil {
			needs.Certificates[c.CertFile] = err.Error()
		} else if lacked := c.lackedNames(); len(lacked) > 0 {
			needs.Warnings = append(needs.Warnings, c.CertFile+" lacks "+strings.Join(lacked, ", ")+", which clients of the others may use")
		}
	}

	m.withOwnUser(ctx).nameChanges(ctx, &needs)
	return needs, err
}

// nameChanges adds what [Install] does to the accounts, the program and the certificates of this host.
func (m Member) nameChanges(ctx context.Context, needs *Needs) {
	needs.User, needs.Group = m.missingAccounts(ctx)
	needs.Shared = m.missingShared()

	var replaced []string
	if needs.Program {
		replaced = append(replaced, m.Binary)
	}
	for _, c := range m.Certificates {
		if needs.Certificates[c.CertFile] != "" {
			replaced = append(replaced, c.CertFile, c.KeyFile)
		}
	}

	needs.Keys = slices.DeleteFunc(m.keysForUser(ctx), func(key string) bool { return slices.Contains(replaced, key) })
	needs.Occupied = slices.DeleteFunc(replaced, func(name string) bool { return !exists(name) })
}

func (m Member) missingShared() (names []string) {
	for name := range m.Shared {
		if !exists(name) {
			names = append(names, name)
		}
	}
	return names
}

func errOtherData(dir string) error {
	return fail.WithHint(fail.Unsafef("%s has the data of another etcd", dir),
		"if you no longer need that etcd, stop it and rename the directory %s/member on that host", dir)
}

func (m Member) lacksProgram() bool {
	sum, _ := sumOf(m.Binary) // it may be missing
	return m.Binary != "" && sum != m.ProgramSum
}

// checkRoom takes a directory that may not exist yet.
func checkRoom(ctx context.Context, dir string, dbSize int64) error {
	for !exists(dir) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	need := dbSize + 2*diskspace.WALSegment + diskspace.EtcdReserve
	return diskspace.Check(diskspace.With(ctx, diskspace.Urgent), dir, need, "free up space on that host")
}

// checkFiles refuses the CA of another cluster, and the lack of a secret that etcdha does not copy.
func (m Member) checkFiles() error {
	for name, wanted := range m.Shared {
		there, _ := publicPart(name) // a missing file is written later
		found := textfile.Certificates(there)
		isWanted := func(ca *x509.Certificate) bool {
			return slices.ContainsFunc(textfile.Certificates(wanted), ca.Equal)
		}
		if len(found) > 0 && !slices.ContainsFunc(found, isWanted) {
			return fail.WithHint(fail.Unsafef("%s is the CA of another cluster", name), "if it is no longer needed, remove it from that host")
		}
	}
	for _, option := range etcdflags.Values(m.Flags, "auth-token") {
		if _, file, isKey := strings.Cut(option, "-key="); isKey && !exists(file) {
			return fail.WithHint(fmt.Errorf("%s is missing, which --auth-token needs", file), "copy it from the host of another member")
		}
	}
	return nil
}

// install starts nothing. It writes the unit or the manifest last, so that a host which has one is complete.
func (l *Local) install(ctx context.Context, m Member) (None, error) {
	m = m.withOwnUser(ctx)
	suffix, restricted := l.suffix(), m.restrictedNewFiles()

	for _, step := range []func() error{
		func() error { return m.createUser(ctx) },
		func() error { return m.create(ctx, m.Directories, suffix) },
		func() error { return m.writeFilesFor(ctx, suffix) },
		func() error { return m.installProgram(ctx, suffix) },
		func() error { return m.create(ctx, restricted, suffix) },
		func() error { return m.create(ctx, m.Files, suffix) },
	} {
		if err := step(); err != nil {
			return None{}, err
		}
	}
	if etcdflags.OfHost("/").Image == "" {
		return None{}, host.ReloadUnits(ctx)
	}
	return None{}, host.Etcd().Prepare(ctx)
}

// restrictedNewFiles returns [Setup.Restricted] without the files that the host keeps.
func (m Member) restrictedNewFiles() []Entry {
	names := m.missingShared()
	if m.lacksProgram() {
		names = append(names, m.Binary)
	}
	for _, c := range m.Certificates {
		if c.Issued != nil {
			names = append(names, c.CertFile)
		}
	}

	return slices.DeleteFunc(slices.Clone(m.Restricted), func(e Entry) bool { return !slices.Contains(names, e.Path) })
}

func (m Member) writeFilesFor(ctx context.Context, suffix string) error {
	if err := m.writeFiles(suffix); err != nil {
		return err
	}

	keys := m.keysForUser(ctx)
	if len(keys) == 0 {
		return nil
	}
	return run(ctx, "chown", append([]string{m.User}, keys...)...)
}

// writeFiles writes the missing CAs and revocation lists, and the issued certificates.
func (m Member) writeFiles(suffix string) error {
	for _, name := range m.missingShared() {
		if err := writeFile(name, m.Shared[name], 0o644); err != nil {
			return err
		}
	}

	for _, c := range m.Certificates {
		if c.Issued != nil {
			if err := c.install(suffix); err != nil {
				return err
			}
		}
	}
	return nil
}

func (m Member) installProgram(ctx context.Context, suffix string) error {
	if !m.lacksProgram() {
		return nil
	}
	if sum, err := sumOf(PendingProgram); sum != m.ProgramSum {
		return cmp.Or(err, errors.New("the copy of etcd differs from the original"))
	}
	data, err := os.ReadFile(PendingProgram) //nolint:forbidigo // a binary of a known sum
	old, statErr := os.Stat(m.Binary)
	switch {
	case err != nil:
	case statErr == nil:
		program := Entry{Path: m.Binary, Content: data, Mode: withinMode(0o755, old.Mode())}
		program.IsOfGroup = program.Mode&othersRead == 0 && !m.isRoot() // so that etcd's user can run it
		err = m.create(ctx, []Entry{program}, suffix)
	default: // it stays if the member is taken back, and the next attempt needs no copy
		err = writeFile(m.Binary, data, 0o755)
	}
	removeErr := os.Remove(PendingProgram) // also after a failure: the next attempt brings a new copy
	return cmp.Or(err, removeErr)
}

// A Launch is the request for [Start].
type Launch struct {
	Cluster string // the value of --initial-cluster
	Wait    time.Duration
}

// start starts the etcd of a member that was added, as etcdha member join does. It returns when that has its data and its guard.
func (l *Local) start(ctx context.Context, launch Launch) (None, error) {
	l.Control.Wait = launch.Wait
	setup := etcdflags.OfHost("/")
	data, wal, err := host.Directories(setup)
	if err != nil {
		return None{}, err
	}
	s := host.Service{Control: *l.Control, Setup: setup, IsUnit: setup.Image == "", Guards: true, DataDir: data, WALDir: wal}
	return None{}, s.StartNew(ctx, launch.Cluster)
}

// retire renames the unit or the manifest of a stopped etcd, so that nothing starts it again. The unit of a package is guarded.
// With undoes, the host gets back the files that it had before [Install].
func (l *Local) retire(ctx context.Context, undoes bool) (_ None, err error) {
	setup := etcdflags.OfHost("/")
	switch {
	case undoes:
		err = l.takeBack()
	case strings.HasPrefix(setup.Path, "/etc/"):
		err = setAside(l.suffix(), setup.Path+".d", setup.Path)
	default:
		err = guard(ctx, setup)
	}
	if err == nil {
		err = os.RemoveAll(writtenList)
	}
	if err != nil || setup.Image != "" || setup.Path == "" {
		return None{}, err
	}
	return None{}, host.ReloadUnits(ctx)
}

// guard keeps a start of an etcd without data from bootstrapping a cluster at the address that its clients know.
func guard(ctx context.Context, setup *etcdflags.Setup) error {
	if !host.NeedsGuard(setup) {
		return nil
	}
	own := membership.Listed{
		Name:     cmp.Or(setup.Value("name"), host.DefaultName),
		PeerURLs: strings.Split(cmp.Or(setup.Value("initial-advertise-peer-urls"), host.DefaultPeerURL), ","),
	}
	name, text, err := host.Guarded(setup, &membership.Member{Listed: own})
	if err != nil || name == "" {
		return err
	}
	if err := host.WriteFile(name, text); err != nil {
		return err
	}
	return host.ReloadUnits(ctx)
}
