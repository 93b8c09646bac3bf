package file

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/storage"
)

// Now returns the time that the file system gives to a new file. On a network
// share it is the time of the server.
func (s *Store) Now(ctx context.Context) (time.Time, error) {
	at, err := s.newest(ctx)
	if err != nil {
		return time.Time{}, fmt.Errorf("cannot get the store's time: %w", err)
	}
	return at, nil
}

// newest returns the time of a new temporary file. It starts a Put and never
// commits it, so that Leftovers finds what a crash leaves. It writes one byte,
// because a network client may date an empty file by its own clock.
func (s *Store) newest(ctx context.Context) (time.Time, error) {
	if err := ctx.Err(); err != nil {
		return time.Time{}, err
	}
	w, err := s.begin(storage.ProbePrefix + "clock")
	if err != nil {
		return time.Time{}, err
	}
	defer s.end(w)
	if _, err := w.Write([]byte{0}); err != nil {
		return time.Time{}, err
	}
	if err := s.sync(w.file); err != nil { // without it, a network client may not have sent the byte yet
		return time.Time{}, writeError(err)
	}
	fi, err := w.file.Stat()
	if err != nil {
		return time.Time{}, unavailable(err)
	}
	return fi.ModTime(), nil
}
