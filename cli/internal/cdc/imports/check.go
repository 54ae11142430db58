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
)

// mostKeys bounds the suspects.
const mostKeys = 100_000

// check is one shard's part in a cutover. It stays with the server that is the master at its beginning.
//
// A round compares keys after the target has applied the stream up to at. So a key that differs must change
// behind at, or be stale. It is a suspect until a later round finds it equal.
type check struct {
	*shard
	config  *source.Config
	targets *targetClients
	counts  *compare.Counts
	fenced  bool // the cutover stops the writers

	address string
	clients map[int]*redis.Client // of the master, by database
	pairs   map[int]*compare.Pair
	info    source.Info // as of the last catchUp
	at      progress
	written string // a client's command in the last round's part of the stream, or ""

	mu       sync.Mutex
	suspects map[keyID]string // with the difference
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
		if head, _ := k.spool.State(); err == nil && k.info.IsMaster() && k.info.ID() == head.ID && head.Copy == k.at.Copy {
			break
		}
		if err := wait.For(ctx, retryPause); err != nil { // the link is being restored
			return err
		}
	}
	k.clients, k.pairs, k.suspects = map[int]*redis.Client{}, map[int]*compare.Pair{}, map[keyID]string{}
	if k.fenced {
		if _, _, err := planFence(ctx, k.config, k.master); err != nil {
			return err
		}
	}
	k.state.update(func(now *shardStatus) { now.pinned = max(now.Offset, 1) })
	k.at, err = k.catchUp(ctx, false)
	return err
}

// catchUp returns when the target has all that the master has now. Unless whole is set, keys may be stale.
func (k *check) catchUp(ctx context.Context, whole bool) (at progress, err error) {
	if k.info, err = source.AskInfo(ctx, k.client(0), "default"); err != nil {
		return at, err
	}
	head, _ := k.spool.State()
	if k.info.IsMaster() && k.info.ID() == head.ID {
		at, err = k.state.await(ctx, func(at progress) bool {
			return at.Copy != k.at.Copy || !at.Loaded || at.Offset >= k.info.Offset() && (!whole || len(at.Stale) == 0)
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
	if err := k.target.open(ctx, number); err != nil { // it doesn't exist yet if all its keys are stale
		return nil, err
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

// explain catches up, and returns an error if a suspect hasn't changed since the last round began.
func (k *check) explain(ctx context.Context, whole bool) error {
	until, err := k.catchUp(ctx, whole)
	if err != nil {
		return err
	}
	unexplained := maps.Clone(k.suspects)
	for _, stale := range k.at.Stale {
		delete(unexplained, keyID{stale.Database, string(stale.Name)})
	}
	in := k.spool.Read(ctx, k.at.Offset)
	defer in.Close()
	k.written = ""
	for stream := readTransactions(in, k.at); err == nil && stream.offset < until.Offset; {
		var writes []write
		writes, err = stream.next()
		for i := 0; err == nil && i < len(writes); i++ {
			err = k.noteChanged(ctx, &writes[i], unexplained)
		}
	}
	k.at = until
	k.state.update(func(now *shardStatus) { now.pinned = until.Offset })
	return cmp.Or(err, verdict(unexplained))
}

// noteChanged removes the keys of a write from some suspects.
func (k *check) noteChanged(ctx context.Context, w *write, suspects map[keyID]string) error {
	name := w.args[0]
	if !is(name, "del") && !is(name, "unlink") && !is(name, "hdel") { // expiries cause these
		k.written = string(name)
	}
	if all := is(name, "flushall"); all || is(name, "flushdb") || len(suspects) == 0 {
		maps.DeleteFunc(suspects, func(id keyID, _ string) bool { return all || id.database == w.database })
		return nil
	}
	ids, err := k.keysOf(ctx, w)
	for _, id := range ids {
		delete(suspects, id)
	}
	return err
}

// again compares the suspects once more.
func (k *check) again(ctx context.Context) error {
	if err := k.explain(ctx, false); err != nil {
		return err
	}
	byDatabase := map[int][]string{}
	for id := range k.suspects {
		byDatabase[id.database] = append(byDatabase[id.database], id.key)
	}
	clear(k.suspects)
	for number, names := range byDatabase {
		if err := k.pairs[number].Keys(ctx, names); err != nil {
			return err
		}
	}
	return nil
}

// trust ends the comparison of keys. The remaining suspects change too often for it.
func (k *check) trust(ctx context.Context) error {
	if err := k.explain(ctx, false); err != nil {
		return err
	}
	k.counts.Busy.Add(int64(len(k.suspects)))
	clear(k.suspects)
	return nil
}

// last is the round after the writers have stopped. It also checks the libraries and the slots.
func (k *check) last(ctx context.Context) error {
	if err := k.explain(ctx, true); err != nil {
		return err
	}
	if !k.fenced && k.written != "" {
		return failure.New(failure.Refused, "stop all writers", "%s still gets writes, such as %q", k.address, k.written)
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
