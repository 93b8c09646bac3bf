package page_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

// comesBack is the event of a tab that becomes visible again.
const comesBack = `document.dispatchEvent(new Event("visibilitychange"))`

const headline = `document.querySelector(".headline").innerText`

// An open page updates itself without a reload. Focus, open sections and scroll position stay.
func TestPageUpdatesItself(t *testing.T) {
	t.Parallel()
	w := watch(statustest.Healthy("production"))
	url, _ := serve(t, w, config.Server{})
	b := open(t)
	b.do(screens[2].use(), chromedp.Navigate(url+"/?range=2w"))
	b.do(chromedp.Evaluate[chromedp.Void](`window.here = true;
		document.querySelector("#table").open = true;
		document.querySelector("#table summary").focus();
		document.querySelector(".scroll").scrollTo(40, 120);
		window.scrollTo(0, document.querySelector("#table").offsetTop);`))
	before := eval[float64](b, "window.scrollY")

	w.becomes(statustest.In("quorum lost", "production"))
	b.until(headline + `.includes("quorum is lost")`)
	if !eval[bool](b, `window.here === true`) {
		t.Error("the page was loaded again")
	}
	const state = `[document.activeElement.parentElement.id, document.querySelector("#table").open,
		document.querySelector(".scroll").scrollLeft, document.querySelector(".scroll").scrollTop,
		document.querySelector("[aria-current]").innerText]`
	expect.Equal(t, "focus, open section, scroll position and choice", eval[[]any](b, state), []any{"table", true, 40.0, 120.0, "2 weeks"})
	if after := eval[float64](b, "window.scrollY"); after < before {
		t.Errorf("the scroll position has changed from %f to %f", before, after)
	}
	got := eval[[]string](b, `[document.title, document.querySelector("#icon").getAttribute("href")]`)
	if !slices.Equal(got, []string{"production: danger · etcdha", "/danger.svg"}) {
		t.Errorf("the tab shows %q", got)
	}
}

// Every kind of details stays open at a refresh, and keeps the focus.
func TestDetailsStayOpen(t *testing.T) {
	t.Parallel()
	c := statustest.In("capture refused", "production")
	c.Stores[1].Err = "list: access denied"
	c.Members[1] = status.Member{ID: c.Members[1].ID, Name: "m2", Err: "connection refused"}
	url, _ := serve(t, watch(c), config.Server{})
	b := open(t)
	b.do(chromedp.Navigate(url))

	summaries := eval[[]string](b, `[...document.querySelectorAll("summary")].map((s) => s.innerText)`)
	expect.Contains(t, strings.Join(summaries, "\n"), "error", "cannot be read", "as a table", "why", "checks")
	for i, name := range summaries {
		summary := fmt.Sprintf(`document.querySelectorAll("summary")[%d]`, i)
		b.do(chromedp.Evaluate[chromedp.Void](summary+`.focus()`), chromedp.KeyEvent(kb.Enter))
		b.refresh()
		expect.Equal(t, "open details after "+name, eval[int](b, `document.querySelectorAll("details[open]").length`), i+1)
		expect.Equal(t, name+" has the focus", eval[bool](b, `document.activeElement === `+summary), true)
	}
}

// A passive daemon observes once a minute, and its page says how old the facts are.
func TestPassiveDaemonShowsTheAgeOfItsFacts(t *testing.T) {
	t.Parallel()
	c := statustest.Healthy("production")
	c.Here, c.Active, c.Observed = false, "node-b", statustest.Now.Add(-55*time.Second)
	for _, w := range []*watched{watch(c), watch(statustest.Healthy("other"), c)} {
		url, _ := serve(t, w, config.Server{})
		b := open(t)
		b.do(chromedp.Navigate(url))
		expect.Equal(t, "the time", eval[string](b, `document.querySelector("#asof").innerText`), "As of 14:22:50 UTC, 55 seconds ago")

		b.do(chromedp.Navigate(url + "/cluster/production"))
		expect.Contains(t, eval[string](b, `document.body.innerText`), "Run by node-b. Their results can take five minutes")
	}
}

