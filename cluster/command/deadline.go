package command

import "github.com/zankv/zankv/cdc/event"

// Earlier says which deadlines were computed from a wrong time, and corrects them.
type Earlier struct {
	// Wrong reports whether a deadline that was written at this version is wrong.
	Wrong func(event.Version) bool
	By    int64 // ms
}

// moved returns the corrected deadline. One that has passed becomes the next millisecond, so that the
// key ends as any other does, here and in other clusters.
func (e *Earlier) moved(deadline, now int64) int64 { return max(deadline-e.By, now+1) }

// MoveExpiry emits the correction of a live key's deadline, if that is wrong. The new deadline has a
// new version. MoveExpiry doesn't use Args, Spec and Reply.
func (c *Context) MoveExpiry(key []byte, e *Earlier) error {
	r, err := c.look(key)
	if err == nil && r.live && r.ExpireAt != 0 && e.Wrong(r.ExpiryVersion) {
		c.emitExpiry(key, r, e.moved(r.ExpireAt, c.Now))
	}
	return err
}

// MoveFieldExpiry is MoveExpiry for a field of a hash.
func (c *Context) MoveFieldExpiry(key, field []byte, e *Earlier) error {
	r, err := c.look(key)
	if err != nil || !r.live || r.Type != event.TypeHash {
		return err
	}
	f, found, err := c.element(key, r, field)
	if err != nil || !found || f.Score == 0 || !e.Wrong(f.Version) {
		return err
	}
	m := c.change(event.OpHSet, key, r)
	putField(m, field, c.hold(f.Value), &f, true, e.moved(int64(f.Score), c.Now))
	c.emitChange(m)
	return nil
}
