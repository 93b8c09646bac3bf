package page_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"github.com/etcdha/etcdha/cronjobs/page"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

// The page begins with whether the cluster is safe. Then it gives each reason with its fix.
func TestVerdictComesFirst(t *testing.T) {
	for _, s := range statustest.Situations {
		t.Run(s.Name, func(t *testing.T) {
			c := s.Cluster("production")
			d := get(t, statustest.Fleet(c), "/")
			v := status.Judge(c, statustest.Now)

			verdict := d.region("production")
			if verdict != first(first(d.Node, element("main")), element("section")) {
				t.Error("something comes before the verdict")
			}
			headline := v.Headline
			if len(v.Causes) > 0 {
				headline = v.MainCause().Brief
			}
			if got := text(first(verdict, class("headline"))); got != v.Level.String()+" "+headline {
				t.Errorf("it is headed %q, want %s %q", got, v.Level, headline)
			}
			if title := text(first(d.Node, element("title"))); !strings.HasPrefix(title, "production: "+v.Level.String()) {
				t.Errorf("the title is %q", title)
			}
			icon := attr(first(d.Node, func(e *html.Node) bool { return attr(e, "rel") == "icon" }), "href")
			if icon != "/"+v.Level.String()+".svg" {
				t.Errorf("the icon is %q", icon)
			}
			if len(v.Causes) == 0 {
				return
			}
			var said []string
			for li := range all(d.region("Problems"), element("li")) {
				said = append(said, text(li))
			}
			for i, r := range v.Causes {
				texts := append([]string{r.Level.String(), r.Text}, r.Details...)
				for _, part := range r.Hint.Parts() {
					texts = append(texts, part.Text)
				}
				want := strings.Join(strings.Fields(strings.Join(texts, " ")), " ")
				if i >= len(said) || said[i] != want {
					t.Errorf("reason %d is not %q: %q", i, want, said)
				}
			}
		})
	}
}

func TestEachCommandOfAHintIsOneElement(t *testing.T) {
	for _, s := range statustest.Situations {
		c := s.Cluster("production")
		causes := status.Judge(c, statustest.Now).Causes
		if len(causes) == 0 {
			continue
		}

		items := slices.Collect(all(get(t, statustest.Fleet(c), "/").region("Problems"), element("li")))
		for i, cause := range causes {
			if got := commandsIn(items[i]); !slices.Equal(got, sorted(cause.Hint.Commands)) {
				t.Errorf("%s: the commands of cause %d are %q, want %q", s.Name, i, got, cause.Hint.Commands)
			}
		}
	}
}

func TestCommandsOfARecordAreElements(t *testing.T) {
	c := statustest.Healthy("production")
	last := c.Job("audit").Last
	last.Passed = false
	last.Hint, last.Commands = "run etcdha audit, and wait", []advice.Command{"etcdha audit"}
	last.Audit = &status.Audit{Results: []status.AuditResult{
		{ID: "a", Verdict: "not-checked", Note: "run etcdha apiserver show there", Commands: []advice.Command{"etcdha apiserver show"}},
		{ID: "b", Verdict: "fail", Findings: []status.AuditFinding{
			{Verdict: "fail", Remedy: "run etcdha member guard there", Commands: []advice.Command{"etcdha member guard"}},
		}},
	}}

	got := commandsIn(get(t, statustest.Fleet(c), "/").Node)

	for _, want := range []advice.Command{"etcdha audit", "etcdha apiserver show", "etcdha member guard"} {
		if !slices.Contains(got, want) {
			t.Errorf("the commands are %q, want %q among them", got, want)
		}
	}
}

// commandsIn returns the commands that an element offers for copying, sorted and without duplicates.
func commandsIn(n *html.Node) []advice.Command {
	var commands []advice.Command
	for e := range all(n, element("code")) {
		if class("command")(e) {
			commands = append(commands, advice.Command(text(e)))
		}
	}
	return slices.Compact(sorted(commands))
}

func sorted(commands []advice.Command) []advice.Command {
	return slices.Sorted(slices.Values(commands))
}

func facts(d *document) map[string]string {
	facts := map[string]string{}
	for e := range all(d.Node, element("dt")) {
		facts[text(e)] = strings.TrimPrefix(text(e.Parent), text(e)+" ")
	}
	return facts
}

