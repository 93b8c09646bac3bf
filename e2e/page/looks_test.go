package page_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

// contrast finds text whose contrast is below 4.5, or below 3 for large text, as WCAG 2 requires.
const contrast = `(() => {
  const rgba = (s) => { const n = s.match(/[\d.]+/g).map(Number); return [n[0], n[1], n[2], n[3] ?? 1]; };
  const over = (a, b) => [0, 1, 2].map((i) => a[i] * a[3] + b[i] * (1 - a[3])).concat(1);
  const light = (c) => [0, 1, 2].map((i) => c[i] / 255).map((v) => v <= 0.03928 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4)
    .reduce((sum, v, i) => sum + v * [0.2126, 0.7152, 0.0722][i], 0);
  const ground = (e) => {
    const layers = [];
    for (; e; e = e.parentElement) layers.push(rgba(getComputedStyle(e).backgroundColor));
    return layers.reverse().reduce((below, c) => over(c, below), [255, 255, 255, 1]);
  };
  const bad = [];
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  let seen = 0;
  while (texts.nextNode()) {
    const e = texts.currentNode.parentElement, style = getComputedStyle(e);
    if (!texts.currentNode.data.trim() || e.closest("title, script, style, .unseen") || !e.getClientRects().length) continue;
    seen++;
    const back = ground(e), text = over(rgba(e.closest("svg") ? style.fill : style.color), back);
    const [a, b] = [light(text), light(back)].sort((x, y) => y - x);
    const size = parseFloat(style.fontSize), large = size >= 24 || size >= 18.66 && style.fontWeight >= 700;
    const ratio = (a + 0.05) / (b + 0.05);
    if (ratio < (large ? 3 : 4.5)) bad.push(ratio.toFixed(2) + ": " + texts.currentNode.data.trim().slice(0, 40));
  }
  return seen ? bad : ["there is no text"];
})()`

// misaligned finds column headers of more than one line, and icons that are not beside the first line of their text.
const misaligned = `[
  ...[...document.querySelectorAll(".fleet thead th")].filter((th) => {
    const text = document.createRange();
    text.selectNodeContents(th);
    return innerWidth > 1000 && text.getClientRects().length > 1;
  }).map((th) => "header " + th.innerText),
  ...[...document.querySelectorAll(".mark > .icon, .stage > .icon")].filter((icon) => {
    const texts = document.createTreeWalker(icon.parentElement, NodeFilter.SHOW_TEXT), text = document.createRange();
    while (texts.nextNode() && !texts.currentNode.data.trim());
    text.selectNodeContents(texts.currentNode);
    const line = text.getClientRects()[0], box = icon.getBoundingClientRect();
    return line && box.height && Math.abs(line.top + line.height / 2 - box.top - box.height / 2) > 2.5;
  }).map((icon) => "icon of " + icon.parentElement.innerText),
]`

// pictured has the situations with a screenshot, because each takes a second.
var pictured = []string{"healthy", "fresh start", "quorum lost", "rehearsal failed", "audit failed",
	"overdue", "many members", "captured", "capture behind", "capture with a hole"}

// In every situation, the page fits the screen and has enough contrast, in both schemes and widths. Colours
// do not depend on the width.
func TestEverySituationCanBeRead(t *testing.T) {
	for _, sc := range []screen{screens[0], screens[3]} {
		t.Run(sc.String(), func(t *testing.T) {
			b := open(t)
			b.do(sc.use())
			w := watch()
			url, _ := serve(t, w, config.Server{})
			for _, situation := range statustest.Situations {
				w.becomes(situation.Cluster("production"))
				b.do(chromedp.Navigate(url))
				fits(b, situation.Name)
				told := eval[string](b, `document.querySelector(".verdict .mark").innerText`)
				if !strings.EqualFold(strings.TrimSpace(told), situation.Level.String()) {
					t.Errorf("%s is shown as %q, want %s", situation.Name, told, situation.Level)
				}
				if slices.Contains(pictured, situation.Name) {
					b.screenshot(strings.ReplaceAll(situation.Name, " ", "-") + "-" + sc.String())
				}
			}
		})
	}
}

func TestTheOverviewCanBeRead(t *testing.T) {
	url, _ := serve(t, watch(statustest.Many(60)...), config.Server{})
	for _, sc := range screens {
		t.Run(sc.String(), func(t *testing.T) {
			b := open(t)
			b.do(sc.use(), chromedp.Navigate(url))
			fits(b, "the overview")
			b.screenshot("overview-" + sc.String())
		})
	}
}

// The page fits the screen even if a name or an error is one long word.
func TestLongWordsFit(t *testing.T) {
	long := strings.Repeat("long", 60)
	c := statustest.In("quorum lost", long)
	c.Err, c.Members[0].Name, c.Members[0].Zone, c.Stores[0].Name, c.Stores[0].URL, c.Active = long, long, long, long, long, long
	c.Jobs[0].Last.Summary, c.Certificates[0].Name = long, long
	c.Captures = []status.Capture{{Store: long, Err: long, Refused: true}}
	w := watch(c)
	url, _ := serve(t, w, config.Server{})
	b := open(t)
	b.do(screens[2].use(), chromedp.Navigate(url))
	fits(b, "a cluster with long words")
	w.becomes(c, statustest.Healthy("b"))
	b.do(chromedp.Navigate(url))
	fits(b, "an overview with long words")
}

// The backups of a cluster's first half hour do not cover each other.
func TestFirstBackupsCanBeToldApart(t *testing.T) {
	c := statustest.In("never proven", "production")
	c.Stores = c.Stores[:1]
	s := &c.Stores[0]
	s.Backups, s.History = s.Backups[:30], nil
	for i := range s.Backups {
		s.Backups[i].Started = statustest.Now.Add(time.Duration(i-30) * time.Minute)
		s.Backups[i].Finished = s.Backups[i].Started.Add(time.Second)
	}

	url, _ := serve(t, watch(c), config.Server{})
	b := open(t)
	b.do(screens[0].use(), chromedp.Navigate(url))
	const apart = `[...document.querySelectorAll(".lane use")].map((m) => m.getBoundingClientRect())
		.filter((r, i, all) => i === 0 || all[i - 1].right < r.left).length`
	expect.Equal(t, "separate marks", eval[int](b, apart), 30)
	fits(b, "the first backups")
	b.screenshot("first-backups")
}

// fits reports elements that are wider than the screen or misaligned, and text with low contrast.
func fits(b *tab, what string) {
	b.t.Helper()
	if wide := eval[int](b, `document.documentElement.scrollWidth - document.documentElement.clientWidth`); wide > 0 {
		b.t.Errorf("%s is %d pixels wider than the screen, by %v", what, wide,
			eval[[]string](b, `[...document.querySelectorAll("main *")].filter((e) => e.getBoundingClientRect().right > `+
				`document.documentElement.clientWidth + 1 && !e.closest(".scroll, svg")).slice(0, 5).map((e) => e.tagName + "." + e.className)`))
	}
	for _, bad := range eval[[]string](b, misaligned) {
		b.t.Errorf("%s: misaligned %s", what, bad)
	}
	for _, bad := range eval[[]string](b, contrast) {
		b.t.Errorf("%s: contrast %s", what, bad)
	}
}
