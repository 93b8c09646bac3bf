package remote

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
)

// TempDir makes an empty directory that is removed when the connection ends. It removes what an earlier connection has left there.
func (c *Conn) TempDir(ctx context.Context, name string) error {
	return c.call(ctx, "TempDir", name, new(bool))
}

// TempDir implements [Conn.TempDir].
func (s *server) TempDir(name string, _ *bool) error {
	s.running.Lock()
	defer s.running.Unlock()
	s.temporary = append(s.temporary, name)
	return errors.Join(os.RemoveAll(name), os.Mkdir(name, 0o700))
}

// A Chunk is a part of a file.
type Chunk struct {
	File        string
	Offset, End int64
	Data        []byte // without the zeros up to End: most of a WAL file can be unused
}

// chunkSize passes a slow link well within [silence].
const chunkSize = 1 << 20

// WriteFile writes a small file that only root can read.
func (c *Conn) WriteFile(ctx context.Context, name string, data []byte) error {
	return c.call(ctx, "Write", Chunk{File: name, End: int64(len(data)), Data: data}, new(bool))
}

// Copy copies a file to a new one, whose directory it makes. Between two hosts, the data pass through this process: they need no login to each other.
func Copy(ctx context.Context, to *Conn, target string, from *Conn, source string) error {
	if to == from {
		return to.call(ctx, "Copy", [2]string{target, source}, new(bool))
	}
	read := func(at Chunk, c *Chunk) error { return from.call(ctx, "Read", at, c) }
	write := func(c Chunk, _ *bool) error { return to.call(ctx, "Write", c, new(bool)) }
	return copyChunks(write, target, read, source)
}

// Send writes data of this process to a new file.
func (c *Conn) Send(ctx context.Context, target string, data io.ReaderAt) error {
	read := func(at Chunk, chunk *Chunk) error { return readChunk(data, at, chunk) }
	write := func(chunk Chunk, _ *bool) error { return c.call(ctx, "Write", chunk, new(bool)) }
	return copyChunks(write, target, read, "")
}

// Copy implements [Copy] within the host.
func (s *server) Copy(names [2]string, _ *bool) error {
	return copyChunks(s.Write, names[0], s.Read, names[1])
}

func copyChunks(write func(Chunk, *bool) error, target string, read func(Chunk, *Chunk) error, source string) error {
	for offset := int64(0); ; offset += chunkSize {
		var c Chunk
		if err := read(Chunk{File: source, Offset: offset}, &c); err != nil {
			return err
		}
		c.File = target
		if err := write(c, nil); err != nil || c.End < offset+chunkSize {
			return err
		}
	}
}

// Read returns the chunk at an offset.
func (s *server) Read(at Chunk, c *Chunk) error {
	f, err := os.Open(at.File)
	if err != nil {
		return err
	}
	defer f.Close()
	return readChunk(f, at, c)
}

func readChunk(f io.ReaderAt, at Chunk, c *Chunk) error {
	data := make([]byte, chunkSize)
	n, err := f.ReadAt(data, at.Offset)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	*c = Chunk{Offset: at.Offset, End: at.Offset + int64(n), Data: bytes.TrimRight(data[:n], "\x00")}
	return nil
}

// Write makes a chunk the end of its file.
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
