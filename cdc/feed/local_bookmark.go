package feed

// Bookmark returns the position up to which all events were returned. Call it after Next has
// returned nil. It is nil until reading has begun and a leader was known.
//
// The item belongs to the reader, like those of Next. Its ServerTime is the time at which nothing
// beyond the position existed. That may be long ago if reading took long. A replica without a
// leader doesn't advance it, because it doesn't hear of new entries.
func (l *Local) Bookmark() *Item {
	if l.c == nil || l.asOf.IsZero() {
		return nil
	}
	l.item = Item{Stamp: &l.c.stamp, Names: l.c.names, Bookmark: l.c.at, ServerTime: l.asOf, Sealed: l.c.sealed}
	return &l.item
}

// Buffered reports whether applied entries are left to read. They may contain no events.
func (l *Local) Buffered() bool { return l.c != nil && l.c.at.Index < l.applied }
