package main

import (
	"context"
	"sync"
)

const (
	changeSize  = 1 << 10 // bytes of the value of each change
	changedKeys = 100_000 // the changes cycle through these keys
)

// base is the data before the changes. It is small, so that the changes dominate the measurement.
var base = shape{keys: 2000, valueSize: changeSize}

// changedKey returns the key of change i, which base does not have.
func changedKey(i int) []byte { return key("", 2*base.keys+i%changedKeys) }

// changedValues are generated once, so that this takes no CPU time during a measurement. They repeat only after many zstd frames.
var changedValues = sync.OnceValue(func() (values [][]byte) {
	for i := range 8192 {
		values = append(values, value(0, i, changeSize))
	}
	return values
})

// changedValue returns the value of change i.
func changedValue(i int) []byte { return changedValues()[i%len(changedValues())] }

// change writes the first changes, one after the other.
func (m *member) change(ctx context.Context, changes int) error {
	for i := range changes {
		if _, err := m.client.Put(ctx, string(changedKey(i)), string(changedValue(i))); err != nil {
			return err
		}
	}
	return nil
}
