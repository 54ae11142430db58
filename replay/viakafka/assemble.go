package viakafka

import (
	"context"
	"slices"

	"github.com/zankv/zankv/cdc/changefeed"
)

// assembler joins the parts of frames. The records of several writers may alternate, and a writer
// may have died within a frame.
type assembler struct {
	// budget pays for the frames in parts; nil if nobody counts them.
	budget *changefeed.Budget
	taken  int64
	begun  []partial
}

// partial is a frame of which some parts came.
type partial struct {
	head header
	body []byte
}

// maxPartial is the number of writers whose incomplete frames are kept.
const maxPartial = 4

// add takes a record. It returns the frame's body if that is complete. The body is valid as long as
// the part, and until the next call.
func (a *assembler) add(ctx context.Context, h *header, part []byte) (body []byte, complete bool, err error) {
	i := slices.IndexFunc(a.begun, func(p partial) bool { return p.head.writer == h.writer })
	if i >= 0 && h.number < a.begun[i].head.number {
		return nil, false, nil // a repetition
	}
	if i >= 0 && h.number > a.begun[i].head.number {
		a.begun, i = slices.Delete(a.begun, i, i+1), -1
	}
	a.release()
	switch {
	case len(part) == int(h.size):
		return part, true, nil
	case i < 0 && h.offset > 0:
		return nil, false, nil // reading began within the frame
	case i < 0:
		if err := a.begin(ctx, h); err != nil {
			return nil, false, err
		}
		i = len(a.begun) - 1
	}
	p := &a.begun[i]
	if int(h.offset) != len(p.body) || h.size != p.head.size {
		return nil, false, nil
	}
	if p.body = append(p.body, part...); !h.ends(part) {
		return nil, false, nil
	}
	body = p.body
	a.begun = slices.Delete(a.begun, i, i+1)
	return body, true, nil
}

// begin makes room for a frame. Only the first of several is paid for: waiting for more while
// holding some could last for ever.
func (a *assembler) begin(ctx context.Context, h *header) (err error) {
	if a.budget != nil && a.taken == 0 {
		if a.taken, err = a.budget.Acquire(ctx, int64(h.size)); err != nil {
			return err
		}
	}
	if len(a.begun) == maxPartial {
		a.begun = slices.Delete(a.begun, 0, 1)
	}
	a.begun = append(a.begun, partial{head: *h, body: make([]byte, 0, h.size)})
	return nil
}

// drop forgets the incomplete frames that are of no more use, and the last complete one.
func (a *assembler) drop(useless func(*header) bool) {
	a.begun = slices.DeleteFunc(a.begun, func(p partial) bool { return useless(&p.head) })
	a.release()
}

// reset forgets all frames.
func (a *assembler) reset() { a.drop(func(*header) bool { return true }) }

func (a *assembler) release() {
	if len(a.begun) == 0 {
		a.releaseBudget()
	}
}

// releaseBudget returns the budget, even if frames are incomplete. A frame whose writer has died would
// otherwise hold up the large frames of all other partitions.
func (a *assembler) releaseBudget() {
	if a.taken > 0 {
		a.budget.Release(a.taken)
		a.taken = 0
	}
}
