package main

import (
	"bytes"
	"context"
	"io"
	"iter"
	"net"
	"sync"
	"time"

	"github.com/etcdha/etcdha/storage"
)

// memoryStore holds a log in memory. A store on disk would be slower, because it syncs each segment.
type memoryStore struct{ objects sync.Map }

func (m *memoryStore) String() string { return "memory" }

func (m *memoryStore) Put(_ context.Context, key string, r io.Reader) error {
	data, err := io.ReadAll(r)
	m.objects.Store(key, data)
	return err
}

func (m *memoryStore) Open(_ context.Context, key string) (io.ReadCloser, error) {
	data, ok := m.objects.Load(key)
	if !ok {
		return nil, storage.ErrNotExist
	}
	return io.NopCloser(bytes.NewReader(data.([]byte))), nil
}

func (m *memoryStore) Delete(_ context.Context, key string) error {
	m.objects.Delete(key)
	return nil
}

// List yields all objects in any order, which is enough for one log.
func (m *memoryStore) List(context.Context, string) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) {
		m.objects.Range(func(key, data any) bool {
			return yield(storage.Object{Key: key.(string), Size: int64(len(data.([]byte)))}, nil)
		})
	}
}

func (m *memoryStore) copyTo(ctx context.Context, to storage.Store) error {
	for key, data := range m.objects.Range {
		if err := to.Put(ctx, key.(string), bytes.NewReader(data.([]byte))); err != nil {
			return err
		}
	}
	return nil
}

// roundTrip is the simulated network delay to a remote store.
const roundTrip = 30 * time.Millisecond

// forwardSlowly connects the clients of l to a server, and delays each request, until l is closed.
func forwardSlowly(l net.Listener, address string) {
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer client.Close()
			server, err := net.Dial("tcp", address)
			if err != nil {
				return
			}
			defer server.Close()
			go func() { _, _ = io.Copy(client, server) }() // the client reports a broken connection
			_, _ = io.Copy(delayed{server}, client)
		}()
	}
}

type delayed struct{ io.Writer }

func (d delayed) Write(p []byte) (int, error) {
	time.Sleep(roundTrip)
	return d.Writer.Write(p)
}
