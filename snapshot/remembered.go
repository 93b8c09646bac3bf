package snapshot

import "sync"

// ListOnce makes the catalog and its later copies list each directory only once. It is meant for a command that asks several questions
// and then ends. The catalog no longer notices what other processes store, until ListOnce is called again. The checks before a
// deletion always list anew.
func (c *Catalog) ListOnce() {
	if c.remembered == nil {
		c.remembered = new(rememberedListings)
	}
	c.remembered.forget()
}

// rememberedListings holds the listings of one store. A nil pointer remembers nothing.
type rememberedListings struct {
	byPrefix sync.Map // maps a listingKey to a slice, which is never modified
}

// listingKey identifies a listing by its prefix, and by the type of its elements.
type listingKey[T any] string

// remember returns the remembered listing of a prefix, or else calls list.
func remember[T any](r *rememberedListings, prefix string, list func() ([]T, error)) ([]T, error) {
	if r == nil {
		return list()
	}
	if listed, ok := r.byPrefix.Load(listingKey[T](prefix)); ok {
		return listed.([]T), nil
	}

	listed, err := list()
	if err == nil {
		r.byPrefix.Store(listingKey[T](prefix), listed)
	}
	return listed, err
}

// forget makes the next listings ask the store.
func (r *rememberedListings) forget() {
	if r != nil {
		r.byPrefix.Clear()
	}
}
