package restore

import (
	"cmp"
	"errors"
	"hash/maphash"
	"slices"
	"sync"

	"github.com/zankv/zankv/cli/internal/failure"
)

const connections = 16

var connectionSeed = maphash.MakeSeed()

// connect opens the connections that aren't open yet. They spread over the nodes that answer. The first tries the
// password alone. The others are opened at the same time, because each takes two round trips.
func (r *run) connect() error {
	err := r.connectUpTo(1)
	if err == nil {
		err = r.connectUpTo(connections)
	}
	r.admitted = r.admitted || err == nil
	return err
}

// connectUpTo opens connections until there are n.
func (r *run) connectUpTo(n int) error {
	if r.sender == nil {
		r.sender = startSender()
	}
	conns, errs := make([]*conn, n), make([]error, n)
	var dialing sync.WaitGroup
	for i := len(r.conns); i < n; i++ {
		dialing.Go(func() { conns[i], errs[i] = r.connectOne(i) })
	}
	dialing.Wait()
	r.conns = append(r.conns, slices.DeleteFunc(conns, func(c *conn) bool { return c == nil })...)
	return cmp.Or(errs...)
}

func (r *run) connectOne(i int) (*conn, error) {
	var failed error
	refused := 0
	for j := range r.nodes {
		c, err := dial(r.nodes[(i+j)%len(r.nodes)], r.Options, r.sender)
		if err == nil {
			return c, nil
		}
		if errors.Is(err, errPassword) {
			refused++
		} else if _, passes := errors.AsType[*passing](err); !passes {
			return nil, err
		}
		failed = err
	}
	if refused == len(r.nodes) && !r.admitted {
		return nil, wrongPassword(r.Namespace)
	}
	return nil, &passing{failed}
}

func wrongPassword(namespace string) error {
	return failure.New(failure.Invalid, "give it with --password, or in ZANKV_PASSWORD",
		"namespace %s wants another password", namespace)
}

func (r *run) disconnect() {
	var closing sync.WaitGroup
	for _, c := range r.conns {
		closing.Go(c.close)
	}
	closing.Wait()
	if r.sender != nil {
		r.sender.stop()
	}
	r.conns, r.sender = nil, nil
}

// of returns the connection for a key.
func (r *run) of(key []byte) *conn {
	return r.conns[maphash.Bytes(connectionSeed, key)%uint64(len(r.conns))]
}

// answered waits until all commands are answered, and returns their counts.
func (r *run) answered() (counts Counts, err error) {
	for _, c := range r.conns {
		c.flush()
	}
	for _, c := range r.conns {
		err = cmp.Or(err, c.wait())
		counts.Add(c.take())
	}
	return counts, err
}