func TestUnfinishedWorkDoesNotHideADeadMember(t *testing.T) {
	c := statustest.In("store new", "production")
	c.Findings = []status.Finding{
		{Severity: "warning", Code: "member-down", Member: "m2", Text: "m2 does not answer"},
		{Severity: "warning", Code: "change-unfinished", Involves: "m3,m4", Text: "a change has not finished"},
	}

	d := get(t, statustest.Fleet(c), "/")
	if got := text(first(d.region("production"), class("headline"))); !strings.Contains(got, "m2") {
		t.Errorf("the headline is %q", got)
	}
}

// The facts at the top of the page: the newest backup, the last proof, and the members that can be lost.
func TestKeyFactsAtTheTopOfThePage(t *testing.T) {
	for situation, want := range map[string]map[string]string{
		"healthy": {"Can restore to": "21 minutes ago 2026-07-31 14:02 UTC, in s3, local; not encrypted",
			"Proven": "12 hours ago rehearsed: the backup of 2026-07-31 02:02 UTC", "Can lose": "1 of 3 members checked 20 seconds ago"},
		"fresh start": {"Can restore to": "not known no store has been read yet",
			"Proven": "not known by a verification or a rehearsal", "Can lose": "not known not checked yet"},
		"no backup":    {"Can restore to": "nothing no undamaged backup", "Proven": "never by a verification or a rehearsal"},
		"all damaged":  {"Can restore to": "nothing no undamaged backup"},
		"never proven": {"Proven": "21 minutes ago verified: the backup of 2026-07-31 14:02 UTC"}, // by its save
		"quorum lost": {
			"Can restore to": "21 minutes ago 2026-07-31 14:02 UTC, in s3, local; not encrypted",
			"Can lose":       "none: quorum is lost checked 20 seconds ago",
		},
		"unreachable": {"Can lose": "not known checked 20 seconds ago"},
		"store behind": {"Can restore to": "21 minutes ago 2026-07-31 14:02 UTC, in s3; not encrypted",
			"Proven": "12 hours ago rehearsed: the backup of 2026-07-31 02:02 UTC"},
	} {
		got := facts(get(t, statustest.Fleet(statustest.In(situation, "production")), "/"))
		for name, text := range want {
			if got[name] != text {
				t.Errorf("%s: %s: %q, want %q", situation, name, got[name], text)
			}
		}
	}
}

func TestMembersAreAPictureByZone(t *testing.T) {
	c := statustest.In("many members", "production")
	c.Members[4].Healthy, c.Members[4].Err = false, "cut off"
	members := get(t, statustest.Fleet(c), "/").region("Members")

	var zones []string
	for h := range all(members, element("h3")) {
		zones = append(zones, text(h))
	}
	if got := strings.Join(zones, ", "); got != "Zone eu-central-1a, Zone eu-central-1b, Zone eu-central-1c" {
		t.Errorf("the zones are %s", got)
	}

	for name, want := range map[string]string{
		"m1": "m1 leader this host healthy etcd 3.6.16 1.2 GiB of 8.0 GiB (15 %), 768 MiB in use leads",
		"m5": "m5 running, not healthy etcd 3.6.16 cut off 1.2 GiB of 8.0 GiB (15 %), 772 MiB in use",
		"m8": "m8 learner healthy etcd 3.6.16 1.2 GiB of 8.0 GiB (15 %), 775 MiB in use 2,311,004 entries behind the leader",
	} {
		m := first(members, func(e *html.Node) bool { return class("member")(e) && strings.HasPrefix(text(e), name+" ") })
		if got := text(m); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}

	bar := get(t, statustest.Fleet(statustest.In("at quota", "production")), "/").picture("7.8 GiB of 8.0 GiB, 97 %")
	if !class("danger")(bar) {
		t.Error("a full db is not marked")
	}
}

func TestMembersWithoutZonesOrNames(t *testing.T) {
	c := statustest.Healthy("production")
	c.Members = append(statustest.Members(5)[3:4], status.Member{ID: "91bc3c398fb3c146", Err: "never started"})
	c.Members[0].Zone = ""
	members := get(t, statustest.Fleet(c), "/").region("Members")
	const want = "91bc3c398fb3c146 no answer error never started size not known"
	if first(members, element("h3")) != nil || !strings.Contains(text(members), want) {
		t.Errorf("they are %q", text(members))
	}
}

