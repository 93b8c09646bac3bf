package recovery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore/recovery/remote"
)

// SSH are [Hands] that reach the hosts by ssh.
type SSH struct {
	Program  remote.Program
	LookLine string        // prints a [Host] in JSON
	Settings remote.Script // without lines: the store of the backups, and what opens it
	IsHere   func(destination string) bool

	// What people know, for every view; see there.
	Gone      []string
	LoseAfter time.Time
	Revision  int64
	Encrypts  bool
	Named     []string // hosts, as ssh takes them
	Target    []membership.TargetMember

	hosts  []*connected
	silent []Silent
	tried  []string // destinations
	user   string   // for hosts that only data name, such as "admin@"
}

type connected struct {
	*remote.Host
	seen *Host // at first, with what it sees of the store
}

// wanted reports whether the user has named a host.
func (s *SSH) wanted(h *Host) bool { return slices.ContainsFunc(s.Named, h.is) }

// Connect connects to hosts, and to all others that their data name. A host that does not answer is silent.
func (s *SSH) Connect(ctx context.Context, destinations ...string) error {
	next := make([]Neighbour, 0, len(destinations))
	for _, d := range destinations {
		next = append(next, Neighbour{Address: d})
		if user, _, named := strings.Cut(d, "@"); named && s.user == "" {
			s.user = user + "@"
		}
	}
	for len(next) > 0 {
		found := make([]*connected, len(next))
		errs := make([]error, len(next))
		var connecting fail.Group
		for i, n := range next {
			s.tried = append(s.tried, n.Address)
			to := n.Address
			if n.Member != "" || n.APIServer || n.Setting {
				to = s.user + to
			}
			connecting.Go(func() { found[i], errs[i] = s.dial(ctx, to) })
		}
		connecting.Wait()
		if err := ctx.Err(); err != nil {
			return err
		}
		for i, n := range next {
			same := slices.IndexFunc(s.hosts, func(other *connected) bool { return errs[i] == nil && other.seen.sameAs(found[i].seen) })
			switch {
			case fail.Hint(errs[i]) != "": // it answers, and lets nobody in
				return errs[i]
			case errs[i] != nil:
				s.silent = append(s.silent, Silent{n, errs[i].Error()})
			case same >= 0: // under another name
				s.hosts[same].seen.Aliases = append(s.hosts[same].seen.Aliases, found[i].seen.Aliases...)
				found[i].Close()
			default:
				s.hosts = append(s.hosts, found[i])
			}
		}
		next = s.others()
	}
	if len(s.hosts) == 0 && len(s.silent) > 0 {
		return fmt.Errorf("no host answers: %s", s.silent[0].Why)
	}
	return nil
}

func (h *Host) sameAs(other *Host) bool {
	return h.Name == other.Name && slices.Equal(h.Addresses, other.Addresses)
}

// others returns the hosts that are named by data, and were not tried.
func (s *SSH) others() (next []Neighbour) {
	for _, h := range s.hosts {
		for _, n := range h.seen.Others {
			known := slices.Contains(s.tried, n.Address) || slices.Contains(s.Gone, n.Address) || slices.Contains(s.Gone, s.memberAt(n.Address)) ||
				slices.ContainsFunc(s.hosts, func(other *connected) bool { return other.seen.is(n.Address) }) ||
				slices.ContainsFunc(next, func(other Neighbour) bool { return other.Address == n.Address })
			if !known {
				next = append(next, n)
			}
		}
	}
	return next
}

// memberAt returns the name of the member at an address, or "".
func (s *SSH) memberAt(address string) string {
	for _, h := range s.hosts {
		for _, n := range h.seen.Others {
			if n.Address == address && n.Member != "" {
				return n.Member
			}
		}
	}
	return ""
}

func (s *SSH) dial(ctx context.Context, destination string) (*connected, error) {
	to := destination
	if s.IsHere(destination) {
		to = ""
	}
	h, err := remote.Dial(ctx, to, s.Program)
	if err != nil {
		return nil, err
	}
	c := &connected{Host: h}
	if c.seen, err = s.look(ctx, c, s.Settings); err != nil {
		h.Close()
		return nil, err
	}
	for _, m := range s.Target { // its peer URLs can have DNS names, which a new host does not know
		if hosts := etcdclient.Hosts(m.PeerURLs...); destination == m.SSH || m.SSH == "" && slices.Contains(hosts, destination) {
			c.seen.Aliases = append(c.seen.Aliases, hosts...)
		}
	}
	return c, nil
}

