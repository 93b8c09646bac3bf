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
	at, err := s.newFileTime(ctx)
	if err != nil {
		return time.Time{}, fmt.Errorf("cannot get the store's time: %w", err)
	}
	return at, nil
}

// newFileTime returns the modification time of a new temporary file. It creates the file in the same way as Put, so
// that Leftovers finds the file after a crash. It writes one byte, because a network file system may stamp an empty
// file with the client's time.
func (s *Store) newFileTime(ctx context.Context) (time.Time, error) {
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

	// Sync so that a network file system sends the byte to the server.
	if err := s.sync(w.file); err != nil {
		return time.Time{}, writeError(err)
	}

	fi, err := w.file.Stat()
	if err != nil {
		return time.Time{}, unavailable(err)
	}
	return fi.ModTime(), nil
}
