package page_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/cdp"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/page"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status/statustest"
)

const banner = `document.querySelector("[role=alert]").innerText`

// green lists the visible elements with a green text, background or top border.
const green = `[...document.querySelectorAll("main *")].filter((e) => {
  const style = getComputedStyle(e);
  return e.checkVisibility() && [style.color, style.backgroundColor, style.borderTopColor].some((colour) => {
    const [r, g, b] = colour.match(/[\d.]+/g).map(Number);
    return g > r && g > b;
  });
}).map((e) => e.tagName + "." + e.getAttribute("class"))`

// iconSource loads the tab's icon as a picture, under the page's policy, and returns its URL.
const iconSource = `(async () => {
  const icon = new Image();
  icon.src = document.querySelector("link[rel=icon]").href;
  await icon.decode();
  return icon.src;
})()`

// untilUnknown waits until the tab says "unknown", and checks that nothing on the page claims more.
func (b *tab) untilUnknown(name, why string) {
	b.t.Helper()
	b.until(`document.title === "` + name + `: unknown · etcdha"`)
	expect.Contains(b.t, eval[string](b, banner), why, "This is what was known on 2026-07-31 at 14:23:25 UTC.")
	expect.Equal(b.t, "green elements", eval[[]string](b, green), []string{})
	expect.Omits(b.t, eval[string](b, `document.body.innerText`), "Safe", "seconds ago")
	expect.Contains(b.t, eval[string](b, `document.querySelector(".headline, .fleet tbody").innerText`), "Unknown")

	icon, err := chromedp.Run(b, chromedp.Evaluate[string](iconSource, chromedp.EvalAwaitPromise))
	expect.NoError(b.t, err)
	expect.Contains(b.t, icon, "data:image/svg+xml")
}

func (b *tab) untilSafe() {
	b.t.Helper()
	b.until(`document.title.endsWith(" safe · etcdha") && document.readyState === "complete"`)
	expect.Equal(b.t, "the banner", eval[string](b, banner), "")
	expect.Contains(b.t, eval[string](b, `document.querySelector("link[rel=icon]").href`), "/safe.svg")
	if len(eval[[]string](b, green)) == 0 {
		b.t.Error("nothing is green")
	}
}

func TestStoppedDaemonMakesTheStateUnknown(t *testing.T) {
	t.Parallel()
	for name, w := range map[string]*watched{
		"production": watch(statustest.Healthy("production")),
		"2 clusters": watch(statustest.Healthy("production"), statustest.Healthy("staging")),
	} {
		url, stop := serve(t, w, config.Server{})
		b := open(t)
		b.do(chromedp.Navigate(url))
		b.untilSafe()

		stop()
		b.do(chromedp.Evaluate[chromedp.Void](`getSelection().selectAllChildren(document.querySelector("h1")); ` + comesBack))
		b.untilUnknown(name, "The daemon has stopped")
		b.do(chromedp.Evaluate[chromedp.Void](`getSelection().removeAllRanges()`))
		for _, sc := range []screen{screens[0], screens[3]} {
			b.do(sc.use())
			fits(b, "a page without its daemon")
			b.screenshot("unknown-" + strings.ReplaceAll(name, " ", "-") + "-" + sc.String())
		}

		serve(t, w, config.Server{Listen: strings.TrimPrefix(url, "https://")})
		b.do(chromedp.Evaluate[chromedp.Void](comesBack))
		b.untilSafe()
		b.ignoreFailedRequests()
	}
}

func TestFailingDaemonMakesTheStateUnknown(t *testing.T) {
	t.Parallel()
	for why, failure := range map[string]http.HandlerFunc{
		"timeout":         func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"502 Bad Gateway": func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no upstream", http.StatusBadGateway) },
	} {
		var fails atomic.Bool
		working := page.Handler(watch(statustest.Healthy("production")).fleet)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if fails.Load() {
				failure(w, r)
				return
			}
			working.ServeHTTP(w, r)
		}))
		t.Cleanup(server.Close)

		b := open(t)
		b.do(chromedp.Navigate(server.URL))
		fails.Store(true)
		b.do(chromedp.Evaluate[chromedp.Void](comesBack))
		b.untilUnknown("production", why)

		fails.Store(false)
		b.do(chromedp.Evaluate[chromedp.Void](comesBack))
		b.untilSafe()
		b.ignoreFailedRequests()
	}
}

