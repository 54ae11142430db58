package resp

import (
	"bytes"
	"sync"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// Spanning remembers which of the clients' commands would span partitions after a growth. Any goroutine may call its
// methods.
type Spanning struct {
	usages sync.Map // *Usage by usageKey
}

// Usage describes the commands in one namespace, since the server's start or the namespace's last growth.
type Usage struct {
	store.Spans // "exec" stands for transactions
	// Scripts says that scripts have run in one of several partitions. Spans lacks their undeclared keys.
	Scripts atomic.Bool
}

// Spanning returns what the server has seen since its start.
func (s *Server) Spanning() *Spanning { return &s.spanning }

// Of returns a namespace's usage.
func (s *Spanning) Of(ns *Namespace) *Usage {
	key := usageKey{ns.Name, ns.FirstMagicCode, ns.Partitions}
	u, ok := s.usages.Load(key)
	if !ok {
		u, _ = s.usages.LoadOrStore(key, new(Usage))
	}
	return u.(*Usage)
}

type usageKey struct {
	name       string
	magic      int64
	partitions int
}

// spanned is the usage that a connection has needed last.
type spanned struct {
	ns    *Namespace
	usage *Usage
}

func (s *spanned) of(srv *Server, ns *Namespace) *Usage {
	if s.ns != ns {
		*s = spanned{ns, srv.spanning.Of(ns)}
	}
	return s.usage
}

// addKeys adds a command's keys to a span. With one partition, a script may use any key without declaring it.
func (u *Usage) addKeys(to *store.Span, ns *Namespace, spec *command.Spec, args [][]byte, keys *keyList) {
	scripted := spec.Flags&command.Scripted != 0
	if spec.Name == "eval" && bytes.HasPrefix(args[1], []byte(command.DeclaredKeysOnly)) {
		scripted = false
	}
	if spec.Scope == command.ScopeNamespace || scripted && ns.Partitions == 1 {
		to.AddAll()
		return
	}
	if scripted && !u.Scripts.Load() {
		u.Scripts.Store(true)
	}
	for n := range keys.n {
		to.Add(args[keys.pos(n)])
	}
}

// noteSpanning looks at a script, or at a command with several keys in one partition.
func (c *conn) noteSpanning(t *target, spec *command.Spec, args [][]byte, keys *keyList) {
	if keys.n < 2 && spec.Flags&command.Scripted == 0 || t.spread != spreadOne {
		return
	}
	if u := c.spanned.of(c.srv, t.ns); !u.AlwaysBroken(spec.Name) {
		span := store.Span{Hash: t.ns.Hash}
		u.addKeys(&span, t.ns, spec, args, keys)
		u.Note(spec.Name, span, uint32(t.ns.Partitions))
	}
}

// noteSpanningExec is noteSpanning for a transaction.
func (c *conn) noteSpanningExec(at *transactionTarget, items []queuedCommand, watched []command.Watch) {
	if at.ns == nil || at.scattered && at.ns.Partitions > 1 {
		return
	}
	u, span := c.spanned.of(c.srv, at.ns), store.Span{Hash: at.ns.Hash}
	if u.AlwaysBroken(command.Exec.Name) {
		return
	}
	for _, w := range watched {
		span.Add(w.Key)
	}
	for i := range items {
		if it := &items[i]; it.ns != nil {
			keys := c.router.keysOf(it.Spec, it.Args)
			u.addKeys(&span, at.ns, it.Spec, it.Args, &keys)
		}
	}
	u.Note(command.Exec.Name, span, uint32(at.ns.Partitions))
}
