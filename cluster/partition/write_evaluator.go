package partition

import (
	"errors"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/script"
	"github.com/zankv/zankv/cluster/monitoring/panics"
)

// evaluator runs commands against applied state and the open batch, and adds their mutations to that
// batch. It doesn't decide when a command may run.
type evaluator struct {
	*wiring
	applier  *applier
	flights  *flights
	proposer *proposer

	ctx     command.Context
	view    flightView
	tx      batchTx
	whole   wholeView
	wholeTx wholeTx
	part    command.Reply // reply of one command of a transaction
	scripts scripts
	touches touches
	watched watchedKeys
	memo    memo
	walks   walks
	random  rand.PCG
	lookups lookups // of the current request

	oldEvents oldEvents
}

// memo is what evaluations remember during one term. It is replaced as a whole when the term ends.
type memo struct {
	mutated   bool                      // this leader has evaluated a mutation
	oldValues *bool                     // whether a consumer wants old values; nil if that has to be read
	scripts   map[string]*script.Script // the scripts that ran lately, by SHA-1
	stored    map[string]bool           // whether one of them is known to have a row
	loaded    map[string]bool           // whether one of them has come with SCRIPT LOAD
	bodies    int                       // their length together
	libraries script.Libraries          // of functions; nil if they have to be read
	former    script.Libraries          // those that the next reading can keep
	sharing   sharing
	// changed names the libraries that a request has changed. Only the next request forgets them,
	// because the rest of a transaction would read the old rows again.
	changed []string
}

func newMemo() memo {
	return memo{scripts: make(map[string]*script.Script), stored: make(map[string]bool), loaded: make(map[string]bool)}
}

func newEvaluator(p *proposer) *evaluator {
	eval := &evaluator{wiring: p.wiring, applier: p.applier, flights: p.flights, proposer: p, memo: newMemo()}
	eval.view.eval, eval.tx.eval, eval.scripts.eval = eval, eval, eval
	eval.whole.flightView, eval.scripts.tag = &eval.view, lastScriptTag.Add(1)
	eval.wholeTx.batchTx, eval.wholeTx.view = &eval.tx, &eval.whole
	eval.random.Seed(rand.Uint64(), rand.Uint64())
	eval.watched.generation = watchedPerPartition(int(p.opts.Cut.Partitions))
	eval.resetContexts()
	return eval
}

func (eval *evaluator) resetContexts() {
	eval.ctx, eval.wholeTx.ctx = command.Context{Scripts: &eval.scripts, Feed: groupFeed{eval}}, command.Context{}
	eval.configure(&eval.ctx)
}

// openBatch returns the batch into which commands are evaluated, and creates it if there is none.
func (eval *evaluator) openBatch() *batch {
	if eval.proposer.open != nil {
		return eval.proposer.open
	}
	b := eval.proposer.beginBatch(eval.Now())
	b.began = eval.opts.Clock()
	b.opened = eval.withoutScripts(b.began)
	eval.ctx.Forget()
	return b
}

// batchAge is how long commands may join a batch.
const batchAge = 100 * time.Millisecond

// closeOld closes the open batch if it has waited long for a slow log or script. Commands run at their batch's
// time, so a TTL would otherwise begin that long before its command.
func (eval *evaluator) closeOld() {
	if b := eval.proposer.open; b != nil && eval.opts.Clock().Sub(b.began) > batchAge {
		eval.proposer.closeBatch()
	}
}