// A token in the address opens the page, and keeps it up to date.
func TestTokenInAddress(t *testing.T) {
	t.Parallel()
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("0123456789abcdef0123456789abcdef\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	w := watch(statustest.Healthy("production"))
	url, _ := serve(t, w, config.Server{TokenFile: token})
	b := open(t)
	b.do(chromedp.Navigate(strings.Replace(url, "//", "//x:0123456789abcdef0123456789abcdef@", 1)))

	w.becomes(statustest.In("no backup", "production"))
	b.do(chromedp.Evaluate[chromedp.Void](comesBack))
	b.until(headline + `.includes("there is no backup")`)

	if err := os.WriteFile(token, []byte("another one, since this one was known\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	b.do(chromedp.Evaluate[chromedp.Void](comesBack))
	b.until(`document.querySelector("[role=alert]").innerText.startsWith("The daemon needs the token again")`)
	b.heard() // the refused requests are expected
}

// One click selects a command for copying, without the prose around it.
func TestAClickSelectsACommand(t *testing.T) {
	t.Parallel()
	url, _ := serve(t, watch(statustest.In("quorum lost", "production")), config.Server{})
	b := open(t)
	b.do(chromedp.Navigate(url))
	b.do(chromedp.Click(chromedp.CSS(".hint .command")))

	selected := eval[string](b, `getSelection().toString()`)
	expect.Equal(t, "selection", selected, eval[string](b, `document.querySelector(".hint .command").textContent`))
	if hint := eval[string](b, `document.querySelector(".hint").textContent`); hint == selected {
		t.Errorf("the whole hint is selected: %q", hint)
	}
}

// The page does not update itself while text is selected, except after some time or for a new verdict.
func TestSelectionDelaysUpdates(t *testing.T) {
	t.Parallel()
	w := watch(statustest.In("near quota", "production"))
	url, _ := serve(t, w, config.Server{})
	b := open(t)
	b.do(chromedp.Navigate(url))
	b.do(chromedp.Evaluate[chromedp.Void](`getSelection().selectAllChildren(document.querySelector(".hint"))`))
	w.becomes(statustest.In("member down", "production"))
	b.do(chromedp.Evaluate[chromedp.Void](`refresh()`, chromedp.EvalAwaitPromise))
	if got := eval[string](b, `getSelection().toString()`); !strings.HasPrefix(got, "etcdha compact") {
		t.Errorf("selected is %q", got)
	}
	b.do(chromedp.Evaluate[chromedp.Void](`getSelection().removeAllRanges(); ` + comesBack))
	b.until(headline + `.includes("m2")`)

	w.becomes(statustest.In("quorum lost", "production"))
	b.do(chromedp.Evaluate[chromedp.Void](`getSelection().selectAllChildren(document.querySelector(".hint"))`))
	b.do(chromedp.Evaluate[chromedp.Void](`refresh()`, chromedp.EvalAwaitPromise))
	expect.Contains(t, eval[string](b, headline), "quorum is lost")
}

func TestSearch(t *testing.T) {
	t.Parallel()
	url, _ := serve(t, watch(statustest.Many(500)...), config.Server{})
	b := open(t)
	b.do(screens[0].use(), chromedp.Navigate(url))

	rows := `document.querySelectorAll("tbody tr").length`
	if n := eval[int](b, rows); n != 500 {
		t.Fatalf("there are %d rows", n)
	}
	t.Logf("500 clusters: %.0f ms until loaded, %.0f kB sent, %.0f kB unpacked",
		eval[float64](b, `performance.getEntriesByType("navigation")[0].loadEventEnd`),
		eval[float64](b, `performance.getEntriesByType("navigation")[0].encodedBodySize / 1000`),
		eval[float64](b, `performance.getEntriesByType("navigation")[0].decodedBodySize / 1000`))

	b.do(chromedp.SendKeys(chromedp.CSS("#q"), "ER-04"+kb.Enter))
	b.until(`location.search === "?q=ER-04" && document.readyState === "complete" && ` + rows + ` === 10`)

	// In one step: between a search for the link and a click, the page can update itself.
	b.do(chromedp.Evaluate[chromedp.Void](`document.querySelector('a[href="/cluster/cluster-045"]').click()`))
	b.until(`document.querySelector("h1")?.innerText === "cluster-045"`)
	b.do(chromedp.Evaluate[chromedp.Void](`document.querySelector(".brand").click()`))
	b.until(rows + ` === 500`)
}

// Everything can be reached with the keyboard.
func TestKeyboardNavigation(t *testing.T) {
	t.Parallel()
	url, _ := serve(t, watch(statustest.In("rehearsal failed", "production")), config.Server{})
	b := open(t)
	b.do(screens[0].use(), chromedp.Navigate(url))

	b.do(chromedp.KeyEvent(kb.Tab), chromedp.KeyEvent(kb.Enter))
	b.until(`document.activeElement.id === "main"`)
	for range 4 {
		b.do(chromedp.KeyEvent(kb.Tab))
	}
	if got := eval[string](b, `document.activeElement.innerText`); got != "all" {
		t.Fatalf("focused is %q", got)
	}

	b.do(chromedp.KeyEvent(kb.Tab), chromedp.KeyEvent(kb.End))
	readout := `document.querySelector("#readout").innerText`
	if got := eval[string](b, readout); got != "2026-07-31 14:02 UTC, verified, 1.2 GiB" {
		t.Errorf("at the end it reads %q", got)
	}
	for range 12 {
		b.do(chromedp.KeyEvent(kb.ArrowLeft))
	}
	damaged := "2026-07-31 02:02 UTC, damaged, 1.2 GiB"
	if got := eval[string](b, readout); got != damaged {
		t.Errorf("twelve before it reads %q", got)
	}

	b.refresh()
	got := eval[[]string](b, `[document.querySelector("#readout").innerText, document.activeElement.id]`)
	if !slices.Equal(got, []string{damaged, "lane-0"}) {
		t.Errorf("after a refresh it reads %q", got)
	}
}

// Without scripts, the page has the same content, and a reload updates it.
func TestWithoutScripts(t *testing.T) {
	t.Parallel()
	w := watch(statustest.Healthy("production"))
	url, _ := serve(t, w, config.Server{})
	b := open(t)
	b.do(command(emulation.SetScriptExecutionDisabled, emulation.SetScriptExecutionDisabledParams{Value: true}), chromedp.Navigate(url))

	text := func() string {
		t.Helper()
		got, err := chromedp.Run(b, chromedp.TextContent(chromedp.CSS("main")))
		if err != nil {
			t.Fatal(err)
		}
		return got
	}

	if got := text(); !strings.Contains(got, "can restore to 21 minutes ago") {
		t.Errorf("it reads %q", got)
	}

	w.becomes(statustest.In("no backup", "production"))
	b.do(chromedp.Reload())
	if got := text(); !strings.Contains(got, "there is no backup") {
		t.Errorf("it reads %q", got)
	}
}

// Markup in names is shown as text, and the content security policy allows no scripts in the page.
func TestMarkupIsShownAsText(t *testing.T) {
	t.Parallel()
	const hostile = `"'><script>document.title = "owned"</script><img src=x ` +
		`onerror="document.title = 'owned'"><svg onload="document.title = 'owned'">`
	c := statustest.In("one store down", hostile)
	c.Stores[0].Err, c.Members[0].Name, c.Members[0].Err, c.Members[0].Zone = hostile, hostile, hostile, hostile
	c.Troubles = []status.Trouble{{Time: statustest.Now, What: hostile, Err: hostile, Hint: advice.Prose(hostile)}}
	url, _ := serve(t, watch(c, statustest.Healthy("b")), config.Server{})
	b := open(t)
	b.do(chromedp.Navigate(url))
	b.do(chromedp.Click(chromedp.CSS("tbody a")))
	b.until(`document.querySelector("h1")?.innerText === ` + "`" + hostile + "`")
	b.refresh()
	if title := eval[string](b, `document.title`); strings.HasPrefix(title, "owned") || !strings.HasPrefix(title, hostile) {
		t.Errorf("the title is %q", title)
	}
	fits(b, "a page with hostile words")
}
