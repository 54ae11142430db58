package command

import "bytes"

const (
	// smallReply is the size up to which a buffer grows without its account. Such a reply is never refused.
	smallReply = 4 << 10
	// framing is room enough for a number, or for the length and the line ends of a string.
	framing = 32
	// workingStep is the least that Hold takes from the account at a time.
	workingStep = 16 << 10
)

// expenses are what a Reply has taken from its account.
type expenses struct {
	buffer  int64 // for Buf
	working int64 // for Hold; at least held
	held    int64 // the sum that Hold was called with
	refused error
}

// fits makes room for an element with n bytes of content. If it returns false, the reply is refused.
func (r *Reply) fits(n int) bool { return n+framing <= cap(r.Buf)-len(r.Buf) || r.grow(n+framing) }

// grow doubles the buffer, as far as the account reaches. If the node's budget can't pay for that, it tries a
// smaller step. Each step leaves the old buffer as garbage, so there should be few.
func (r *Reply) grow(n int) bool {
	need := len(r.Buf) + n
	switch {
	case r.Account == nil || need <= smallReply:
		return true
	case r.spent.refused != nil:
		return false
	case r.Most > 0 && need > r.Most:
		r.spent.refused = errMost(int64(r.Most))
		return false
	}
	step := min(cap(r.Buf), int(r.Account.Most-r.Account.Used()))
	for _, size := range [...]int{max(need, cap(r.Buf)+step), max(need, cap(r.Buf)+step/4)} {
		more := int64(size - cap(r.Buf))
		if r.spent.refused = r.Account.take(more); r.spent.refused == nil {
			r.spent.buffer += more
			r.Buf = append(make([]byte, 0, size), r.Buf...)
			return true
		}
	}
	return false
}

// Hold pays for n bytes that a command keeps until it ends, such as the elements that it sorts. If Hold
// returns false, the reply is refused, and the command should stop.
func (r *Reply) Hold(n int) bool {
	s := &r.spent
	if s.held += int64(n); r.Account != nil && s.refused == nil && s.held > s.working+smallReply {
		more := max(s.held-s.working, workingStep)
		if s.refused = r.Account.take(more); s.refused == nil {
			s.working += more
		}
	}
	return s.refused == nil
}

// Err returns nil, or an error that wraps ErrMemory if the reply is refused. Buf is incomplete then.
func (r *Reply) Err() error { return r.spent.refused }

// Release returns the reply's memory to the account.
func (r *Reply) Release() {
	if n := r.spent.buffer + r.spent.working; n > 0 && r.Account != nil {
		r.Account.give(n)
	}
	r.spent = expenses{}
}

// Rewind keeps the first n bytes of Buf, and forgets a refusal. It frees a buffer that the account has paid for.
func (r *Reply) Rewind(n int) {
	if r.Buf = r.Buf[:n]; r.spent.buffer > 0 {
		r.Buf = bytes.Clone(r.Buf)
	}
	r.Release()
	r.spilled = false
}

// Adopt replaces Buf by a complete reply, without a copy. If the account can't pay for it, Adopt returns an
// error that wraps ErrMemory, and leaves Buf empty.
func (r *Reply) Adopt(reply []byte) error {
	r.Rewind(0)
	if r.Account != nil {
		if err := r.Account.take(int64(cap(reply))); err != nil {
			return err
		}
		r.spent.buffer = int64(cap(reply))
	}
	r.Buf = reply
	return nil
}

// Evaluate calls Spec.Run. Besides its errors, it returns one that wraps ErrMemory if the reply is refused.
func (c *Context) Evaluate() error {
	r := c.Reply // the commands of a script replace it
	err := c.Spec.Run(c)
	if r.spent.working > 0 {
		r.Account.give(r.spent.working)
	}
	r.spent.working, r.spent.held = 0, 0
	if err == nil {
		return r.Err()
	}
	return err
}

// heldOverhead is about what a command needs for an element that it keeps, beyond the element's bytes.
const heldOverhead = 64

// mayHold is Reply.Hold for an element of a collection.
func (c *Context) mayHold(element []byte) bool { return c.Reply.Hold(len(element) + heldOverhead) }
