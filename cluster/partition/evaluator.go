package partition

import (
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/script"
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
	older   older
	memo    memo
}

// memo is what evaluations remember during one term. It is replaced as a whole when the term ends.
type memo struct {
	absent    absences
	oldValues *bool                     // whether a consumer wants old values; nil if that has to be read
	scripts   map[string]*script.Script // the scripts that ran lately, by SHA-1
	libraries script.Libraries          // of functions; nil if they have to be read
}

func newMemo() memo { return memo{scripts: make(map[string]*script.Script)} }

func newEvaluator(p *proposer) *evaluator {
	eval := &evaluator{wiring: p.wiring, applier: p.applier, flights: p.flights, proposer: p, memo: newMemo()}
	eval.view.eval, eval.tx.eval, eval.scripts.eval = eval, eval, eval
	eval.whole.flightView = &eval.view
	eval.wholeTx.batchTx, eval.wholeTx.view = &eval.tx, &eval.whole
	eval.configure(&eval.ctx)
	eval.ctx.Scripts, eval.ctx.Feed = &eval.scripts, groupFeed{eval}
	return eval
}