func TestJobs(t *testing.T) {
	c := statustest.In("job failing", "production")
	c.Jobs[0].Running, c.Jobs[0].Attempt = statustest.Now.Add(-3*time.Minute), 2
	c.Jobs[2].Last, c.Jobs[5].Last.Missed, c.Jobs[3].Next = nil, 3, statustest.Now
	health := c.Jobs[6].Last
	health.Started, health.Finished = statustest.Now.Add(-72*time.Hour-time.Second), statustest.Now.Add(-72*time.Hour)

	rows := get(t, statustest.Fleet(c), "/").table("Jobs, their last and their next run")
	for i, want := range []map[string]string{
		0: {
			"Job":      "snapshot 0 * * * * UTC",
			"Last run": "passed 21 minutes ago 2026-07-31 14:02, took 11 s",
			"Next run": "running for 3 minutes , try 2 2026-07-31 15:02",
		},
		1: {"Job": "verify-sample 30 4 * * * UTC", "Result": "9 backups, 2.1 GiB read", "Next run": "in 14 hours 2026-08-01 04:30"},
		2: {"Last run": "never", "Result": "–"},
		3: {"Next run": "waiting for its turn 2026-07-31 14:23"},
		6: {"Last run": "passed for 3 days 2026-07-28 14:23, took 1.0 s"}, // it is recorded when it changes
		4: {"Job": "prune 45 3 * * * UTC", "Last run": "failed 10 hours ago 2026-07-31 03:45, took 2.0 s, 5 tries",
			"Result": "list s3: access denied the key needs s3:ListBucket"},
		5: {"Result": "0.4 GiB freed on 3 members 3 missed before it"},
	} {
		for column, text := range want {
			if rows[i][column] != text {
				t.Errorf("%s of job %d is %q, want %q", column, i, rows[i][column], text)
			}
		}
	}
}

func TestLastRehearsal(t *testing.T) {
	d := get(t, statustest.Fleet(statustest.In("rehearsal failed", "production")), "/")
	got := text(d.region("Last rehearsal"))
	for _, want := range []string{
		"failed", "with the backup of 2026-07-31 02:02", "restore 2.31 s", "leases 0.02 s not-comparable: no lease outlives",
		"keys 0.71 s mismatch: m2 has 41 keys less than the snapshot",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in %q", want, got)
		}
	}
	if got := text(get(t, statustest.Fleet(statustest.In("never proven", "production")),
		"/").region("Last rehearsal")); !strings.Contains(got, "No backup was rehearsed yet") {
		t.Errorf("it is %q", got)
	}
}

func TestErrorsAndCertificates(t *testing.T) {
	c := statustest.In("certificate nearer", "production")
	c.Troubles = []status.Trouble{{Time: statustest.Now.Add(-time.Hour), What: "snapshot", Err: "dial m1: refused",
		Hint: advice.Prose("is etcd running?")}}
	d := get(t, statustest.Fleet(c), "/")
	if got := text(d.region("Last errors")); got != "Last errors 60 minutes ago , snapshot dial m1: refused is etcd running?" {
		t.Errorf("errors: %q", got)
	}
	if got := text(d.region("Certificates")); !strings.Contains(got, "danger client in 3 days 2026-08-03 14:23") {
		t.Errorf("certificates: %q", got)
	}
}

func TestALastingFaultShowsWhenItBegan(t *testing.T) {
	c := statustest.Healthy("production")
	c.Jobs[6].Last.Passed, c.Jobs[6].ResultSince = false, statustest.Now.Add(-5*time.Minute)
	c.Troubles = []status.Trouble{{Time: statustest.Now, What: "health", Err: "m1 is down", Earlier: 14, First: c.Jobs[6].ResultSince}}

	d := get(t, statustest.Fleet(c), "/")

	expect.Contains(t, d.table("Jobs, their last and their next run")[6]["Last run"], "failed for 5 minutes")
	expect.Contains(t, text(d.region("Last errors")), "health, and 14 more since 2026-07-31 14:18 m1 is down")
}

func TestRejectedConfiguration(t *testing.T) {
	f := statustest.Fleet(statustest.Many(3)...)
	f.Config.Err = "/etc/etcdha/config.yaml:7: unknown key"
	for _, target := range []string{"/", "/cluster/cluster-001"} {
		got := text(get(t, f, target).region("Configuration"))
		if !strings.Contains(got, "was not taken") || !strings.HasSuffix(got, f.Config.Err) {
			t.Errorf("%s: %q", target, got)
		}
	}
	f.Config.Err += "\n/etc/etcdha/config.yaml:8: another one\n/etc/etcdha/config.yaml:9: a third one"
	rest := first(get(t, f, "/").region("Configuration"), element("details"))
	if got := text(rest); got != "2 more /etc/etcdha/config.yaml:8: another one /etc/etcdha/config.yaml:9: a third one" {
		t.Errorf("after the first error: %q", got)
	}
}

