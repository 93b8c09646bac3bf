package daemon

import (
	"errors"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cronjobs/config"
)

// multiError prints several errors, one per line, after a title.
type multiError struct {
	title  string
	errors error // its message has one line per error
}

func (e *multiError) Error() string {
	return e.title + ":\n  " + strings.ReplaceAll(e.errors.Error(), "\n", "\n  ")
}

func (e *multiError) Unwrap() error { return e.errors }

// Titled adds a title line to an error that holds several configuration errors. It returns any other error unchanged.
func Titled(err error) error {
	all, ok := errors.AsType[config.Errors](err)
	if _, hasTitle := errors.AsType[*multiError](err); hasTitle || !ok || len(all) < 2 {
		return err
	}
	return &multiError{all[0].File + " has " + english.Plural(len(all), "error", ""), err}
}
