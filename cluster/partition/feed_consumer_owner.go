package partition

import (
	"errors"

	"github.com/zankv/zankv/cdc/event"
)

// ErrNotOwner means that somebody else has registered a consumer; nothing was changed.
var ErrNotOwner = errors.New("a read-only user may change only the consumers that it has registered")

// Holder is who changes a consumer. The zero Holder may change any, and becomes the owner of none.
type Holder struct {
	// Name becomes the owner of the consumers that it registers.
	Name string
	// Confined restricts it to its own consumers.
	Confined bool
}

// ownerAfter returns a consumer's owner after the change. Earlier releases stored no owners. Their consumers
// must keep working, so each goes to the first who moves it.
func (c *ConsumerChange) ownerAfter(at consumerMove) (string, error) {
	registered, removes := !at.position.IsZero(), c.Position.IsZero()
	switch {
	case !removes && (!registered || at.owner == ""):
		return c.By.Name, nil
	case registered && c.By.Confined && at.owner != c.By.Name:
		return "", ErrNotOwner
	case removes:
		return "", nil
	}
	return at.owner, nil
}

// consumerOwner returns a consumer's owner in the store, or "".
func (a *applier) consumerOwner(id string) (string, error) {
	name, _, err := a.store.OwnValue(nil, event.OwnConsumerOwner, []byte(id))
	return string(name), err
}
