package manual

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

var (
	relativeLink = regexp.MustCompile(`\]\(([^):]+)\)`)
	punctuation  = regexp.MustCompile(`[^\w -]`)
)

// CheckLinks returns an error for each relative link of a page that leads nowhere.
func CheckLinks(tree fs.FS, page string) error {
	text, err := fs.ReadFile(tree, page)
	errs := []error{err}
	for _, link := range relativeLink.FindAllStringSubmatch(string(text), -1) {
		target := path.Join(path.Dir(page), link[1])
		if strings.HasPrefix(link[1], "#") {
			target = page + link[1]
		}
		if err := Find(tree, target); err != nil {
			errs = append(errs, fmt.Errorf("%s links to %s: %w", page, link[1], err))
		}
	}
	return errors.Join(errs...)
}

// Find returns an error unless a target exists: a file, or a heading such as "docs/backup.md#connect".
func Find(tree fs.FS, target string) error {
	file, anchor, _ := strings.Cut(target, "#")
	if _, err := fs.Stat(tree, file); err != nil || anchor == "" {
		return err
	}
	text, err := fs.ReadFile(tree, file)
	if err != nil {
		return err
	}
	for _, match := range element.FindAllStringSubmatch(string(text), -1) {
		// GitHub forms anchors in this way.
		if anchor == strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(match[1]), ""), " ", "-") {
			return nil
		}
	}
	return fmt.Errorf("%s has no heading %q", file, anchor)
}