// Backups of a store that cannot be read now may be gone.
func TestUnreadableStores(t *testing.T) {
	got := facts(get(t, statustest.Fleet(statustest.In("all stores down", "production")), "/"))
	if want := "not known no readable store has a backup; the last known backup is from 2026-07-31 14:02 UTC"; got["Can restore "+
		"to"] != want {
		t.Errorf("can restore to %q, want %q", got["Can restore to"], want)
	}
	if want := "not known by a verification or a rehearsal"; got["Proven"] != want {
		t.Errorf("proven %q, want %q", got["Proven"], want)
	}
}

// An empty store says nothing about the backups in an unreadable one.
func TestOnlyStoreWithBackupsIsDown(t *testing.T) {
	c := statustest.In("healthy", "production")
	c.Stores[0].Read, c.Stores[0].Err, c.Stores[1].Backups = statustest.Now.Add(-20*time.Minute), "list: 503 Service Unavailable", nil

	got := facts(get(t, statustest.Fleet(c), "/"))
	if want := "not known no readable store has a backup; the last known backup is from 2026-07-31 14:02 UTC"; got["Can restore "+
		"to"] != want {
		t.Errorf("can restore to %q, want %q", got["Can restore to"], want)
	}
	if !strings.HasPrefix(got["Proven"], "not known") {
		t.Errorf("proven %q", got["Proven"])
	}

	c.Stores[0] = status.Store{Name: c.Stores[0].Name, Err: "list: 503 Service Unavailable"} // as after a restart
	d := get(t, statustest.Fleet(c), "/")
	if want, got := "not known some stores are unreadable, and the others have no backup", facts(d)["Can restore to"]; got != want {
		t.Errorf("after a restart it can restore to %q, want %q", got, want)
	}
	if !strings.Contains(text(d.Node), "no backup was found in any readable store") {
		t.Errorf("the reason is not in\n%s", text(d.Node))
	}
}

// Backups that are only in an unreadable store cannot be restored now.
func TestStoreWithNewestBackupIsDown(t *testing.T) {
	c := statustest.In("store behind", "production")
	c.Stores[0].Read, c.Stores[0].Err = statustest.Now.Add(-20*time.Minute), "list: 503 Service Unavailable"
	newest := c.Stores[1].Latest(status.Listed).Started.Format("2006-01-02 15:04 UTC")
	got := facts(get(t, statustest.Fleet(c), "/"))["Can restore to"]
	if !strings.HasSuffix(got, " "+newest+", in local; not encrypted") || strings.Contains(got, "21 minutes") {
		t.Errorf("can restore to %q, want %s in local", got, newest)
	}
}

// With several clusters, no command on a cluster's page is left without that cluster.
func TestCommandsSelectTheCluster(t *testing.T) {
	hint := advice.Hintf("run %s", advice.Command("etcdha snapshot save"))
	etcdhaCommand := regexp.MustCompile(`etcdha (audit|daemon|init|member|recover|restore|snapshot|status|storage)\b`)
	for _, s := range statustest.Situations {
		c := s.Cluster("b")
		c.Troubles = append(c.Troubles, status.Trouble{Time: statustest.Now, Hint: hint})
		for i := range c.Captures {
			c.Captures[i].Hint = hint
		}
		for _, j := range c.Jobs {
			if j.Last != nil {
				j.Last.Hint, j.Last.Commands = hint.Text, hint.Commands
			}
		}

		expect.Omits(t, text(get(t, statustest.Fleet(c), "/").Node), "--cluster b")

		f := statustest.Fleet(statustest.Healthy("a"), c)
		d := get(t, f, "/cluster/b")
		for e := range all(d.Node, element("code")) {
			got := text(e)
			if f.Hint("b", advice.Command(got).Hint()).Text != got && !strings.Contains(got, "ETCDHA_CLUSTER=b") {
				t.Errorf("%s: %q does not select the cluster", s.Name, got)
			}
		}
		for e := range all(d.Node, class("hint")) {
			for child := range e.ChildNodes() {
				if child.Type == html.TextNode && etcdhaCommand.MatchString(child.Data) {
					t.Errorf("%s: the prose %q has a command", s.Name, child.Data)
				}
			}
		}
	}
}

