package imports

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/cdc/imports/compare"
	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/command"
)

// mostKeys bounds the changed keys that are collected before they are compared, and the suspects.
const mostKeys = 100_000

// check is one shard's part in a cutover. It stays with the server that is the master at its beginning.
//
// A round compares keys after the target has applied the stream up to at. So a key that differs must change
// behind at. It is a suspect until the next round, which compares all those keys again.
type check struct {
	*shard
	config  *source.Config
	targets *targetClients
	counts  *compare.Counts

	address string
	clients map[int]*redis.Client // of the master, by database
	pairs   map[int]*compare.Pair
	fence   *fence
	info    source.Info // as of the last catchUp
	at      progress

	mu       sync.Mutex
	suspects map[keyID]string // with the difference
}

type keyID struct {
	database int
	key      string
}

// client returns a client for a database of the master.
func (k *check) client(number int) *redis.Client {
	if k.clients[number] == nil {
		k.clients[number] = k.config.Client(k.address, number)
	}
	return k.clients[number]
}

func (k *check) close() {
	k.state.update(func(now *shardStatus) { now.pinned = 0 })
	for _, c := range k.clients {
		_ = c.Close()
	}
}

// begin waits until the shard has caught up, and tries the commands that will stop the writers.
func (k *check) begin(ctx context.Context) (err error) {
	for {
		if k.at, err = k.state.await(ctx, func(at progress) bool { return at.Loaded }); err != nil {
			return err
		}
		k.address = k.master.Address()
		k.info, err = k.master.Look(ctx)
		if head, _ := k.spool.State(); err == nil && k.info.IsMaster() && k.info.ID() == head.ID {
			break
		}
		if err := wait.For(ctx, retryPause); err != nil { // the link is being restored
			return err
		}
	}
	k.clients, k.pairs, k.suspects = map[int]*redis.Client{}, map[int]*compare.Pair{}, map[keyID]string{}
	current, err := readFence(ctx, k.client(0))
	if err == nil {
		err = current.set(ctx, k.client(0))
	}
	if err == nil {
		err = k.pause(ctx, 0)
	}
	if err != nil {
		return failure.New(failure.Invalid, "the source's user needs +config|get +config|set +client|pause +client|unpause",
			"%w", err)
	}
	current.Paused = !k.info.AtLeast(7, 0)
	if k.fence = k.state.get().fence; k.fence == nil || k.fence.Address != k.address {
		k.fence = current
	}
	k.state.update(func(now *shardStatus) { now.pinned = max(now.Offset, 1) })
	k.at, err = k.catchUp(ctx)
	return err
}

// catchUp returns when the target has all that the master has now.
func (k *check) catchUp(ctx context.Context) (at progress, err error) {
	if k.info, err = source.AskInfo(ctx, k.client(0), "default"); err != nil {
		return at, err
	}
	head, _ := k.spool.State()
	if k.info.IsMaster() && k.info.ID() == head.ID {
		at, err = k.state.await(ctx, func(at progress) bool {
			return at.Copy != k.at.Copy || !at.Loaded || at.Offset >= k.info.Offset()
		})
	}
	if err == nil && (!at.Loaded || at.Copy != k.at.Copy) {
		err = failure.New(failure.Unavailable, "repeat the command", "%s has failed over, or begun a full sync", k.address)
	}
	return at, err
}

// pair returns the comparison of a database.
func (k *check) pair(ctx context.Context, number int) (*compare.Pair, error) {
	if k.pairs[number] != nil {
		return k.pairs[number], nil
	}
	target, err := k.targets.get(ctx, number)
	if err != nil {
		return nil, err
	}
	k.pairs[number] = &compare.Pair{
		Source: k.client(number), Target: target, RelativeExpiries: !k.info.AtLeast(7, 0), Counts: k.counts,
		Differs: func(key, why string) error {
			k.mu.Lock()
			defer k.mu.Unlock()
			if k.suspects[keyID{number, key}] = why; len(k.suspects) > mostKeys {
				return verdict(k.suspects)
			}
			return nil
		},
	}
	return k.pairs[number], nil
}

// all compares the keys of the databases that had some at the last catchUp.
func (k *check) all(ctx context.Context) error {
	for number := range database.Count {
		if k.info.Keys(number) == 0 {
			continue
		}
		p, err := k.pair(ctx, number)
		if err == nil {
			err = p.All(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// changed compares the keys that the stream has changed since the last round began.
func (k *check) changed(ctx context.Context) error {
	until, err := k.catchUp(ctx)
	if err != nil {
		return err
	}
	unexplained := k.suspects
	k.suspects = map[keyID]string{}
	in := k.spool.Read(ctx, k.at.Offset)
	defer in.Close()
	stream, keys := readTransactions(in, k.at), map[keyID]bool{}
	for err == nil && stream.offset < until.Offset {
		var writes []write
		writes, err = stream.next()
		for i := range writes {
			noteChanged(&writes[i], keys, unexplained)
		}
		if err == nil && (len(keys) >= mostKeys || stream.offset >= until.Offset) {
			err = k.compare(ctx, keys)
			clear(keys)
		}
	}
	k.at = until
	k.state.update(func(now *shardStatus) { now.pinned = until.Offset })
	return cmp.Or(err, verdict(unexplained))
}

// noteChanged adds the keys of a write to changed, and removes them from the suspects.
func noteChanged(w *write, changed map[keyID]bool, suspects map[keyID]string) {
	if all := is(w.args[0], "flushall"); all || is(w.args[0], "flushdb") {
		maps.DeleteFunc(suspects, func(id keyID, _ string) bool { return all || id.database == w.database })
		return
	}
	args := inOurDialect(w.args)
	spec, _ := command.ResolveReplayed(args, &widest) // it was applied, so there is no problem
	for _, i := range spec.KeyPositions(nil, args) {
		id := keyID{w.database, string(args[i])}
		changed[id] = true
		delete(suspects, id)
	}
}

func (k *check) compare(ctx context.Context, keys map[keyID]bool) error {
	byDatabase := map[int][]string{}
	for id := range keys {
		byDatabase[id.database] = append(byDatabase[id.database], id.key)
	}
	for number, names := range byDatabase {
		p, err := k.pair(ctx, number)
		if err == nil {
			err = p.Keys(ctx, names)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// last is the round after the writers have stopped. It also checks the libraries and the slots.
func (k *check) last(ctx context.Context) error {
	if err := k.changed(ctx); err != nil {
		return err
	}
	if err := verdict(k.suspects); err != nil {
		return err
	}
	if _, err := k.master.Look(ctx); err != nil || !k.info.AtLeast(7, 0) {
		return err
	}
	target, err := k.targets.get(ctx, 0)
	if err != nil {
		return err
	}
	same, err := compare.Libraries(ctx, k.client(0), target)
	if err == nil && !same {
		err = failure.New(failure.Differ, "load the same libraries into all masters",
			"the function libraries of %s differ from the target's", k.address)
	}
	return err
}

// verdict returns an error that names the first of some keys that differ, or nil if there are none.
func verdict(keys map[keyID]string) error {
	if len(keys) == 0 {
		return nil
	}
	id := slices.MinFunc(slices.Collect(maps.Keys(keys)), func(a, b keyID) int { return cmp.Compare(a.key, b.key) })
	return differs("the sides differ in %s, such as %.200q in database %d: %s",
		term.Count(len(keys), "key"), id.key, id.database, keys[id])
}
