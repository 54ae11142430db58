package resp

import (
	"bytes"

	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/cluster/store/rowcache"
)

// lookahead finds the keys of the next reads in the query buffer, so that their rows are prefetched
// together. It only guesses: the commands are parsed again and checked when their turn comes.
type lookahead struct {
	parser    parser // is at the end of the last command that was looked at in this round
	rows      store.Prefetcher
	preloaded int // the end of the last command that was preloaded in this round
}

// restart forgets the position, because the query buffer moves between rounds.
func (la *lookahead) restart() { la.parser.pos, la.preloaded = 0, 0 }

// prefetch is called for a read, whose first key is the argument keyAt. It prefetches the rows for the
// commands of the same name that follow in the buffer, unless an earlier call has covered the next one.
func (la *lookahead) prefetch(in *input, t *target, name []byte, keyAt int) {
	p := &la.parser
	if p.pos > in.parser.pos {
		return
	}
	spans := p.args
	*p = newParser(in.parser.maxBulk, in.parser.maxQuery)
	p.pos, p.args = in.parser.pos, spans
	for range rowcache.PrefetchKeys {
		key, ok := la.nextKey(in.buf, name, keyAt)
		if !ok {
			break
		}
		if t.prefixed { // a key of another namespace is prefetched in vain
			key = key[bytes.IndexByte(key, ':')+1:]
		}
		if exec := in.srv.backend.Executor(t.ns, t.ns.partition(key)); exec != nil {
			exec.Prefetch(&la.rows, key)
		}
	}
	la.rows.Fetch()
}

// nextKey returns an argument of the next command, if that is complete and has the name. It leaves out
// inline commands and applies the limits of unauthenticated clients, so that it needs next to no memory.
func (la *lookahead) nextKey(buf, name []byte, keyAt int) (key []byte, ok bool) {
	p := &la.parser
	if p.pos == len(buf) || buf[p.pos] != '*' {
		return nil, false
	}
	if whole, _ := p.next(buf, true); !whole || p.count() <= keyAt || !bytes.Equal(p.arg(buf, 0), name) {
		return nil, false
	}
	return p.arg(buf, keyAt), true
}
