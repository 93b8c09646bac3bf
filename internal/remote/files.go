package remote

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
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

// Read returns the chunk of the file at.File that starts at at.Offset.
func (c *Conn) Read(ctx context.Context, at Chunk) (chunk Chunk, _ error) {
	err := c.call(ctx, "Read", at, &chunk)
	return chunk, err
}

// Write writes a chunk, and truncates the file at the end of the chunk. A new file is readable only by root.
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

// copyChunks copies the file source to the file target, one chunk at a time. A short chunk marks the end of the file.
func copyChunks(write func(Chunk) error, target string, read func(Chunk) (Chunk, error), source string) error {
	for offset := int64(0); ; offset += chunkSize {
		c, err := read(Chunk{File: source, Offset: offset})
		if err != nil {
			return err
		}
		c.File = target
		if err := write(c); err != nil || c.End < offset+chunkSize {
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

	_, err = f.WriteAt(c.Data, c.Offset)
	return errors.Join(err, f.Truncate(c.End), f.Close())
}
