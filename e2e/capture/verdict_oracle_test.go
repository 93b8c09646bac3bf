package capture

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/e2e/e2etest"
)

const (
	// alarmLimit is how long an alarm may outlast its cause.
	alarmLimit = 2 * time.Minute
	// noticeLimit is how long a daemon may show a verdict from before a change: it observes once a minute, and that takes time.
	noticeLimit = 90 * time.Second
	// agreeLimit adds the time for which a danger lasts before it is an event.
	agreeLimit = noticeLimit + time.Minute
)

// alerts are the failures that a webhook has got, and whose end it has not.
type alerts struct {
	url  string
	mu   sync.Mutex
	open map[string]string
	got  []notify.Event // since the last incident
}

func receiveAlerts(t *testing.T) *alerts {
	a := &alerts{open: make(map[string]string)}
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var e notify.Event
		if json.NewDecoder(r.Body).Decode(&e) != nil { // its daemon was killed
			return
		}
		t.Logf("%s of %s: %s", e.Kind, e.Instance, e.Text)
		a.mu.Lock()
		defer a.mu.Unlock()
		a.got = append(a.got, e)
		if key := fmt.Sprint(e.Subject, "/", e.Job); e.Kind == notify.Recovery {
			delete(a.open, key)
		} else if e.Kind != notify.Notice {
			a.open[key] = e.Text
		}
	}))

	t.Cleanup(server.Close)
	a.url = server.URL
	return a
}

func (a *alerts) texts() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Sorted(maps.Values(a.open))
}

// expectOneIncident fails unless the events since its last call were at most one alert, with a host and a command, and its end.
func (a *alerts) expectOneIncident(t *testing.T) {
	a.mu.Lock()
	defer a.mu.Unlock()
	events := slices.DeleteFunc(a.got, func(e notify.Event) bool { return e.Kind == notify.Notice })
	a.got = nil

	// A daemon can be killed between the delivery of an event and its record.
	events = slices.CompactFunc(events, func(a, b notify.Event) bool { return reflect.DeepEqual(a, b) })
	switch {
	case len(events) == 0:
	case len(events) != 2 || events[0].Kind == notify.Recovery || events[1].Kind != notify.Recovery:
		t.Errorf("one incident has had these events: %+v", events)
	case !strings.Contains(events[0].Text, events[0].Instance) || !strings.Contains(events[0].Hint.Text, "etcdha "):
		t.Errorf("the alert lacks a host or a command: %+v", events[0])
	}
}

// A claim is the verdict in one output.
type claim struct {
	who, level, headline string
	asked                time.Time
	isOfDaemon           bool
}

// promised returns the time before which a safe verdict says that no write would be lost. Ages are rounded down.
func (c claim) promised() (until time.Time) {
	if m := regexp.MustCompile(`can restore to (\d+) ([sm])`).FindStringSubmatch(c.headline); m != nil {
		age, _ := time.ParseDuration(m[1] + m[2] + "1" + m[2])
		until = c.asked.Add(-age)
	}
	return until
}

func (s *verdictStory) claims() (all []claim) {
	add := func(c claim, output, pattern string) {
		m := regexp.MustCompile(pattern).FindStringSubmatch(output)
		if m == nil {
			s.T.Fatalf("%s has no verdict:\n%s", c.who, output)
		}
		c.level, c.headline = m[1], m[2]
		if c.headline == "the store disk cannot be read" { // a daemon only warns of that for five minutes; a command cannot wait
			c.level = "warning"
		}
		all = append(all, c)
	}
	for _, command := range [][]string{{"status"}, {"member", "status"}, {"audit", "--only=backup-recent", "--kubeconfig", os.DevNull}} {
		c := claim{who: command[0], asked: time.Now()}
		stdout, stderr, _ := e2etest.Etcdha(s.T, e2etest.With(command, "-w", "json", "--config", s.config)...)
		add(c, stdout+stderr, `"level":"(\w+)","headline":"(.*?)"[,}]`)
	}
	for i, d := range s.daemons {
		c := claim{who: fmt.Sprint("page ", i), asked: time.Now(), isOfDaemon: true}
		add(c, e2etest.GetFromSocket(s.T, d.socket, "/cluster/default"), `id="verdict"><span class="mark (\w+)".*</span> ([^<]*)`)
		c.who = fmt.Sprint("metric ", i)
		add(c, e2etest.GetFromSocket(s.T, d.socket, "/metrics"), `etcdha_cluster_verdict{cluster="default",level="(\w+)"} 1()`)
	}
	return all
}