// lookTimeout allows for reading a large backup, at first.
const lookTimeout = 3 * time.Minute

// look lets a host look at itself.
func (s *SSH) look(ctx context.Context, c *connected, script remote.Script) (*Host, error) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout) // a disk can hang
	defer cancel()
	script.Lines = s.LookLine
	r, err := c.Run(ctx, script)
	if err != nil {
		return nil, err
	}
	h := &Host{At: c.Destination}
	if err := failure(r); err != nil {
		return nil, err
	}
	if err := json.Unmarshal([]byte(r.Stdout), h); err != nil {
		return nil, fmt.Errorf("%s: %w", c.Destination, err)
	}
	return h, nil
}

// Look implements [Hands]. What the hosts see of the store is from the beginning: a later backup is of the cluster that has come back.
func (s *SSH) Look(ctx context.Context) (*View, error) {
	v := &View{Gone: s.Gone, LoseAfter: s.LoseAfter, Revision: s.Revision, Encrypts: s.Encrypts, Target: s.Target}
	hosts := make([]*Host, len(s.hosts))
	errs := make([]error, len(s.hosts))
	var looking fail.Group
	for i, c := range s.hosts {
		looking.Go(func() { hosts[i], errs[i] = s.look(ctx, c, remote.Script{}) })
	}
	looking.Wait()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	var answering []*connected
	for i, c := range s.hosts {
		if b := c.seen.Backup; b != nil && (v.Backup == nil || b.isNewer(v.Backup)) {
			v.Backup = b
		}
		if errs[i] != nil {
			s.silent = append(s.silent, Silent{Neighbour{Address: c.Destination, Member: c.seen.Etcd.Name}, errs[i].Error()})
			continue
		}
		hosts[i].Backup, hosts[i].BackupErr = c.seen.Backup, c.seen.BackupErr
		hosts[i].Others = c.seen.Others // a member that has joined names fewer
		hosts[i].Aliases = c.seen.Aliases
		hosts[i].Wanted = s.wanted(hosts[i])
		v.Hosts, answering = append(v.Hosts, hosts[i]), append(answering, c)
	}
	for i := range s.silent {
		s.silent[i].Member = cmp.Or(s.silent[i].Member, s.memberAt(s.silent[i].Address))
	}
	v.nameNew()
	s.hosts, v.Silent = answering, s.silent
	return v, nil
}

// Type implements [Hands].
func (s *SSH) Type(ctx context.Context, step *Step, on *Host) (string, error) {
	i := slices.IndexFunc(s.hosts, func(c *connected) bool { return c.Destination == on.At })
	if i < 0 {
		return "", ErrLost
	}
	script := remote.Script{Lines: step.Lines(on), Changes: true}
	if step.Store {
		script.Env, script.Files = s.Settings.Env, s.Settings.Files
	}
	r, err := s.hosts[i].Run(ctx, script)
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case err != nil:
		return "", fmt.Errorf("%w: %w", ErrLost, err)
	}
	return r.Stdout, failure(r)
}

// failure returns the error of lines that have failed, with the kind and the hint of an etcdha among them.
func failure(r remote.Result) error {
	if r.Code == 0 {
		return nil
	}
	said := strings.TrimSpace(r.Stderr)
	hint := ""
	if i := strings.LastIndex("\n"+said, "\netcdha: "); i >= 0 {
		said, hint, _ = strings.Cut(said[i+len("etcdha: "):], "\nhint: ")
	} else {
		said = said[strings.LastIndexByte(said, '\n')+1:]
	}
	err := errors.New(cmp.Or(said, fmt.Sprintf("exit code %d", r.Code)))
	if kind := map[int]error{10: fail.ErrVerification, 11: fail.ErrUnsafe}[r.Code]; kind != nil { // see docs/command-line.md
		err = fail.As(kind, err)
	}
	if hint != "" {
		err = fail.WithHint(err, "%s", hint)
	}
	return err
}

// Close ends all connections.
func (s *SSH) Close() {
	var closing fail.Group
	for _, c := range s.hosts {
		closing.Go(c.Close)
	}
	closing.Wait()
}
