package snapshot

import (
	"io"

	"github.com/etcdha/etcdha/internal/fail"
)

// The size and number of the buffers that copyAhead uses.
const (
	readAheadSize    = 256 << 10
	readAheadBuffers = 3
)

// copyAhead is like [io.Copy], but reads and writes concurrently. This saves time, because decrypting and decompressing
// a snapshot takes about as long as hashing and writing it.
func copyAhead(w io.Writer, r io.Reader) error {
	free := make(chan []byte, readAheadBuffers)
	full := make(chan []byte, readAheadBuffers)
	for range readAheadBuffers {
		free <- make([]byte, readAheadSize)
	}

	var readErr error // set before the channel of filled buffers is closed
	go func() {
		defer close(full)
		defer fail.Catch(&readErr)

		for buf := range free {
			n, err := r.Read(buf)
			full <- buf[:n]
			if err != nil {
				readErr = err
				return
			}
		}
	}()

	var writeErr error
	for buf := range full {
		if writeErr == nil {
			_, writeErr = w.Write(buf)
			if writeErr != nil {
				close(free) // stops the reading goroutine
				continue
			}
			free <- buf[:readAheadSize]
		}
	}

	if writeErr != nil {
		return writeErr
	}
	if readErr == io.EOF { //nolint:errorlint // a wrapped io.EOF is a failure
		return nil
	}
	return readErr
}
