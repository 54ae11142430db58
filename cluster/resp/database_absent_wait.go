package resp

import (
	"context"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// A command that waits in an unused database first waits for the database. Everything in it is then
// newer than the command, so a read from a stream's end becomes a read from its beginning.

// awaitDatabase returns the database of a stand-in when another client has created it. It returns nil
// without a problem if ctx ends first.
func (s *Server) awaitDatabase(ctx context.Context, ns *Namespace) (db *Namespace, problem string) {
	if s.opt.Unused.Await(ctx, ns.home(), ns.Database) != nil {
		return nil, ""
	}
	return s.replaceStandIn(ns) // its partitions may have no leaders yet
}

// leaveUnused runs a blocking command on a stand-in. It returns false if the command has its reply.
// Otherwise the database exists, and is the namespace of t and of the call.
func (w *wait) leaveUnused(t *target) bool {
	srv, k := w.c.srv, w.k
	var db *Namespace
	problem := srv.refusesWrite(t.ns, k, w.c.lanes.replica)
	switch {
	case problem != "":
	case !srv.opt.Unused.Answer(t.ns, 0, &k.Request):
		db, problem = srv.replaceStandIn(t.ns)
	case isNull(k.Reply.Buf) || isNullArray(k.Reply.Buf):
		k.Reply.Buf = k.Reply.Buf[:0]
		db, problem = w.untilCreated(t.ns)
	}
	if problem != "" {
		k.Reply.Error(problem)
	}
	if db == nil {
		k.Outcome = command.Answered
		return false
	}
	if k.Spec.Gather == command.GatherStreams {
		keys := k.Spec.KeyPositions(nil, k.Args)
		for _, i := range keys {
			if id := &k.Args[i+len(keys)]; string(*id) == "$" {
				*id = []byte("0")
			}
		}
	}
	t.ns, k.ns, w.attempt = db, db, w.began // the next attempt gets the time that is left
	return true
}

// untilCreated blocks the client until a database exists. If the wait ends otherwise, there is no
// database, and either a problem or the call has its reply.
func (w *wait) untilCreated(ns *Namespace) (db *Namespace, problem string) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		db, problem = w.c.srv.awaitDatabase(ctx, ns)
	}()
	var late <-chan time.Time
	if w.total > 0 {
		late = time.After(w.total)
	}
	w.begin()
	select {
	case <-done:
	case <-late:
		w.how = command.UnblockTimeout
	case w.how = <-w.told:
	case <-w.client.gone:
		w.how = command.UnblockGone
	case <-w.c.srv.stop:
		w.how = command.UnblockGone
	}
	cancel()
	<-done
	switch w.how {
	case 0:
		return db, problem
	case command.UnblockTimeout:
		w.k.Reply.NullArray()
		return nil, ""
	}
	return nil, command.ErrUnblocked
}

// feed returns the source of the session's change events.
func (s *session) feed() Feed {
	if s.ns.standIn != nil && s.srv.database(s.ns.Name, s.ns.Database) == nil {
		return unusedFeed{s.srv, s.ns}
	}
	return s.srv.opt.Feed
}

// unusedFeed is the Feed of a stand-in.
type unusedFeed struct {
	srv *Server
	ns  *Namespace
}

func (f unusedFeed) FeedEnds(context.Context, string, int) (FeedEnds, error) { return FeedEnds{}, nil }

func (f unusedFeed) OpenFeed(ctx context.Context, name string, partition int, from command.FeedFrom) FeedReader {
	if from.Newest {
		from = command.FeedFrom{Oldest: true}
	}
	open := func() FeedReader { return f.srv.opt.Feed.OpenFeed(ctx, name, partition, from) }
	return &unusedReader{unusedFeed: f, open: open}
}

// unusedReader has no events until a wait has found the database.
type unusedReader struct {
	unusedFeed
	open func() FeedReader
	in   FeedReader // nil until then
}

func (r *unusedReader) Next() (*FeedEvent, error) {
	if r.in == nil {
		return nil, nil
	}
	return r.in.Next()
}

func (r *unusedReader) Wait(ctx context.Context) error {
	if r.in != nil {
		return r.in.Wait(ctx)
	}
	switch db, problem := r.srv.awaitDatabase(ctx, r.ns); {
	case problem != "":
		return FeedError(problem)
	case db == nil:
		return ctx.Err()
	}
	r.in = r.open()
	return nil
}

func (r *unusedReader) Close() {
	if r.in != nil {
		r.in.Close()
	}
}
