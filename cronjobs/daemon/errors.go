package daemon

import (
	"errors"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cronjobs/config"
)

// severalError prints several errors, one per line, after a title.
type severalError struct {
	title  string
	errors error // its message has one line per error
}

func (e *severalError) Error() string {
	return e.title + ":\n  " + strings.ReplaceAll(e.errors.Error(), "\n", "\n  ")
}

func (e *severalError) Unwrap() error { return e.errors }

// Titled adds a title line to an error that holds several configuration errors. It returns any other error unchanged.
func Titled(err error) error {
	all, ok := errors.AsType[config.Errors](err)
	if _, hasTitle := errors.AsType[*severalError](err); hasTitle || !ok || len(all) < 2 {
		return err
	}
	return &severalError{all[0].File + " has " + english.Plural(len(all), "error", ""), err}
}
