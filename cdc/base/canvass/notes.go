package canvass

import (
	"context"
	"strings"
	"sync"
)

// notes are what the lists of one command share. A nil value keeps nothing.
type notes struct {
	choices sync.Map // the given addresses, joined by commas → choice

	mu     sync.Mutex
	warn   func(text string)
	warned map[string]bool // by address
}

type notesKey struct{}

// WithNotes returns the context for one run of a command. In it, lists with the same given addresses stay with one
// cluster. warn gets a sentence about each sick address that is passed over, once.
func WithNotes(ctx context.Context, warn func(text string)) context.Context {
	return context.WithValue(ctx, notesKey{}, &notes{warn: warn, warned: map[string]bool{}})
}

func notesOf(ctx context.Context) *notes {
	n, _ := ctx.Value(notesKey{}).(*notes)
	return n
}

// Belong notes that a cluster has named some addresses as its own. There must be at least one.
func Belong(ctx context.Context, addresses []string, cluster string) {
	notesOf(ctx).remember(addresses, choice{cluster, addresses[0]})
}

func (n *notes) remember(given []string, c choice) {
	if n != nil && c.cluster != "" {
		n.choices.Store(strings.Join(given, ","), c)
	}
}

func (n *notes) recall(given []string) (c choice, ok bool) {
	if n != nil {
		found, _ := n.choices.Load(strings.Join(given, ","))
		c, ok = found.(choice)
	}
	return c, ok
}

// Warn names an address that is passed over, if the context has notes.
func Warn(ctx context.Context, address, reason string) {
	n := notesOf(ctx)
	if n == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.warned[address] {
		n.warned[address] = true
		n.warn(address + " is passed over: " + reason)
	}
}
