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

	"go.etcd.io/etcd/client/pkg/v3/fileutil"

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
	// Program is the usual path of the etcd binary, on a host and in an image.
	Program = "/usr/local/bin/etcd"

	// PendingProgram is the path at which [Install] expects the copied etcd binary, if the host needs a copy.
	PendingProgram = "/var/lib/etcdha-new-etcd"
)

// Needs lists what a host still lacks to run a new member.
type Needs struct {
	Program      bool
	Certificates map[string]string // maps each unusable certificate file to the reason
	HasOldData   bool              // the host has the data of a member in [Member.Replaces]
	Warnings     []string

	User, Group string   // the accounts to create; "" if the account exists
	Shared      []string // the missing files of [Member.Shared]
	Keys        []string // existing key files that the etcd user must own
	Occupied    []string // existing files that the new binary, certificates and keys will replace
}

func (m Member) directories() (data, wal string) {
	data, _ = etcdflags.Value(m.Flags, "data-dir")
	wal, _ = etcdflags.Value(m.Flags, "wal-dir")
	return cmp.Or(data, etcdflags.OfHost("/").DataDir(), datadir.Default), wal
}

// check returns what this host still needs for the member. It returns an error if the member could not start here.
func (*Local) check(ctx context.Context, m Member) (Needs, error) {
	needs := Needs{Program: m.lacksProgram(), Certificates: make(map[string]string)}

	data, wal := m.directories()
	files := datadir.In(data)
	files.WAL = cmp.Or(wal, files.WAL)
	owner, _ := files.Owner()
	needs.HasOldData = fileutil.Exist(files.DB)
	isUnfinished := owner == datadir.Owner{} && localEtcd().IsForCluster() && len(m.Replaces) > 0
	if needs.HasOldData && !isUnfinished && !slices.Contains(m.Replaces, owner) {
		return needs, errOtherData(data)
	}

	if err := host.CheckDisk(data); err != nil {
		return needs, err
	}
	if err := host.CheckDisk(wal); err != nil {
		return needs, err
	}
	if err := checkDiskSpace(ctx, data, m.DBSize); err != nil {
		return needs, err
	}

	if needs.Program && host.IsOnReadOnlyDisk(m.Binary) {
		return needs, fail.WithHint(fmt.Errorf("cannot install etcd as %s: the file system is read-only", m.Binary),
			"install etcd in a writable directory of that host, such as /opt/bin, write a unit for the new member there, and repeat the command")
	}

	err := m.checkFiles()
	if err == nil && !host.Etcd().HasProcess(ctx) {
		err = host.CheckPorts(m.Flags)
	}

	for _, c := range m.Certificates {
		if err := c.checkInstalled(); err != nil {
			needs.Certificates[c.CertFile] = err.Error()
		} else if missing := c.missingNames(); len(missing) > 0 {
			needs.Warnings = append(needs.Warnings, c.CertFile+" lacks "+strings.Join(missing, ", ")+", which clients of the others may use")
		}
	}

	m.withOwnUser(ctx).listChanges(ctx, &needs)
	return needs, err
}

// listChanges adds to needs the changes that [Install] will make to this host's accounts, etcd binary and certificates.
func (m Member) listChanges(ctx context.Context, needs *Needs) {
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
	needs.Occupied = slices.DeleteFunc(replaced, func(name string) bool { return !fileutil.Exist(name) })
}

func (m Member) missingShared() (names []string) {
	for name := range m.Shared {
		if !fileutil.Exist(name) {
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
	sum, _ := sumOf(m.Binary) // the binary may be missing
	return m.Binary != "" && sum != m.ProgramSum
}

// placeEtcd returns the path of the etcd binary for a unit that etcdha generates. like is [Model.Installed].
func (*Local) placeEtcd(_ context.Context, like string) (string, error) {
	return host.PlaceProgram("etcd", like)
}

// checkDiskSpace returns an error if dir lacks the space for a db of dbSize bytes and its WAL. dir need not exist yet.
func checkDiskSpace(ctx context.Context, dir string, dbSize int64) error {
	for !fileutil.Exist(dir) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}

	need := dbSize + 2*diskspace.WALSegment + diskspace.EtcdReserve
	return diskspace.Check(diskspace.With(ctx, diskspace.Urgent), dir, need, "free up space on that host")
}

// checkFiles returns an error in two cases: a CA file on this host belongs to another cluster, or a key file that
// --auth-token names is missing. The user must supply that key file, because etcdha does not copy it.
func (m Member) checkFiles() error {
	for name, wanted := range m.Shared {
		existing, _ := publicPart(name) // a missing file is written later
		found := textfile.Certificates(existing)
		isWanted := func(ca *x509.Certificate) bool {
			return slices.ContainsFunc(textfile.Certificates(wanted), ca.Equal)
		}
		if len(found) > 0 && !slices.ContainsFunc(found, isWanted) {
			return fail.WithHint(fail.Unsafef("%s is the CA of another cluster", name), "if it is no longer needed, remove it from that host")
		}
	}

	for _, option := range etcdflags.Values(m.Flags, "auth-token") {
		if _, file, isKey := strings.Cut(option, "-key="); isKey && !fileutil.Exist(file) {
			return fail.WithHint(fmt.Errorf("%s is missing, which --auth-token needs", file), "copy it from the host of another member")
		}
	}
	return nil
}

// install creates the accounts and files of a new member, but does not start etcd. It writes the unit or manifest last,
// so that this file marks a complete installation.
func (l *Local) install(ctx context.Context, m Member) (None, error) {
	m = m.withOwnUser(ctx)
	suffix := l.suffix()
	restricted := m.restrictedNewFiles()

	for _, step := range []func() error{
		func() error { return m.createUser(ctx) },
		func() error { return m.create(ctx, m.Directories, suffix) },
		func() error { return m.installCertificates(ctx, suffix) },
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

// restrictedNewFiles returns the entries of [Setup.Restricted] that [Install] writes. Files that the host keeps are omitted.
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

func (m Member) installCertificates(ctx context.Context, suffix string) error {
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
		program.IsOfGroup = program.Mode&othersRead == 0 && !m.isRoot() // the etcd user must be able to run the binary
		err = m.create(ctx, []Entry{program}, suffix)
	// This host has no etcd binary yet. The binary written here is not removed if the addition of the member is undone, so
	// a later attempt need not send the binary to this host again.
	default:
		err = writeFile(m.Binary, data, 0o755)
	}

	// Remove the temporary copy of the etcd binary, even if installing it has failed. The next attempt sends a new copy to
	// this host.
	removeErr := os.Remove(PendingProgram)
	return cmp.Or(err, removeErr)
}

// A Launch is the request for [Start].
type Launch struct {
	Cluster string // the value of --initial-cluster
	Wait    time.Duration
}

// start starts etcd for a newly added member, like etcdha member join. It returns once the member has received its data and is
// configured so that it cannot bootstrap a new cluster.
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

// retire keeps a stopped etcd from starting again, by renaming its unit or manifest. If the unit belongs to a system
// package, retire leaves it in place, and configures etcd so that it cannot bootstrap a new cluster. If isRollback is set,
// retire does neither, and instead restores the files that the host had before [Install].
func (l *Local) retire(ctx context.Context, isRollback bool) (_ None, err error) {
	setup := etcdflags.OfHost("/")
	switch {
	case isRollback:
		err = l.restoreOriginals()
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

// guard configures etcd so that it cannot bootstrap a new cluster if it starts without data. Clients that still use the
// address would otherwise reach an empty cluster.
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