func TestRemovedClusterLosesItsIcon(t *testing.T) {
	t.Parallel()
	w := watch(statustest.Healthy("production"), statustest.Healthy("staging"))
	url, _ := serve(t, w, config.Server{})
	b := open(t)
	b.do(chromedp.Navigate(url + "/cluster/staging"))

	w.becomes(statustest.Healthy("production"))
	b.refresh()
	expect.Contains(t, eval[string](b, `document.querySelector("link[rel=icon]").href`), "/unknown.svg")
	b.ignoreFailedRequests()
}

// A browser refuses the new self-signed certificate of a restarted daemon. The page says so, and its advice works.
func TestRestartWithANewCertificate(t *testing.T) {
	t.Parallel()
	strict, stopBrowser, err := startBrowser()
	expect.NoError(t, err)
	t.Cleanup(stopBrowser)

	b := openIn(t, strict)
	acceptCertificate := func(load chromedp.Action[chromedp.Void]) {
		_ = chromedp.Do(b, load) // fails, and shows the browser's warning
		b.until(`document.querySelector("#proceed-link") && document.readyState === "complete"`)
		b.do(chromedp.Evaluate[chromedp.Void](`document.querySelector("#proceed-link").click()`))
	}

	w := watch(statustest.Healthy("production"))
	url, stop := serve(t, w, config.Server{})
	acceptCertificate(chromedp.Navigate(url))
	b.untilSafe()

	stop()
	serve(t, w, config.Server{Listen: strings.TrimPrefix(url, "https://")})
	b.do(chromedp.Evaluate[chromedp.Void](comesBack))
	b.untilUnknown("production", "has restarted with a new certificate: reload the page")

	acceptCertificate(chromedp.Reload())
	b.untilSafe()
	b.heard() // the refused requests are expected
}

// hide minimizes the tab's window.
func (b *tab) hide() {
	b.t.Helper()
	window, err := cdp.Call(b, chromedp.FromContext(b).Target, cdpbrowser.GetWindowForTarget, cdpbrowser.GetWindowForTargetParams{})
	expect.NoError(b.t, err)
	b.do(command(cdpbrowser.SetWindowBounds, cdpbrowser.SetWindowBoundsParams{
		WindowID: window.WindowID, Bounds: &cdpbrowser.Bounds{WindowState: cdpbrowser.WindowStateMinimized},
	}))
	b.until(`document.hidden`)
}

func TestBackgroundTabKeepsAsking(t *testing.T) {
	t.Parallel()
	w := watch(statustest.Healthy("production"))
	url, _ := serve(t, w, config.Server{})
	b := open(t)
	b.do(chromedp.Navigate(url))
	b.hide()

	w.becomes(statustest.In("unreachable", "production"))
	b.until(`document.hidden && document.title === "production: danger · etcdha"`)
	expect.Contains(t, eval[string](b, `document.querySelector("link[rel=icon]").href`), "/danger.svg")
}

// Browsers freeze tabs in the background to save power.
func TestFrozenTabIsUnknown(t *testing.T) {
	t.Parallel()
	url, _ := serve(t, watch(statustest.Healthy("production")), config.Server{})
	b := open(t)
	b.do(chromedp.Navigate(url))

	b.do(command(cdppage.SetWebLifecycleState, cdppage.SetWebLifecycleStateParams{State: cdppage.SetWebLifecycleStateStateFrozen}))
	b.until(`document.title === "production: unknown · etcdha"`)
	b.do(command(cdppage.SetWebLifecycleState, cdppage.SetWebLifecycleStateParams{State: cdppage.SetWebLifecycleStateStateActive}))
	b.untilSafe()
}
