package audit

import (
	"cmp"
	"context"
	"fmt"
)

// Request collects what only a request's handler knows: the arguments in its body, and failures that its status
// doesn't show. It belongs to the handler's goroutine.
type Request struct{ parts []Entry }

type requestKey struct{}

// Context returns a context in which Describe reaches r.
func (r *Request) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, requestKey{}, r)
}

// Describe notes one change that the request of ctx asks for. Each change gets a line. failure is "" unless this
// change is known to have failed. Describe does nothing if the request isn't audited.
func Describe(ctx context.Context, details map[string]any, failure string) {
	r, ok := ctx.Value(requestKey{}).(*Request)
	if !ok {
		return
	}
	part := Entry{Details: map[string]string{}, Error: failure}
	for name, value := range details {
		if key, ok := value.([]byte); ok {
			value = fmt.Sprintf("%q", key)
		}
		part.Details[name] = fmt.Sprint(value)
	}
	r.parts = append(r.parts, part)
}

// Entries returns an entry for each described change, or else the request's own entry.
func (r *Request) Entries(own Entry) (all []Entry) {
	if len(r.parts) == 0 {
		return []Entry{own}
	}
	for _, part := range r.parts {
		e := own
		e.Details, e.Error = part.Details, cmp.Or(part.Error, own.Error)
		for name, value := range own.Details { // the URL's parameters must not displace the body's
			if _, taken := e.Details[name]; !taken && len(e.Details) < wholeEntry.details {
				e.Details[name] = value
			}
		}
		all = append(all, e)
	}
	return all
}
