package contents

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
	"github.com/zankv/zankv/cli/internal/failure"
)

// LastSwitch stands for the last time that clients were let into, or shut out of, a cluster.
const LastSwitch = "last-switch"

// beforeSwitch is how long before a switch the changes begin that count as later. When a cluster
// dies, its last changes are missing in the other one, and they are older than the switch.
const beforeSwitch = time.Hour

// Since returns a time (ns) such that everything after a point in the past is later. The point is a
// time, an age, LastSwitch, or positions in the log of a: one, if it has one partition, or a list as
// "0=2-1041,1=2-99". a or b may be nil; then only some of these are known.
func Since(ctx context.Context, text string, a, b *Live) (int64, error) {
	if text == LastSwitch {
		return lastSwitch(ctx, a, b)
	}
	if at, ok := moment(text, time.Now()); ok {
		return at, nil
	}
	if a == nil {
		return 0, failure.New(failure.Invalid, "give a time", "--since: %.80q: a position is of a running cluster in --a", text)
	}
	places, err := positions(text, a.Partitions())
	if err != nil {
		return 0, failure.Misuse(err)
	}
	var all earliest
	for number, p := range places {
		if err := all.add(ctx, a, number, p.Position, p.History); err != nil {
			return 0, err
		}
	}
	return all.time(), nil
}

// earliest finds the earliest time of the events that follow some positions.
type earliest struct {
	next int64 // earliest event that follows a position
	last int64 // latest event before a position that no event follows
}

func (e *earliest) add(ctx context.Context, l *Live, number uint32, p event.Position, history event.History) error {
	at, before, err := l.eventAt(ctx, number, feed.At(p).Of(history))
	if errors.Is(err, io.EOF) {
		if before.IsZero() {
			return nil
		}
		at, _, err = l.eventAt(ctx, number, feed.At(before))
		e.last = max(e.last, at)
		return err
	}
	if err == nil && (e.next == 0 || at < e.next) {
		e.next = at
	}
	return err
}

// time returns a time (ns) before all events that follow. Partitions without such an event don't
// count, unless none has one.
func (e *earliest) time() int64 { return max(cmp.Or(e.next, e.last)-1, 0) }

func moment(s string, now time.Time) (int64, bool) {
	if age, err := time.ParseDuration(s); err == nil && age >= 0 {
		return now.Add(-age).UnixNano(), true
	}
	for _, layout := range []string{time.RFC3339Nano, time.DateOnly} {
		if t, err := time.Parse(layout, s); err == nil {
			return t.UnixNano(), true
		}
	}
	return 0, false
}

// positions parses positions by partition.
func positions(text string, partitions int) (map[uint32]Place, error) {
	all := map[uint32]Place{}
	for pair := range strings.SplitSeq(text, ",") {
		number, position, named := strings.Cut(pair, "=")
		if !named {
			number, position = "0", pair
		}
		p, history, err := event.ParsePositionOf(strings.TrimSpace(position))
		if err != nil {
			return nil, fmt.Errorf("--since: %.80q is no time, age or position, nor %s", text, LastSwitch)
		}
		numbers, err := tail.ParseNumbers(number)
		switch {
		case err != nil:
			return nil, fmt.Errorf("--since: %w", err)
		case !named && partitions > 1:
			return nil, fmt.Errorf("--since: position %s is of one partition: name one for each of the %d, as 0=%[1]s,1=%[1]s, or a time", position, partitions)
		case len(numbers) != 1 || int64(numbers[0]) >= int64(partitions):
			return nil, fmt.Errorf("--since: there is no partition %s: the cluster has %d, from 0", number, partitions)
		}
		all[numbers[0]] = Place{Position: p, History: history}
	}
	return all, nil
}

// eventAt returns the time of the first event from a place on. io.EOF means that there is none;
// before is the position of the one before it then.
func (l *Live) eventAt(ctx context.Context, number uint32, from feed.From) (at int64, before event.Position, err error) {
	r, err := feed.Open(ctx, feed.Config{Nodes: l.Peer.Nodes(), Namespace: l.Namespace, Partition: number, From: from, GiveUp: 15 * time.Second})
	if err != nil {
		return 0, before, err
	}
	defer r.Close()
	for {
		item, err := r.Next()
		if err != nil {
			before, _ = r.Position()
			return 0, before, err
		}
		if item.Event != nil {
			return item.Event.Time, before, nil
		}
	}
}

// lastSwitch returns a time before the earliest of the partitions' last switches.
func lastSwitch(ctx context.Context, a, b *Live) (int64, error) {
	var all earliest
	for _, l := range []*Live{a, b} {
		if l == nil {
			continue
		}
		roles, err := l.Peer.Roles(ctx, l.Namespace)
		if err != nil {
			return 0, err
		}
		for _, role := range roles.Partitions {
			p, err := event.ParsePosition(role.Position)
			number, known := strings.CutPrefix(role.Partition, l.Namespace+"-")
			numbers, wrong := tail.ParseNumbers(number)
			if err != nil || !known || wrong != nil || len(numbers) != 1 {
				continue // it never had a switch
			}
			if err := all.add(ctx, l, numbers[0], p, 0); err != nil {
				return 0, fmt.Errorf("cluster %s: the last switch: %w", l.Cluster(), err)
			}
		}
	}
	if all == (earliest{}) {
		return 0, failure.New(failure.NotFound, "give a time", "clients were never let into or shut out of these clusters, or nothing was written since")
	}
	return max(all.time()-int64(beforeSwitch), 1), nil
}
