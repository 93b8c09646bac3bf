// Package page tests the daemon's page in a real browser, headless Chromium.
package page_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/audits"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/page"
	"github.com/etcdha/etcdha/cronjobs/server"
	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

// screenshots is the directory of the screenshots, which git ignores.
var screenshots = filepath.Join("..", "..", "bin", "screenshots")

// browser is one Chromium. Each test has its own tab.
var browser context.Context

func TestMain(m *testing.M) {
	if err := os.MkdirAll(screenshots, 0o755); err != nil {
		need.Suite().Fatal(err)
	}

	ctx, stop, err := startBrowser(chromedp.IgnoreCertErrors)
	if err != nil {
		need.Suite().Fatal(err)
	}
	defer stop()

	browser = ctx
	e2etest.Main(m)
}

func startBrowser(more ...chromedp.ExecAllocatorOption) (ctx context.Context, stop func(), err error) {
	chromium := need.OneOf(need.Suite(), "test-page", "chromium", "chromium-browser", "google-chrome")
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(chromium), chromedp.Flag("hide-scrollbars", false),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")) // no requests to other hosts
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // Chromium does not run as root with a sandbox
	}

	allocator, cancel := chromedp.NewExecAllocator(context.Background(), append(options, more...)...)
	ctx, _ = chromedp.NewContext(allocator)
	if err := chromedp.Do(ctx); err != nil {
		cancel()
		return nil, nil, fmt.Errorf("start chromium: %w", err)
	}
	return ctx, cancel, nil
}

// watched is a fleet that can change while a page is open.
type watched struct {
	mu       sync.Mutex
	clusters []status.Cluster
}

func watch(clusters ...status.Cluster) *watched { return &watched{clusters: clusters} }

func (w *watched) fleet() status.Fleet {
	w.mu.Lock()
	defer w.mu.Unlock()
	return statustest.Fleet(w.clusters...)
}

func (w *watched) becomes(clusters ...status.Cluster) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.clusters = clusters
}

// serve serves the page as the daemon does, with its policy and over TLS. It returns the address, and a
// function that stops the server.
func serve(t *testing.T, w *watched, at config.Server) (url string, stop func()) {
	t.Helper()
	fine := func() error { return nil }
	o := server.Options{
		Config: at, Page: page.Handler(w.fleet), Metrics: http.NotFoundHandler(),
		Ready: fine, Healthy: fine, Now: time.Now, Log: slog.New(slog.DiscardHandler),
	}
	if o.Config.Listen == "" {
		o.Config.Listen = "127.0.0.1:0"
	}

	l, err := server.Listen(o)
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- server.Serve(ctx, l, o) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return "https://" + l.Addr().String(), stop
}

// tab is a tab of the browser, with the errors that it has reported.
type tab struct {
	context.Context
	t          *testing.T
	mu         sync.Mutex
	complaints []string
}

// open opens a tab. The test fails if the tab has reported errors at the end.
func open(t *testing.T) *tab {
	t.Helper()
	return openIn(t, browser)
}

func openIn(t *testing.T, browser context.Context) *tab {
	t.Helper()
	ctx, cancel := chromedp.NewContext(browser)
	ctx, stop := context.WithTimeout(ctx, 10*time.Minute)
	b := &tab{Context: ctx, t: t}
	if err := chromedp.Listen(ctx, b.hear); err != nil {
		t.Fatal(err)
	}
	b.do(command(audits.Enable, cdp.Empty{}))
	t.Cleanup(func() {
		for _, c := range b.heard() {
			t.Errorf("the browser complains: %s", c)
		}
		stop()
		cancel()
	})
	return b
}

func (b *tab) hear(event any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch e := event.(type) {
	case *runtime.EventConsoleAPICalled:
		b.complaints = append(b.complaints, fmt.Sprintf("console %s with %d arguments", e.Type, len(e.Args)))
	case *runtime.EventExceptionThrown:
		b.complaints = append(b.complaints, "exception: "+e.ExceptionDetails.Text)
	case *log.EventEntryAdded:
		b.complaints = append(b.complaints, fmt.Sprintf("%s %s: %s %s", e.Entry.Source, e.Entry.Level, e.Entry.Text, e.Entry.URL))
	case *audits.EventIssueAdded:
		if e.Issue.Code == audits.InspectorIssueCodeContentSecurityPolicyIssue {
			b.complaints = append(b.complaints, "policy: "+e.Issue.Details.ContentSecurityPolicyIssueDetails.ViolatedDirective)
		}
	}
}

// heard returns and clears the reported errors.
func (b *tab) heard() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := b.complaints
	b.complaints = nil
	return c
}

// ignoreFailedRequests clears the reported errors, and fails the test for each one that is not about a failed request.
func (b *tab) ignoreFailedRequests() {
	b.t.Helper()
	for _, c := range b.heard() {
		if !strings.HasPrefix(c, "network error: ") {
			b.t.Errorf("the browser complains: %s", c)
		}
	}
}

// refresh makes the page ask the daemon now, and waits until it shows the answer.
func (b *tab) refresh() {
	b.t.Helper()
	b.do(chromedp.Evaluate[chromedp.Void](`window.old = document.querySelector("#main"); ` + comesBack))
	b.until(`document.querySelector("#main") !== window.old`)
}

func (b *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	if err := chromedp.Do(b, steps...); err != nil {
		b.t.Fatal(err)
	}
}

// command is a command of the DevTools protocol.
func command[P, R any](c cdp.Command[P, R], params P) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, c, params)
		return err
	})
}

// eval returns the value of an expression in the page.
func eval[T any](b *tab, expression string) T {
	b.t.Helper()
	v, err := chromedp.Run(b, chromedp.Evaluate[T](expression))
	if err != nil {
		b.t.Fatalf("%s: %v", expression, err)
	}
	return v
}

// until waits until an expression is true in the current page or the next one.
func (b *tab) until(expression string) {
	b.t.Helper()
	const describe = `location.href + "\n" + document.body?.innerText.slice(0, 1000)`
	err := wait.For(b, time.Minute, func(ctx context.Context) error {
		seen, err := chromedp.Run(ctx, chromedp.Evaluate[string]("("+expression+`) ? "" : `+describe))
		if err != nil {
			return err
		}
		return wait.That(seen == "", "%s", seen)
	})
	if err != nil {
		b.t.Fatalf("wait for %s: %v", expression, err)
	}
}

// screen is a colour scheme and a width.
type screen struct {
	scheme string
	width  int64
}

var screens = []screen{{"light", 1280}, {"dark", 1280}, {"light", 360}, {"dark", 360}}

func (s screen) String() string { return fmt.Sprintf("%s-%d", s.scheme, s.width) }

func (s screen) use() chromedp.Action[chromedp.Void] {
	mobile := func(p *emulation.SetDeviceMetricsOverrideParams, _ *emulation.SetTouchEmulationEnabledParams) {
		p.Mobile = s.width < 600
	}
	return chromedp.Steps(
		chromedp.EmulateViewport(s.width, 900, mobile),
		command(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: s.scheme}},
		}),
	)
}

func (b *tab) screenshot(name string) {
	b.t.Helper()
	picture, err := chromedp.Run(b, chromedp.FullScreenshot(100))
	if err != nil {
		b.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(screenshots, name+".png"), picture, 0o644); err != nil {
		b.t.Fatal(err)
	}
}