// evaluate runs the command of a request, or all commands of a transaction. After a miss, errForeignCursor, an
// internalError or an error that wraps command.ErrMemory, the batch is as it was before.
func (eval *evaluator) evaluate(l *queuedLane, req *command.Request, b *batch) (*command.Context, error) {
	onFeed := req.Spec.Flags&command.OnFeed != 0
	var moves map[string]consumerMove
	if onFeed { // its reply has only ids, so only a panic reverts it
		req.Reply.Account, moves = nil, maps.Clone(eval.flights.moves)
	}
	mutations, own, size, whole, flushed := len(b.ev.Mutations), len(b.ev.Own), b.Bytes, b.whole, b.flushed
	resume, traced := l.resume, l.traced
	eval.touches.begin(b)
	c, err := &eval.ctx, eval.run(l, req, b)
	eval.touches.end()
	bug := eval.noteEvaluationPanic(err, spreads(req.Spec, eval.opts.SinglePartition))
	if bug != "" {
		err = bug
		eval.rollback(b, mutations) // even without a mutation: the views may have stopped halfway through an update
		if onFeed {
			eval.flights.moves, eval.flights.groups = moves, nil
		}
	}
	miss := eval.applier.store.Miss() // Emit can't return its own
	l.awaitsEvents = errors.Is(err, errOldEvents)
	if miss == nil && (l.awaitsEvents || errors.Is(err, errForeignCursor)) {
		miss = err
	}
	if miss != nil {
		err, l.resume, l.traced, req.Result = miss, resume, traced, command.Result{}
	}
	if miss != nil || bug != "" || errors.Is(err, command.ErrMemory) {
		if c.Forget(); len(b.ev.Mutations) > mutations {
			eval.rollback(b, mutations)
		}
		b.ev.Own, b.Bytes, b.whole, b.flushed = b.ev.Own[:own], size, whole, flushed
	}
	if miss == nil && !errors.Is(err, errAlone) { // the request won't run again
		eval.figures.countLookups(eval.lookups)
		eval.scripts.writeLog()
		l.cursors = laneCursors{}
	}
	return c, err
}

func (eval *evaluator) run(l *queuedLane, req *command.Request, b *batch) (err error) {
	defer panics.Catch(&err)
	eval.view.dirty, eval.whole.of, eval.whole.err = false, nil, nil
	eval.lookups, eval.ctx.Hits, eval.ctx.Misses = lookups{}, 0, 0
	eval.scripts.begin(l, req)
	eval.tx.command, eval.tx.group = req.Spec.Name, eval.proposer.nextGroup
	if isTransaction(req) {
		return eval.runQueue(req, b)
	}
	b.whole = b.whole || req.Alone
	c := eval.prepare(req.Spec, req.Args, &req.Reply, b)
	c.Resume, c.MayBlock = l.resume, req.Spec.Flags&command.Blocking != 0
	c.Waited = l.hasBlocked(req)
	c.Ahead = command.Ahead{May: !b.whole, Content: l.ahead}
	l.resume, l.ahead = nil, nil
	before := len(b.ev.Mutations)
	err = c.Evaluate()
	eval.lookups.take(c)
	c.Ahead.Content = nil // it may be large
	if (req.Peek || c.Waited && c.Block.Wanted) && len(b.ev.Mutations) > before {
		eval.rollback(b, before)
	}
	if err == nil {
		assertErrorChangesNothing(req.Spec, &req.Reply, len(b.ev.Mutations)-before)
	}
	l.finishOverdue(req)
	return err
}

// assertErrorChangesNothing panics if a command has emitted mutations and replied an error. A client repeats a command
// after an error. Only a script's earlier changes stay, as in Redis.
func assertErrorChangesNothing(spec *command.Spec, reply *command.Reply, emitted int) {
	if emitted > 0 && reply.IsError() && spec.Flags&command.Scripted == 0 {
		panic("partition: " + spec.Name + " changed something and failed")
	}
}

// prepare sets up the context of an evaluation. The context is reused, because commands keep memory
// in it.
func (eval *evaluator) prepare(spec *command.Spec, args [][]byte, reply *command.Reply, b *batch) *command.Context {
	c := &eval.ctx
	c.Spec, c.Args, c.Reply = spec, args, reply
	c.Now, c.Random = b.ev.Wall, eval.random.Uint64()
	eval.peers.Prepare(c)
	c.View, c.Tx = &eval.view, nil
	if b.whole {
		c.View = &eval.whole
	}
	if spec.Flags&command.Write != 0 {
		c.Tx = &eval.tx
		if b.whole {
			c.Tx = &eval.wholeTx
		}
	}
	format := eval.settings.Load().EventFormat
	c.Streams, c.JSON, c.FieldExpiry = format >= event.StreamFormat, format >= event.JSONFormat, format >= event.FieldExpiryFormat
	c.Resume, c.More = nil, nil
	c.MayBlock, c.Waited, c.Block, c.Ahead = false, false, command.Block{}, command.Ahead{}
	return c
}