// The time at the top is that of the oldest reading which the page presents as current.
func TestAgeOfTheFacts(t *testing.T) {
	old := statustest.Now.Add(-55 * time.Second)
	for name, story := range map[string]struct {
		do   func(*status.Cluster)
		want string
	}{
		"members":          {func(c *status.Cluster) { c.Observed = old }, "14:22:50 UTC , 55 seconds ago"},
		"one store":        {func(c *status.Cluster) { c.Stores[1].Read = old }, "14:22:50 UTC , 55 seconds ago"},
		"unreadable store": {func(c *status.Cluster) { c.Stores[1].Read, c.Stores[1].Err = old, "denied" }, "14:23:25 UTC , 20 seconds ago"},
		"nothing read yet": {func(c *status.Cluster) { c.Observation = status.Observation{} }, "14:23:45 UTC , 0 seconds ago"},
	} {
		c := statustest.Healthy("production")
		story.do(&c)
		got := first(get(t, statustest.Fleet(c), "/").Node, func(e *html.Node) bool { return attr(e, "id") == "asof" })
		expect.Equal(t, name, text(got), "As of "+story.want)
	}
}

func TestNotFound(t *testing.T) {
	f := statustest.Fleet(statustest.Many(3)...)
	for _, target := range []string{"/cluster/none", "/nothing", "/cluster/"} {
		if r, d := ask(t, f, target); r.StatusCode != http.StatusNotFound || text(first(d.Node, element("h1"))) != "Not found" {
			t.Errorf("%s: %s", target, r.Status)
		}
	}
	w := httptest.NewRecorder()
	page.Handler(func() status.Fleet { return f }).ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/", nil))
	if w.Code != http.StatusMethodNotAllowed {
		t.Errorf("a POST is answered with %d", w.Code)
	}
	if got := text(get(t, statustest.Fleet(), "/").Node); !strings.Contains(got, "No cluster is configured") {
		t.Errorf("without clusters it is %q", got)
	}
}

// A name cannot change the direction of the text behind it.
func TestDirectionMarksAreEscaped(t *testing.T) {
	c := statustest.Healthy("a")
	c.Members[0].Name = "m\u202e1"
	w := httptest.NewRecorder()
	page.Handler(func() status.Fleet { return statustest.Fleet(c) }).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
	if got := w.Body.String(); strings.Contains(got, "\u202e") || !strings.Contains(got, `m\u202e1`) {
		t.Error("the page has the mark of a name as it is")
	}
}

func TestCompressed(t *testing.T) {
	s := httptest.NewServer(page.Handler(func() status.Fleet { return statustest.Fleet(statustest.Many(50)...) }))
	defer s.Close()
	r, err := s.Client().Get(s.URL) // asks for gzip, and unpacks it
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	expect.NoError(t, err)
	expect.Equal(t, "the response was compressed", r.Uncompressed, true)
	expect.Contains(t, string(body), "cluster-049")
}

// A browser asks for an asset each time, and gets it only if it has changed.
func TestAssets(t *testing.T) {
	h := page.Handler(func() status.Fleet { return statustest.Fleet(statustest.Many(3)...) })
	d := get(t, statustest.Fleet(statustest.Many(3)...), "/")

	n := 0
	for e := range all(d.Node, element("script", "link")) {
		target := attr(e, "src") + attr(e, "href")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, target, nil))
		expect.Equal(t, target+": status", w.Code, http.StatusOK)
		if w.Body.Len() == 0 {
			t.Errorf("%s: the body is empty", target)
		}
		if w.Header().Get("ETag") == "" {
			t.Errorf("%s: the ETag is missing", target)
		}

		again := httptest.NewRequest(http.MethodGet, target, nil)
		again.Header.Set("If-None-Match", w.Header().Get("ETag"))
		w = httptest.NewRecorder()
		if h.ServeHTTP(w, again); w.Code != http.StatusNotModified {
			t.Errorf("%s again: %d", target, w.Code)
		}
		n++
	}

	if n != 3 {
		t.Errorf("there are %d assets", n)
	}
}

// Measures a page of several hundred clusters: go test -bench . ./cronjobs/page
func BenchmarkFiveHundredClusters(b *testing.B) {
	f := statustest.Fleet(statustest.Many(500)...)
	h := page.Handler(func() status.Fleet { return f })
	for _, encoding := range []string{"identity", "gzip"} {
		b.Run(encoding, func(b *testing.B) {
			for b.Loop() {
				w := httptest.NewRecorder()
				r := httptest.NewRequest(http.MethodGet, "/", nil)
				r.Header.Set("Accept-Encoding", encoding)
				h.ServeHTTP(w, r)
				b.ReportMetric(float64(w.Body.Len()), "B/page")
			}
		})
	}
}
