package contents

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/perpartition"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/failure"
)

// LastSwitch stands for the last time that clients were let into, or shut out of, a cluster.
const LastSwitch = "last-switch"

// beforeSwitch is how long before a switch the changes begin that count as later. When a cluster
// dies, its last changes are missing in the other one, and they are older than the switch.
const beforeSwitch = time.Hour

// logsAtOnce is how many partitions' logs are read at the same time. A node serves 1024 feeds, and its
// syncers need some.
const logsAtOnce = 256

// Start says from when on a database's changes count.
type Start struct {
	// Time is in ns. 0 is before all changes.
	Time int64
	// Gone are the partitions whose logs have dropped the position. All their keys count.
	Gone []GonePosition
}

// GonePosition is a position that no replica of a partition has.
type GonePosition struct {
	Of        *Live
	Partition uint32
	Position  event.Position
}

// InFull reports whether a key counts whenever it was changed.
func (s *Start) InFull(key []byte) bool {
	return slices.ContainsFunc(s.Gone, func(g GonePosition) bool { return g.Of.cut.PartitionOf(key) == g.Partition })
}

// Times has a Start for each database.
type Times [database.Count]Start

// At returns the same time, in ns, for all databases.
func At(ns int64) (since Times) {
	for number := range since {
		since[number].Time = ns
	}
	return since
}

// Since returns times such that everything after a point in the past is later. The point is
// LastSwitch, or positions in the logs of a: one, if it has one partition, or a list as
// "0=2-1041,1=2-99,jobs_db1-0=2-7". A database without a position or a switch gets 0. a and b have
// the databases of running clusters, and are empty for other sides.
func Since(ctx context.Context, text string, a, b map[int]*Live) (since Times, err error) {
	if text == LastSwitch {
		return lastSwitch(ctx, a, b)
	}
	if len(a) == 0 {
		return since, failure.New(failure.Invalid, "give a time",
			"--since: %.80q: a position needs a running cluster in --a", text)
	}
	places, err := positions(text, a)
	if err != nil {
		return since, failure.Misuse(err)
	}
	for number, cut := range places {
		if since[number], err = a[number].before(ctx, cut); err != nil {
			return since, err
		}
	}
	return since, nil
}

// before returns a start before all events from some positions on, and before the moment at which
// these positions were taken. The other cluster's writes may begin at that moment. In an idle
// partition it can be long before the next event, but it is after the last event of every partition.
func (l *Live) before(ctx context.Context, cut map[uint32]Place) (start Start, err error) {
	latest, earliest := int64(0), int64(math.MaxInt64)
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(logsAtOnce)
	for number, p := range cut {
		group.Go(func() error {
			last, next, err := l.around(ctx, number, p)
			mu.Lock()
			defer mu.Unlock()
			if compacted(err) {
				start.Gone = append(start.Gone, GonePosition{l, number, p.Position})
				return nil
			}
			latest, earliest = max(latest, last), min(earliest, next)
			return err
		})
	}
	err = group.Wait()
	slices.SortFunc(start.Gone, func(a, b GonePosition) int { return cmp.Compare(a.Partition, b.Partition) })
	start.Time = max(min(latest, earliest)-1, 0)
	return start, err
}

// compacted reports whether no log has a position any more. A growth drops the logs of the former partitions.
func compacted(err error) bool {
	problem, ok := errors.AsType[*feed.Error](err)
	return ok && (problem.Kind == feed.Compacted || problem.Grown != 0)
}

// around returns the times of the last event up to a position, and of the first event from there on.
// last is 0 if the log has no such event, and next is above all times.
func (l *Live) around(ctx context.Context, number uint32, p Place) (last, next int64, err error) {
	next, stamp, err := l.eventAt(ctx, number, feed.At(p.Position).Of(p.History))
	switch {
	case errors.Is(err, io.EOF):
		next = math.MaxInt64
	case err != nil:
		return 0, 0, err
	case stamp.Position == p.Position:
		return next, next, nil
	}
	if stamp.Prev.IsZero() || stamp.Prev == positionOf(l.lastGrowth().GetStart()) {
		return 0, next, nil
	}
	last, _, err = l.eventAt(ctx, number, feed.At(stamp.Prev))
	if compacted(err) {
		return 0, next, nil
	}
	return last, next, err
}

