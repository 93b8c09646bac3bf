package remote

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
)

// Files transfers the files of a host.
type Files interface {
	TempDir(ctx context.Context, name string) error
	Read(ctx context.Context, at Chunk) (Chunk, error)
	Write(ctx context.Context, c Chunk) error
}

// TempDir creates an empty directory that is removed when the connection ends. It first removes anything that an earlier
// connection has left at that path.
func (c *Conn) TempDir(ctx context.Context, name string) error {
	return c.call(ctx, "TempDir", name, new(bool))
}

// TempDir implements [Conn.TempDir].
func (s *server) TempDir(name string, _ *bool) error {
	s.running.Lock()
	defer s.running.Unlock()
	s.tempDirs = append(s.tempDirs, name)
	return errors.Join(os.RemoveAll(name), os.Mkdir(name, 0o700))
}

// A Chunk is a part of a file.
type Chunk struct {
	File        string
	Offset, End int64

	// Data holds the bytes from Offset to End, without trailing zeros. This saves traffic, because most of a WAL file can
	// be unused.
	Data []byte
}

// chunkSize is the size of a [Chunk] in bytes. Even a slow link transfers a chunk well within [idleTimeout].
const chunkSize = 1 << 20

// window is the number of chunks that share a round trip. It is more than ssh lets travel at once, so the link limits a copy.
const window = 8

// Read returns the chunk of the file at.File that starts at at.Offset.
func (c *Conn) Read(ctx context.Context, at Chunk) (chunk Chunk, _ error) {
	err := c.call(ctx, "Read", at, &chunk)
	return chunk, err
}

// Write writes a chunk. The chunk at offset 0 truncates the file at its end, and later chunks may follow in any order. A new file
// is readable only by root.
func (c *Conn) Write(ctx context.Context, chunk Chunk) error {
	return c.call(ctx, "Write", chunk, new(bool))
}

// Copy copies the file source to the new file target, and creates the target's directory. Between two hosts, the data
// passes through this process, so the hosts need no login to each other.
func Copy(ctx context.Context, to Files, target string, from Files, source string) error {
	if c, isConn := to.(*Conn); isConn && to == from {
		return c.call(ctx, "Copy", [2]string{target, source}, new(bool))
	}

	read := func(at Chunk) (Chunk, error) { return from.Read(ctx, at) }
	return copyChunks(func(c Chunk) error { return to.Write(ctx, c) }, target, read, source)
}

// Send writes data from this process to the new file target on a host.
func Send(ctx context.Context, to Files, target string, data io.ReaderAt) error {
	read := func(at Chunk) (Chunk, error) { return readChunk(data, at) }
	return copyChunks(func(c Chunk) error { return to.Write(ctx, c) }, target, read, "")
}

// Copy implements [Copy] within the host.
func (s *server) Copy(names [2]string, _ *bool) error {
	return copyChunks(func(c Chunk) error { return s.Write(c, nil) }, names[0], readFile, names[1])
}

// copyChunks copies the file source to the file target. A short chunk marks the end of the file.
func copyChunks(write func(Chunk) error, target string, read func(Chunk) (Chunk, error), source string) error {
	// The first chunk travels alone, because it truncates the target.
	first, err := read(Chunk{File: source})
	if err != nil {
		return err
	}
	first.File = target
	if err := write(first); err != nil || first.End < chunkSize {
		return err
	}

	for offset := int64(chunkSize); ; offset += window * chunkSize {
		chunks := make([]Chunk, window)
		err := fail.Together(window, func(i int) (err error) {
			chunks[i], err = read(Chunk{File: source, Offset: offset + int64(i)*chunkSize})
			chunks[i].File = target
			return err
		})
		if err != nil {
			return err
		}

		last := slices.IndexFunc(chunks, func(c Chunk) bool { return c.End < c.Offset+chunkSize })
		if last >= 0 {
			chunks = chunks[:last+1]
		}
		if err := fail.Together(len(chunks), func(i int) error { return write(chunks[i]) }); err != nil || last >= 0 {
			return err
		}
	}
}

// Read implements [Conn.Read].
func (*server) Read(at Chunk, c *Chunk) (err error) {
	*c, err = readFile(at)
	return err
}

func readFile(at Chunk) (Chunk, error) {
	f, err := os.Open(at.File)
	if err != nil {
		return Chunk{}, err
	}
	defer f.Close()
	return readChunk(f, at)
}

func readChunk(f io.ReaderAt, at Chunk) (Chunk, error) {
	data := make([]byte, chunkSize)
	n, err := f.ReadAt(data, at.Offset)
	if err != nil && !errors.Is(err, io.EOF) {
		return Chunk{}, err
	}
	return Chunk{Offset: at.Offset, End: at.Offset + int64(n), Data: bytes.TrimRight(data[:n], "\x00")}, nil
}

// Write implements [Conn.Write].
func (s *server) Write(c Chunk, _ *bool) error {
	s.running.Lock()
	defer s.running.Unlock()

	if err := os.MkdirAll(filepath.Dir(c.File), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(c.File, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}

	return errors.Join(writeChunk(f, c), f.Close())
}

func writeChunk(f *os.File, c Chunk) error {
	if _, err := f.WriteAt(c.Data, c.Offset); err != nil {
		return err
	}

	info, err := f.Stat()
	if err != nil {
		return err
	}
	if c.Offset > 0 && info.Size() >= c.End { // a later chunk may have come first
		return nil
	}
	return f.Truncate(c.End)
}
