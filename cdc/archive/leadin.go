package archive

import (
	"errors"
	"io"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// leadIn lets a stream pass damage on the way to its place. The place of an idle partition may lie many
// segments back, and these may be in cold storage. A later line proves by its chain that no event
// after the place was among the damaged bytes. Without that proof, the damage is the stream's error.
type leadIn struct {
	damage error // the first since the last proof
}

// skips notes an error, and reports whether the stream may look for a proof behind it.
func (in *leadIn) skips(err error) bool {
	e, ok := errors.AsType[*changefeed.Error](err)
	if !ok || unavailable(err) || e.Code != changefeed.CodeCorrupt && e.Code != changefeed.CodeSourceDown {
		return false
	}
	if in.damage == nil {
		in.damage = err
	}
	return true
}

// passed takes a valid line that the stream doesn't return.
func (in *leadIn) passed(l *event.Line, at *place) {
	if last, chain := lastEvent(l); wholeAfter(l) && chain == at.chain && last.Compare(at.after) <= 0 {
		in.damage = nil
	}
}

// nextOrSkip is Next, but after an error the next call continues with the following segment.
func (l *Lines) nextOrSkip() ([]byte, Where, error) {
	line, where, err := l.Next()
	if err != nil && err != io.EOF {
		_ = l.Close() // err says more
		l.next = min(l.next+1, len(l.r.parts))
	}
	return line, where, err
}
