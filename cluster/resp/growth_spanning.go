package resp

import (
	"maps"
	"slices"
	"sync"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// Spanning remembers which commands clients have used in a namespace of one partition, that would not stay within
// one partition of several. Any goroutine may call its methods.
type Spanning struct {
	mu   sync.Mutex
	seen map[string]map[string]bool // by namespace and command
}

// Spanning returns what the server has seen since its start.
func (s *Server) Spanning() *Spanning { return &s.spanning }

// Commands returns the names of a namespace's commands, in order. "exec" stands for transactions.
func (s *Spanning) Commands(namespace string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.seen[namespace]))
}

func (s *Spanning) add(namespace, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seen == nil {
		s.seen = map[string]map[string]bool{}
	}
	if s.seen[namespace] == nil {
		s.seen[namespace] = map[string]bool{}
	}
	s.seen[namespace][name] = true
}

// spanned lists the commands that a connection has reported to Spanning, so that each takes the lock only once.
type spanned struct {
	ns    *Namespace
	specs []*command.Spec
}

func (s *spanned) has(ns *Namespace, spec *command.Spec) bool {
	return s.ns == ns && slices.Contains(s.specs, spec)
}

func (s *spanned) add(srv *Server, ns *Namespace, spec *command.Spec) {
	if s.ns != ns {
		*s = spanned{ns: ns}
	}
	s.specs = append(s.specs, spec)
	srv.spanning.add(ns.Name, spec.Name)
}

// apart reports whether two keys may get different partitions.
func apart(ns *Namespace, a, b []byte) bool {
	if ns.Hash == store.HashCRC16 {
		return store.Slot(a) != store.Slot(b)
	}
	return string(a) != string(b)
}

// noteSpanning looks at a command of a namespace with one partition. Any script counts, because only there it may use
// keys that it doesn't declare.
func (c *conn) noteSpanning(ns *Namespace, spec *command.Spec, args [][]byte, keys *keyList) {
	spans := spec.Flags&command.Scripted != 0
	if ns.Partitions > 1 || keys.n < 2 && !spans || c.spanned.has(ns, spec) {
		return
	}
	for n := 1; n < keys.n && !spans; n++ {
		spans = apart(ns, args[keys.pos(0)], args[keys.pos(n)])
	}
	if spans {
		c.spanned.add(c.srv, ns, spec)
	}
}

// noteSpanningExec is noteSpanning for a transaction.
func (c *conn) noteSpanningExec(ns *Namespace, items []queuedCommand, watched []command.Watch) {
	if ns == nil || ns.Partitions > 1 || c.spanned.has(ns, command.Exec) {
		return
	}
	var first []byte
	spans := false
	see := func(key []byte) {
		if first == nil {
			first = key
		}
		spans = spans || apart(ns, first, key)
	}
	for _, w := range watched {
		see(w.Key)
	}
	for i := range items {
		if it := &items[i]; it.ns != nil {
			keys := c.router.keysOf(it.Spec, it.Args)
			spans = spans || it.Spec.Scope == command.ScopeNamespace || it.Spec.Flags&command.Scripted != 0
			for n := range keys.n {
				see(it.Args[keys.pos(n)])
			}
		}
	}
	if spans {
		c.spanned.add(c.srv, ns, command.Exec)
	}
}