// restoreArgs restores with the stores and the recovery key, and with no member to ask.
func (s *verdictStory) restoreArgs(dir string, more ...string) []string {
	return e2etest.With([]string{"restore", "now", "--data-dir", dir, "--store", s.Store, "--store", s.disk, "--identity", s.recovery.Identity,
		"--endpoints", "unix://" + dir + "/none", "--command-timeout=100ms", "--dial-timeout=100ms"}, more...)
}

// restore runs a restore. If that asks, as when a store cannot be read, it takes the first choice.
func (s *verdictStory) restore(dir string, more ...string) (stderr string, code int) {
	_, stderr, code = e2etest.Etcdha(s.T, s.restoreArgs(dir, more...)...)
	if choices := e2etest.Choices(stderr); code == 11 && len(choices) > 0 {
		_, stderr, code = e2etest.Run(s.T, "sh", "-c", choices[0])
	}
	return stderr, code
}

func (s *verdictStory) mustRestore(dir string, more ...string) {
	s.T.Helper()
	if stderr, code := s.restore(dir, more...); code != 0 {
		s.T.Fatalf("restore: exit %d\n%s", code, stderr)
	}
}

// compare fails if a restore refutes a safe verdict. It returns the level on which all outputs and the alerts agree, or "".
func (s *verdictStory) compare(changed time.Time) (level, seen string) {
	claims, open, dir := s.claims(), s.alerts.texts(), s.T.TempDir()
	defer func() { _ = os.RemoveAll(dir) }() // each WAL takes 64 MB
	stderr, code := s.restore(dir)
	restored := -1 // as the counter of another cluster
	if code == 0 {
		restored = s.counterIn(dir)
	}

	lost := slices.IndexFunc(s.writes, func(w write) bool { return w.number > restored })
	level, seen = claims[0].level, fmt.Sprintf("restore: exit %d, write %d of %d; alerts %q", code, restored, s.count, open)
	for _, c := range claims {
		lacksWrite := lost >= 0 && s.writes[lost].acknowledged.Before(c.promised())
		isRefuted := restored < 0 || lacksWrite
		mayLag := c.isOfDaemon && c.asked.Sub(changed) < noticeLimit
		if c.level == "safe" && isRefuted && !mayLag {
			s.T.Fatalf("%s says safe: %s\n%s\n%s", c.who, c.headline, seen, stderr)
		}
		if c.level != level {
			level = ""
		}
		seen += fmt.Sprintf("\n%s: %s %s", c.who, c.level, c.headline)
	}

	isUntold, isOutlasting := level == "danger" && len(open) == 0, level == "safe" && len(open) > 0
	if isUntold || isOutlasting {
		level = ""
	}
	s.T.Logf("compared after %.0f s: %s", time.Since(changed).Seconds(), seen)
	return level, seen
}

// compareUntil writes, and compares at random moments, until everybody agrees on one of some levels.
func (s *verdictStory) compareUntil(limit time.Duration, levels ...string) {
	pace := time.NewTicker(time.Second)
	defer pace.Stop()
	moments := rand.New(rand.NewPCG(s.random.Uint64(), 0)) // their number must not change the next mishap
	for changed := time.Now(); ; {
		for range 1 + moments.IntN(20) {
			s.write()
			<-pace.C
		}
		isLate := time.Since(changed) > limit
		level, seen := s.compare(changed)
		if slices.Contains(levels, level) {
			return
		}
		if isLate {
			s.T.Fatalf("no agreement on %s after %s:\n%s", levels, limit, seen)
		}
	}
}

func (s *verdictStory) compareUntilAgreed() { s.compareUntil(agreeLimit, "safe", "warning", "danger") }

func (s *verdictStory) compareUntilSafe() { s.compareUntil(alarmLimit, "safe") }
