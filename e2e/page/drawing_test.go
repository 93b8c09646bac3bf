package page_test

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"
)

// misplaced finds text of a picture that leaves the page, or covers other text.
const misplaced = `(() => {
  const page = document.querySelector(".page").getBoundingClientRect();
  const texts = [...document.querySelectorAll("text")].map((e) => [e.lastChild.data, e.getBoundingClientRect()]);
  const bad = texts.filter(([, r]) => r.left < page.left + 4 || r.right > page.right - 4 || r.bottom > page.bottom)` +
	`.map(([s]) => "outside: " + s);
  texts.forEach(([s, a], i) => texts.slice(i + 1).forEach(([other, b]) => {
    if (a.left < b.right - 1 && b.left < a.right - 1 && a.top < b.bottom - 3 && b.top < a.bottom - 3) bad.push(s + " covers " + other);
  }));
  return texts.length ? bad : ["there is no text"];
})()`

// The pictures of etcdha topology can be read, whatever the names in them.
func TestDrawings(t *testing.T) {
	files, err := filepath.Glob("../../audit/drawing/testdata/*.svg")
	if err != nil || len(files) == 0 {
		t.Fatalf("no pictures: %v", err)
	}
	b := open(t)
	for _, file := range files {
		picture, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		b.do(screens[0].use(), chromedp.Navigate("data:image/svg+xml;base64,"+base64.StdEncoding.EncodeToString(picture)))
		for _, bad := range eval[[]string](b, misplaced) {
			t.Errorf("%s: %s", filepath.Base(file), bad)
		}
	}
}
