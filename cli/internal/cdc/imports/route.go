package imports

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// widest are limits that refuse no more than any node does. The nodes apply their own.
var widest = func() command.Limits {
	l := command.Limits{Event: limits.MaxEvent}
	l.SetDefaults()
	return l
}()

var flushDB = []byte("FLUSHDB")

// router gives the writes of one shard to their partitions.
type router struct {
	pipeline *pipeline
	slots    source.Slots
	// libraries says that the function libraries come from this shard. All shards of a cluster have the same.
	libraries bool
	recopier
	keys []int
}

// follow passes a stream on until an error. from is the progress at its beginning.
func (r *router) follow(in *transactions, from progress) error {
	p := r.pipeline
	r.stale = newStaleKeys(from.Stale)
	flush := func() (progress, error) {
		from.ID, from.Offset, from.Database, from.Stale = p.id(), in.offset, in.database, r.stale.list
		return from, p.flush(from)
	}
	in.in.BeforeWait = func() (err error) {
		if from.Offset != in.offset {
			_, err = flush()
		}
		return err
	}
	for {
		if err := r.tend(r, in.offset, flush); err != nil {
			return err
		}
		writes, err := in.next()
		p.begin()
		for i := 0; err == nil && i < len(writes); i++ {
			err = r.route(&writes[i])
		}
		if err == nil && p.full() {
			_, err = flush()
		}
		if err != nil {
			return err
		}
	}
}

func (r *router) route(w *write) error {
	p := r.pipeline
	switch {
	case is(w.args[0], "flushall"):
		return p.addToAll(p.target.marked(), w.at, r.slots, flushDB)
	case is(w.args[0], "flushdb"):
		if !slices.Contains(p.target.marked(), w.database) {
			return nil // it has no keys
		}
		return p.addToAll([]int{w.database}, w.at, r.slots, flushDB)
	case is(w.args[0], "restore-asking"), is(w.args[0], "cluster"), is(w.args[0], "trimslots"):
		return source.SlotsMoved(p.name)
	}
	spec, args, problem := resolve(p.target.cut, w)
	switch {
	case problem != "":
		return r.shard.leaveOut(p.ctx, &r.stale, w, command.CantReplay(args, problem))
	case spec.Scope != command.ScopeKeys && !r.libraries:
		return nil // the cutover compares the libraries of all shards
	case spec.Scope != command.ScopeKeys:
		return p.addToAll([]int{0}, w.at, nil, args...)
	}
	return r.byKeys(w, spec, args)
}

// resolve returns a write's command as ZanKV takes it, or the reason why no partition can run it.
func resolve(cut store.Partitioning, w *write) (spec *command.Spec, args [][]byte, problem string) {
	args = inOurDialect(w.args)
	if spec, problem = command.ResolveReplayed(args, &widest); problem != "" || spec.Scope != command.ScopeKeys {
		return spec, args, problem
	}
	var few [4]int
	keys := spec.KeyPositions(few[:0], args)
	switch {
	case w.database >= database.Count:
		return nil, args, fmt.Sprintf("it is for database %d, and ZanKV has 0 to 15", w.database)
	case otherDatabase(w) >= 0:
		return nil, args, "it involves another database"
	case len(keys) == 0:
		return nil, args, "it has no key"
	}
	for _, i := range keys[1:] {
		if cut.PartitionOf(args[i]) != cut.PartitionOf(args[keys[0]]) && !divisible(spec) {
			return nil, args, fmt.Sprintf("key %.200q is in another partition", args[i])
		}
	}
	return spec, args, ""
}

// otherDatabase returns the database into which MOVE or COPY … DB writes, or -1.
func otherDatabase(w *write) int {
	var number []byte
	if is(w.args[0], "move") && len(w.args) == 3 {
		number = w.args[2]
	}
	for i := 3; i+1 < len(w.args) && is(w.args[0], "copy"); i++ {
		if is(w.args[i], "db") {
			number = w.args[i+1]
		}
	}
	if number == nil {
		return -1
	}
	n, _ := strconv.Atoi(string(number)) // the master has accepted it
	return n
}

// byKeys adds a command to the partitions of its keys.
func (r *router) byKeys(w *write, spec *command.Spec, args [][]byte) error {
	p := r.pipeline
	r.keys = spec.KeyPositions(r.keys[:0], args)
	first, spread := p.target.cut.PartitionOf(args[r.keys[0]]), false
	for n, i := range r.keys {
		if r.slots != nil && !r.slots.Has(store.Slot(args[i])) {
			return source.SlotsMoved(p.name)
		}
		if len(r.stale.list) > 0 && r.stale.has[keyID{w.database, string(args[i])}] {
			return r.shard.leaveOut(p.ctx, &r.stale, w, "")
		}
		spread = spread || n > 0 && p.target.cut.PartitionOf(args[i]) != first
	}
	if spread {
		return r.divide(w, spec, args)
	}
	_, err := p.add(partitionID{w.database, first}, w.at, args)
	return err
}

// divisible reports whether a command does the same to each of its keys. A master replicates only commands
// that have changed something, so a condition on all keys holds for each part.
func divisible(spec *command.Spec) bool {
	return slices.Contains([]string{"del", "unlink", "mset", "msetnx", "msetex", "json.mset"}, spec.Name)
}

// divide gives each partition the command with only its keys.
func (r *router) divide(w *write, spec *command.Spec, args [][]byte) error {
	width := max(spec.KeyStep, spec.NumKeysStep)
	head, tail := args[:r.keys[0]], args[r.keys[len(r.keys)-1]+width:]
	shares := map[uint32][][]byte{}
	for _, i := range r.keys {
		number := r.pipeline.target.cut.PartitionOf(args[i])
		shares[number] = append(shares[number], args[i:i+width]...)
	}
	for number, share := range shares {
		line := slices.Concat(head, share, tail)
		if spec.NumKeys != 0 {
			line[spec.NumKeys] = strconv.AppendInt(nil, int64(len(share)/width), 10)
		}
		if _, err := r.pipeline.add(partitionID{w.database, number}, w.at, line); err != nil {
			return err
		}
	}
	return nil
}

// inOurDialect removes the option LIMIT of XADD and XTRIM. A master has replaced ~ by the exact threshold, and
// replicas ignore the option then. From a client, it is an error.
func inOurDialect(args [][]byte) [][]byte {
	if !is(args[0], "xadd") && !is(args[0], "xtrim") {
		return args
	}
	for i := 2; i+1 < len(args); i++ {
		switch arg := args[i]; {
		case is(arg, "limit"):
			return slices.Concat(args[:i], args[i+2:])
		case is(arg, "maxlen"), is(arg, "minid"):
			if i++; is(args[i], "=") || is(args[i], "~") {
				i++
			}
		case !is(arg, "nomkstream") && !is(arg, "keepref") && !is(arg, "delref") && !is(arg, "acked"):
			return args
		}
	}
	return args
}