// positions parses positions, and returns them by database and partition.
func positions(text string, databases map[int]*Live) (map[int]map[uint32]Place, error) {
	all := map[int]map[uint32]Place{}
	for _, e := range perpartition.Split(text) {
		name, position := e.Partition, e.Place
		if !e.Named {
			name = "0"
		}
		p, history, err := event.ParsePositionOf(position)
		if err != nil {
			return nil, fmt.Errorf("--since: %.80q is no time, age or position, nor %s", text, LastSwitch)
		}
		if n := databases[0].Partitions(); !e.Named && n > 1 {
			return nil, fmt.Errorf("--since: position %s belongs to one partition: give one for each of the %d, as "+
				"0=%[1]s,1=%[1]s, or a time", position, n)
		}
		db, number, err := partition(name, databases)
		if err != nil {
			return nil, fmt.Errorf("--since: %w", err)
		}
		if all[db] == nil {
			all[db] = map[uint32]Place{}
		}
		all[db][number] = Place{Position: p, History: history}
	}
	return all, nil
}

// partition parses the number of a partition of database 0, or the name of any partition: jobs_db1-0 or db1/0.
func partition(name string, databases map[int]*Live) (db int, number uint32, err error) {
	db, digits, err := perpartition.CutDatabase(name)
	if err != nil || databases[db] == nil {
		return 0, 0, fmt.Errorf("there is no partition %.80s: its database isn't in use", name)
	}
	for n, l := range databases {
		if rest, ok := strings.CutPrefix(name, l.Namespace+"-"); ok {
			db, digits = n, rest
		}
	}
	n, err := strconv.ParseUint(digits, 10, 32)
	if l := databases[db]; err != nil || n >= uint64(l.Partitions()) {
		return 0, 0, fmt.Errorf("there is no partition %.80s: %s has %d, from 0", name, l.Namespace, l.Partitions())
	}
	return db, uint32(n), nil
}

// eventAt returns the time and the stamp of the first event from a place on. io.EOF means that there
// is none; the stamp has only Prev then.
func (l *Live) eventAt(ctx context.Context, number uint32, from feed.From) (at int64, stamp event.Stamp, err error) {
	r, err := feed.Open(ctx, feed.Config{Nodes: l.Peer.Nodes(), Namespace: l.Namespace, Partition: number, From: from, GiveUp: 15 * time.Second})
	if err != nil {
		return 0, stamp, err
	}
	defer r.Close()
	for {
		item, err := r.Next()
		if err != nil {
			stamp.Prev, _ = r.Position()
			return 0, stamp, err
		}
		if item.Event != nil {
			return item.Event.Time, *item.Stamp, nil
		}
	}
}

// lastSwitch returns for each database a time before the earlier of the two clusters' last switches.
func lastSwitch(ctx context.Context, a, b map[int]*Live) (since Times, err error) {
	for _, side := range []map[int]*Live{a, b} {
		for number, l := range side {
			cut, err := l.switched(ctx)
			if err != nil {
				return since, err
			}
			if len(cut) == 0 {
				continue
			}
			start, err := l.before(ctx, cut)
			if err != nil {
				return since, fmt.Errorf("cluster %s: the last switch: %w", l.Cluster(), err)
			}
			at, s := max(start.Time-int64(beforeSwitch), 1), &since[number]
			s.Time, s.Gone = min(cmp.Or(s.Time, at), at), append(s.Gone, start.Gone...)
		}
	}
	if !slices.ContainsFunc(since[:], func(s Start) bool { return s.Time != 0 }) {
		return since, failure.New(failure.NotFound, "give a time",
			"these clusters were never opened or closed to clients")
	}
	return since, nil
}

// switched returns the positions of the partitions' last switches.
func (l *Live) switched(ctx context.Context) (map[uint32]Place, error) {
	roles, err := l.Peer.Roles(ctx, l.Namespace)
	if err != nil {
		return nil, err
	}
	cut := map[uint32]Place{}
	for _, role := range roles.Partitions {
		_, number, wrong := partition(role.Partition, map[int]*Live{0: l})
		switch p, err := event.ParsePosition(role.Position); {
		case wrong != nil: // it belongs to another database
		case role.Error != "":
			return nil, failure.New(failure.Unavailable, "repeat it, or give a time",
				"cluster %s: the last switch of %s: %s", l.cluster, role.Partition, role.Error)
		case err == nil:
			cut[number] = Place{Position: p}
		}
	}
	return cut, nil
}
