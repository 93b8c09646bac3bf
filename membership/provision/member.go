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

	"github.com/etcdha/etcdha/internal/clusterkeys"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
)

// Tests change these paths.
var (
	// Program is the etcd of a unit that etcdha writes.
	Program = "/usr/local/bin/etcd"
	// PendingProgram is where [Install] expects a binary that the host lacks.
	PendingProgram = "/usr/local/bin/.etcd.new"
)

// Needs are what a host lacks for a member.
type Needs struct {
	Program      bool
	Certificates map[string]string // why each file cannot be used
	HasOldData   bool              // of a member in [Member.Replaces]
	Warnings     []string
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
	return needs, err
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
		found := clusterkeys.ParseCertificates(there)
		isWanted := func(ca *x509.Certificate) bool {
			return slices.ContainsFunc(clusterkeys.ParseCertificates(wanted), ca.Equal)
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
	if m.IsOwn {
		m.User, m.Group = host.Etcd().User(ctx), ""
	}
	for _, step := range []func() error{
		func() error { return m.createUser(ctx) },
		func() error { return m.create(ctx, m.Directories) },
		func() error { return m.writeFilesFor(ctx, l.suffix()) },
		m.installProgram,
		func() error { return m.create(ctx, m.Files) },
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

func (m Member) isRoot() bool { return m.User == "" || m.User == "root" }

func (m Member) writeFilesFor(ctx context.Context, suffix string) error {
	owned, err := m.writeFiles(suffix)
	if err != nil || m.isRoot() || len(owned) == 0 {
		return err
	}
	return run(ctx, "chown", append([]string{m.User}, owned...)...)
}

// writeFiles returns the keys that have to belong to etcd's user.
func (m Member) writeFiles(suffix string) (owned []string, err error) {
	for name, content := range m.Shared {
		if !exists(name) {
			if err := writeFile(name, content, 0o644); err != nil {
				return nil, err
			}
		}
	}
	for _, c := range m.Certificates {
		if c.Issued != nil {
			if err := c.install(suffix); err != nil {
				return nil, err
			}
		}
		if !c.IsOptional {
			owned = append(owned, c.KeyFile)
		}
	}
	return owned, nil
}

// createUser creates the user and the group of etcd, unless they exist or are numbers.
func (m Member) createUser(ctx context.Context) error {
	if m.isRoot() {
		return nil
	}
	isMissing := func(database, name string) bool {
		return strings.Trim(name, "0123456789") != "" && run(ctx, "getent", database, name) != nil
	}
	group := cmp.Or(m.Group, m.User)
	needsUser := isMissing("passwd", m.User)
	if (needsUser || m.Group != "") && isMissing("group", group) {
		if err := run(ctx, "groupadd", "--system", group); err != nil {
			return err
		}
	}
	if !needsUser {
		return nil
	}
	return run(ctx, "useradd", "--system", "--no-create-home", "--shell=/sbin/nologin", "--gid="+group, m.User)
}

func (m Member) installProgram() error {
	if !m.lacksProgram() {
		return nil
	}
	if sum, err := sumOf(PendingProgram); sum != m.ProgramSum {
		return cmp.Or(err, errors.New("the copy of etcd differs from the original"))
	}
	data, err := os.ReadFile(PendingProgram) //nolint:forbidigo // a binary of a known sum
	if err == nil {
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
