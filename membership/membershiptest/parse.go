package membershiptest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
)

const defaultVersion = "3.6.16"

// New returns the cluster that a text describes; see [Parse].
func New(t testing.TB, description string) *Cluster {
	t.Helper()
	c, err := Parse(description)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Parse builds a cluster from a description. Each line has the name of a member, followed by
// words and values that say how it differs from a healthy voter. A # begins a comment.
//
//	m1 leader zone=a version=3.6.16
//	m2 stopped
//	m4 learner never-started
//
// The words are voter, learner, leader, stopped, paused, lagging, never-started, and:
//
//	cut          it is partitioned from the other members
//	unreachable  clients cannot connect to it
//	ghost        it was removed, but still runs
//	moved        nothing answers at its peer URLs
//	closed       operators cannot connect to its peer port
//	corrupt      its data is corrupt, and it has the CORRUPT alarm
//	differs      its data is corrupt, but it has no alarm
//	blamed       its data is intact, but it has the CORRUPT alarm
//	nospace      it has the NOSPACE alarm
//	configured   its settings come from its environment, so its status shows no flags
//
// The values, written as key=value, are zone, version, and:
//
//	id                its member id, in hexadecimal
//	peer, client      its URLs, separated by commas
//	db, inuse, quota  sizes
//	compacted         the part of inuse that the next commit frees
//	latency, clock    durations; clock is how far its clock is ahead
//	behind            the number of entries by which it lags
//	flag              a flag of its etcd; may be repeated
//
// A line that begins with "cluster" sets the values id, term, index and revision of the cluster.
func Parse(description string) (*Cluster, error) {
	c := &Cluster{
		now:       time.Date(2026, 11, 21, 3, 0, 0, 0, time.UTC),
		id:        0xcdf818194e3a8c32,
		term:      4,
		committed: 100_000,
		revision:  90_000,
		CatchUp:   2 * time.Second,
	}
	c.cluster = c

	for i, line := range strings.Split(description, "\n") {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		parse := c.parseMember
		if fields[0] == "cluster" {
			parse = c.parseCluster
		}
		if err := parse(fields); err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	if len(c.nodes) == 0 {
		return nil, fmt.Errorf("no members")
	}

	list := c.list()
	for _, n := range c.nodes {
		if n.published {
			n.view = list
		}
		if !n.listed { // a ghost does not know of its removal
			n.view = append(slices.Clone(list), membership.Listed{ID: n.id, Name: n.name, PeerURLs: n.peerURLs, ClientURLs: n.clientURLs})
		}
	}

	c.term-- // the first election
	if c.leader != nil {
		if !c.canLead(c.leader) {
			return nil, fmt.Errorf("%s cannot lead", c.leader.name)
		}
		c.lead(c.leader)
	}
	c.settle()
	return c, nil
}

func (c *Cluster) parseCluster(fields []string) error {
	for _, f := range fields[1:] {
		key, value, _ := strings.Cut(f, "=")
		base := 10
		if key == "id" {
			base = 16
		}
		number, err := strconv.ParseUint(value, base, 64)
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		switch key {
		case "id":
			c.id = number
		case "term":
			c.term = number
		case "index":
			c.committed = number
		case "revision":
			c.revision = int64(number)
		default:
			return fmt.Errorf("unknown value %s", key)
		}
	}
	return nil
}

func (c *Cluster) parseMember(fields []string) error {
	n := c.newNode(fields[0])
	host := fmt.Sprintf("192.0.2.%d", len(c.nodes)+1)
	n.peerURLs, n.clientURLs = []string{"https://" + host + ":2380"}, []string{"https://" + host + ":2379"}
	n.listed, n.published, n.runs = true, true, true
	n.since = c.now.Add(-time.Hour)
	n.term, n.applied, n.revision = c.term, c.committed, c.revision
	n.db, n.inUse, n.quota = 24<<20, 18<<20, 2<<30

	for _, f := range fields[1:] {
		var err error
		if key, value, ok := strings.Cut(f, "="); ok {
			err = n.set(key, value)
		} else {
			err = c.describe(n, f)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", f, err)
		}
	}

	n.applied -= min(n.behind, n.applied)
	if n.behind > 0 {
		n.lagging = true
	}
	c.insert(n)
	return nil
}

func (c *Cluster) describe(n *node, word string) error {
	switch word {
	case "voter":
	case "learner":
		n.learner = true
	case "leader":
		c.leader = n
	case "stopped":
		n.runs = false
	case "paused":
		n.paused, n.pausedAt = true, c.now.Add(-time.Hour)
	case "cut":
		n.side = 1 + len(c.nodes)
	case "lagging":
		n.behind = 1000
	case "never-started":
		n.published, n.runs, n.applied, n.addedAt = false, false, 0, c.now
	case "ghost":
		n.listed, n.side = false, 1+len(c.nodes)
	case "moved":
		n.moved = true
	case "closed":
		n.closed = true
	case "unreachable":
		n.unreachable = true
	case "corrupt":
		n.corrupt = true
		return c.describe(n, "blamed")
	case "differs":
		n.corrupt = true
	case "blamed":
		c.alarms = append(c.alarms, membership.Alarm{MemberID: n.id, Type: membership.Corrupt})
	case "configured":
		n.configured = true
	case "nospace":
		c.alarms = append(c.alarms, membership.Alarm{MemberID: n.id, Type: membership.NoSpace})
	default:
		return fmt.Errorf("unknown word")
	}
	return nil
}

func (n *node) set(key, value string) error {
	switch key {
	case "zone":
		n.zone = value
	case "version":
		n.version = value
	case "peer":
		n.peerURLs = strings.Split(value, ",")
	case "client":
		n.clientURLs = strings.Split(value, ",")
	case "id":
		id, err := strconv.ParseUint(value, 16, 64)
		n.id = quorum.ID(id)
		return err
	case "behind":
		behind, err := strconv.ParseUint(value, 10, 64)
		n.behind = behind
		return err
	case "db":
		return parseSize(value, &n.db)
	case "inuse":
		return parseSize(value, &n.inUse)
	case "compacted":
		return parseSize(value, &n.compacted)
	case "quota":
		return parseSize(value, &n.quota)
	case "flag":
		n.flags = append(n.flags, value)
	case "latency":
		d, err := time.ParseDuration(value)
		n.latency = d
		return err
	case "clock":
		d, err := time.ParseDuration(value)
		n.clockAhead = &d
		return err
	default:
		return fmt.Errorf("unknown value")
	}
	return nil
}

func parseSize(s string, to *int64) error {
	bytes, err := humanize.ParseBytes(s)
	*to = int64(bytes)
	return err
}
