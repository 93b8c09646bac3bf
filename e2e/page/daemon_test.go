package page_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// daemon is a real daemon, with its page in a tab.
type daemon struct {
	*e2etest.Process
	*tab
	file string
}

// startDaemon starts a daemon with a store and a list of clusters, and opens the page of the cluster "production".
func startDaemon(t *testing.T, store, clusters string) *daemon {
	t.Helper()
	address := e2etest.FreeAddress(t)
	d := &daemon{tab: open(t), file: filepath.Join(t.TempDir(), "etcdha.yaml")}
	e2etest.WriteFile(t, d.file, fmt.Sprintf("server: {listen: %q}\nstores: {main: {url: %q}}\nclusters:\n%s", address, store, clusters))
	d.Process = e2etest.StartEtcdha(t, "daemon", "--config="+d.file, "--leader-elect=false")

	wait.Until(t, "the page opens", func(context.Context) error {
		return chromedp.Do(d, chromedp.Navigate("https://"+address+"/cluster/production"))
	})
	d.heard() // requests fail until the daemon listens
	return d
}

// entry returns an item of the configuration's list of clusters.
func entry(name string, c *e2etest.Cluster, jobs string) string {
	return fmt.Sprintf("- {name: %s, endpoints: %s, tls: %s, stores: [main], encryption: {recipients: [none]}, jobs: {%s}}\n",
		name, c.EndpointList(), c.TLSKeys(), jobs)
}

// untilShown refreshes the page until the text of an expression matches a pattern, and returns the submatches.
func (d *daemon) untilShown(expression, pattern string) (match []string) {
	d.t.Helper()
	wait.Until(d.t, "the page shows "+pattern, func(context.Context) error {
		d.refresh()
		shown := eval[string](d.tab, expression)
		match = regexp.MustCompile(pattern).FindStringSubmatch(shown)
		return wait.That(match != nil, "%s", shown)
	})
	return match
}

func jobRow(job string) string {
	return `[...document.querySelectorAll(".jobs tr")].find((row) => row.innerText.startsWith("` + job + `")).innerText`
}

// The health row counts from the start of an outage, and not from the end of the first or the last failed run.
func TestHealthRowCountsFromTheStartOfAnOutage(t *testing.T) {
	t.Parallel()
	const (
		outage = 15 * time.Second
		slack  = 3 * time.Second // the page rounds down, and the machine may be busy
	)
	c := e2etest.StartCluster(t, "37", 1)
	d := startDaemon(t, t.TempDir(), entry("production", c, `health: {schedule: "@every 5s"}`))
	d.untilShown(jobRow("health"), `passed`)

	killed := time.Now()
	c.Kill()
	d.untilShown(jobRow("health"), `failed|running for [1-9]`)
	noticed := time.Now()

	wait.Until(t, "the outage has lasted", func(context.Context) error { return wait.That(time.Since(noticed) > outage, "not yet") })
	least := time.Since(noticed) - slack
	seconds, _ := strconv.Atoi(d.untilShown(jobRow("health"), `failed\s+for (\d+) second`)[1])
	if got, most := time.Duration(seconds)*time.Second, time.Since(killed); got < least || got > most {
		t.Errorf("the row says that health has failed for %s, want %s to %s", got, least, most)
	}
}

// unwritableBucket returns the URL of an empty bucket that refuses every write. Each refusal has another message.
func unwritableBucket(t *testing.T) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Query().Has("list-type"):
			_, _ = fmt.Fprint(w, "<ListBucketResult><Name>backups</Name><IsTruncated>false</IsTruncated></ListBucketResult>")
		case r.Method == http.MethodGet || r.Method == http.MethodHead:
			http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
		default:
			http.Error(w, "<Error><Code>AccessDenied</Code><Message>request "+rand.Text()+"</Message></Error>", http.StatusForbidden)
		}
	}))
	t.Cleanup(server.Close)
	return "s3://backups/etcd?path-style=true&endpoint=" + server.URL
}

func TestOneFaultOfAStoreIsListedOnce(t *testing.T) {
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	d := startDaemon(t, unwritableBucket(t), entry("production", c, `snapshot: {schedule: "@every 2s"}`))

	failure := regexp.MustCompile(`job=snapshot.* error=`)
	wait.Until(t, "five attempts have failed", func(context.Context) error {
		return wait.That(len(failure.FindAllString(d.Log(), -1)) >= 5, "%s", d.LastLines())
	})
	d.refresh()

	entries := map[string]int{}
	for _, heading := range eval[[]string](d.tab, `[...document.querySelectorAll(".troubles .dim")].map((p) => p.innerText)`) {
		entries[strings.Split(heading, ", ")[1]]++
	}
	expect.Equal(t, "entries of snapshot", entries["snapshot"], 1)
	for activity, n := range entries {
		if n > 1 {
			t.Errorf("%s has %d entries:\n%s", activity, n, eval[string](d.tab, `document.querySelector(".troubles").innerText`))
		}
	}
}

// With two clusters, the commands on the page work when they are pasted. etcdha status prints the same commands.
func TestCommandsForOneOfTwoClusters(t *testing.T) {
	t.Parallel()
	const jobs = `snapshot: {schedule: "@yearly"}`
	other, production := e2etest.StartCluster(t, "37", 1), e2etest.StartClusterWithQuota(t, "37", 1, 256<<10)
	var err error
	for err == nil { // with a value of more than a page, etcd can raise its alarm below the quota
		_, err = production.Client.Put(t.Context(), "key", strings.Repeat("x", 1<<10))
	}
	expect.ErrorIs(t, err, rpctypes.ErrNoSpace)
	d := startDaemon(t, t.TempDir(), entry("other", other, jobs)+entry("production", production, jobs))

	const hints = `[...document.querySelectorAll(".hint")].map((p) => p.innerText).join("\n")`
	line := d.untilShown(hints, `ETCDHA_CLUSTER=production etcdha compact .*alarm disarm --config \S+`)[0]
	d.screenshot("two-clusters")
	stdout, _, _ := e2etest.Etcdha(t, "status", "--config="+d.file)
	expect.Contains(t, stdout, line)
	stdout, _, _ = e2etest.Etcdha(t, "status", "--config="+d.file, "-w", "json")
	expect.Contains(t, stdout, "ETCDHA_CLUSTER=production etcdha compact")

	paste := func(line string) string {
		return e2etest.MustRun(t, "env", "PATH="+e2etest.Bin+":"+os.Getenv("PATH"), "sh", "-c", line)
	}
	inspect := d.untilShown(hints, `etcdha snapshot inspect .*--cluster production.*`)[0]
	expect.Contains(t, paste(inspect), "key")
	paste(line)
	_, err = production.Client.Put(t.Context(), "key", "the cluster accepts writes again")
	expect.NoError(t, err)
}
