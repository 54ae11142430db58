package primacy

import "github.com/zankv/zankv/cdc/event"

// Request is what a node asks of one partition's leader. Without a Call and an Order it only reads.
type Request struct {
	// Call goes to the record, if the partition stores it, and otherwise to the partition's own role.
	Call     *Call    `json:"call,omitempty"`
	Evidence Evidence `json:"evidence,omitzero"`
	// Order comes before a Call.
	Order *Order `json:"order,omitempty"`
}

// Serve returns the partition after a request. records says that it stores the namespace's record, last is
// its last event, and now is in ms since 1970. The record and the role change in one entry.
func (h Holder) Serve(r Request, records bool, last event.Position, now int64) (_ Holder, err error) {
	if r.Order != nil && !records {
		h.Role = h.Role.Follow(*r.Order, last)
	}
	switch {
	case r.Call == nil:
	case !records:
		h.Role, err = h.Role.Switch(r.Call, now)
	default:
		if h.Record, err = h.Decide(r.Call, r.Evidence, now); err == nil && h.Record.Ordered > h.Role.Revision {
			h.Role = h.Role.Follow(r.Call.Order(h.Record), last)
		}
	}
	return h, err
}
