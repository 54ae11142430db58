package imports

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/command"
)

// A command that can't be replayed makes its keys stale. So does a command on a stale key, because it may read
// that. Both are left out, and a recopier replaces the keys.

const (
	// mostStaleBytes bounds a shard's stale keys in the record, where each takes staleOverhead besides its name.
	mostStaleBytes, staleOverhead = 128 << 10, 24
	startOver                     = "remove the cause, and repeat the command with --start-over"
)

type keyID struct {
	database int
	key      string
}

// staleKey is a keyID in the record.
type staleKey struct {
	Database int    `json:"database"`
	Name     []byte `json:"name"`
}

// staleKeys is a set of them. list never changes in place, so a progress may hold it.
type staleKeys struct {
	has   map[keyID]bool
	list  []staleKey
	bytes int
}

func newStaleKeys(list []staleKey) staleKeys {
	s := staleKeys{has: map[keyID]bool{}, list: list[:len(list):len(list)]}
	for _, k := range list {
		s.has[keyID{k.Database, string(k.Name)}] = true
		s.bytes += len(k.Name) + staleOverhead
	}
	return s
}

// leaveOut makes the keys of a write stale. problem says why it can't be replayed, or is "" if one key is stale.
func (s *shard) leaveOut(ctx context.Context, stale *staleKeys, w *write, problem string) error {
	ids, err := s.keysOf(ctx, w)
	if err != nil {
		return err
	}
	for _, id := range ids {
		if !stale.has[id] {
			stale.has[id], stale.list = true, append(stale.list, staleKey{id.database, []byte(id.key)})
			stale.bytes += len(id.key) + staleOverhead
		}
	}
	switch name := strings.ToUpper(string(w.args[0])); {
	case len(ids) == 0:
		return failure.New(failure.Refused, startOver, "%s", problem)
	case stale.bytes > mostStaleBytes:
		return failure.New(failure.Refused, startOver, "too many keys have to be copied again: %s",
			cmp.Or(problem, name+" uses such a key"))
	case problem != "" && !s.told[name]:
		s.told[name] = true
		s.say(problem + ". Such keys are copied again, but after the cutover the application would get an error")
	}
	return nil
}

// keysOf returns the keys that a write may read or change. It asks the master about commands that ZanKV lacks.
func (s *shard) keysOf(ctx context.Context, w *write) (ids []keyID, err error) {
	args := inOurDialect(w.args)
	switch other := otherDatabase(w); {
	case is(args[0], "swapdb"):
		return nil, nil
	case other >= 0 && is(args[0], "move"):
		return []keyID{{w.database, string(args[1])}, {other, string(args[1])}}, nil
	case other >= 0:
		return []keyID{{other, string(args[2])}}, nil
	}
	if spec, _, _ := command.Resolve(args, &widest); spec != nil && spec.Run != nil {
		for _, i := range spec.KeyPositions(nil, args) {
			ids = append(ids, keyID{w.database, string(args[i])})
		}
		return ids, nil
	}
	names, err := s.master.KeysOf(ctx, args)
	for ; err != nil && wait.For(ctx, retryPause) == nil; names, err = s.master.KeysOf(ctx, args) {
		if redis.HasErrorPrefix(err, "NOPERM") {
			return nil, failure.New(failure.Refused, recopyRights, "%s: %w", command.CantReplay(args, "ZanKV lacks it"), err)
		}
		if _, keyless := errors.AsType[redis.Error](err); keyless {
			return nil, nil
		}
	}
	for _, name := range names {
		ids = append(ids, keyID{w.database, name})
	}
	return ids, err
}

// refusedUnit is the error of a unit of the stream that a partition can't run.
type refusedUnit struct {
	error
	database int
	unit     unit
}

// noteRefused makes the keys of a refused unit stale from the applied progress on. It stores that first: once the
// partition's checkpoint has passed the unit, no later run would notice it.
func (s *shard) noteRefused(ctx context.Context, r *refusedUnit) error {
	u, err := r.unit.decode()
	if err != nil {
		return err
	}
	at := s.state.get().progress
	stale, problem := newStaleKeys(at.Stale), r.Error()
	for _, c := range u.GetCommands() {
		if err := s.leaveOut(ctx, &stale, &write{database: r.database, args: c.GetArgs()}, problem); err != nil {
			return err
		}
		problem = ""
	}
	at.Stale = stale.list
	s.state.applied(at)
	return s.report(ctx)
}
