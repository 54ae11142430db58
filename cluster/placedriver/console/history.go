package console

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/feed/backward"
	"github.com/zankv/zankv/cluster/store"
)

const (
	shownChanges = 100
	// searchWithin bounds the search of a log, which may have gigabytes. Once it has found a change, it ends after
	// quickWithin, unless the user has asked to search further.
	searchWithin, quickWithin = 10 * time.Second, 500 * time.Millisecond
)

// period is a choice of how far back a history reaches; 0 is the whole log.
type period struct {
	Name  string
	Title string
	back  time.Duration
}

var periods = []period{
	{"", "whole log", 0}, {"24h", "last 24 hours", 24 * time.Hour}, {"1h", "last hour", time.Hour},
	{"5m", "last 5 minutes", 5 * time.Minute},
}

// historyPage is the data of the template "history".
type historyPage struct {
	Namespace, Key, Since string
	Periods               []period
	Asked                 bool
	Partition             uint32
	keyChanges
	// Stopped says that earlier events weren't read, for lack of time. Further says that the search had all of
	// searchWithin.
	Stopped, Further bool
	Command          string
}

func (c *Console) history(v *visit) (any, error) {
	p := &historyPage{Namespace: v.ns.Name, Since: v.FormValue("since"), Periods: periods, Asked: v.Form.Has("key")}
	key := keyOf(v.FormValue("key"))
	if !p.Asked {
		return p, nil
	}
	chosen := slices.IndexFunc(periods, func(one period) bool { return one.Name == p.Since })
	if chosen < 0 {
		return nil, refuse(http.StatusBadRequest, "since is %.40q: want 24h, 1h, 5m or nothing", p.Since)
	}
	nodes, err := grpcAddresses(v.view)
	if err != nil {
		return nil, err
	}
	leave, err := c.takeReader()
	if err != nil {
		return nil, err
	}
	defer leave()
	p.Key = typed(key)
	p.Command = shell.Command("zankv-cdc", "history", p.Key, "--nodes", nodes[0], "--namespace", v.ns.Name)
	cut := store.Partitioning{Hash: v.ns.PartitionHash, Partitions: uint32(len(v.ns.Partitions))}
	p.Partition = cut.PartitionOf([]byte(key))

	ctx, cancel := context.WithTimeout(c.callContext(v.Context(), v), searchWithin)
	defer cancel()
	s := backward.Search{Feed: c.feedOf(v, nodes, p.Partition, feed.Earliest())}
	if back := periods[chosen].back; back > 0 {
		s.Since = time.Now().Add(-back)
	}
	p.Further = v.Form.Has("further")
	if err := p.search(ctx, &s, []byte(key)); err != nil && !p.Stopped {
		return nil, err
	}
	slices.Reverse(p.Changes)
	return p, nil
}

// typed returns a key as users type it into the form and into zankv-cdc history: in quotes, with escapes,
// unless it is plain text. keyOf is its inverse.
func typed(key string) string {
	if quoted := strconv.Quote(key); key == "" || key[0] == '-' || quoted[1:len(quoted)-1] != key {
		return quoted
	}
	return key
}

func keyOf(typed string) string {
	if key, err := strconv.Unquote(typed); err == nil && typed[0] == '"' {
		return key
	}
	return typed
}

// keyChanges are the last changes of a key in a part of a log.
type keyChanges struct {
	Changes     []change
	Found       int
	First, Last time.Time // of the events that were read
}

func (k *keyChanges) add(item *feed.Item, key []byte) {
	if k.Last = time.Unix(0, item.Event.Time); k.First.IsZero() {
		k.First = k.Last
	}
	for i := range item.Event.Mutations {
		if m := &item.Event.Mutations[i]; m.Concerns(key) {
			k.Found++
			k.Changes = append(k.Changes[max(len(k.Changes)+1-shownChanges, 0):], changeOf(item, m))
		}
	}
}

func (k *keyChanges) prepend(earlier keyChanges) {
	all := append(earlier.Changes, k.Changes...)
	k.Changes, k.Found = all[max(len(all)-shownChanges, 0):], k.Found+earlier.Found
	k.First, k.Last = cmp.Or(earlier.First, k.First), cmp.Or(k.Last, earlier.Last)
}

// search reads a log from new to old. A stretch counts only as a whole, so that no change between two shown ones
// is missing.
func (p *historyPage) search(ctx context.Context, s *backward.Search, key []byte) (err error) {
	quick, cancel := context.WithTimeout(ctx, quickWithin)
	defer cancel()
	for more := true; more && p.Found < shownChanges; {
		if p.Found > 0 && !p.Further {
			ctx = quick
		}
		var stretch keyChanges
		visit := func(item *feed.Item) { stretch.add(item, key) }
		if more, err = s.Next(ctx, visit); err == nil && !more {
			err = readOldest(ctx, s, visit)
		}
		if err != nil {
			p.Stopped, p.Further = ctx.Err() != nil && !p.First.IsZero(), ctx != quick
			return err
		}
		p.prepend(stretch)
	}
	return nil
}

// readOldest visits the events that a search has left.
func readOldest(ctx context.Context, s *backward.Search, visit func(*feed.Item)) error {
	from := feed.Earliest()
	if !s.Since.IsZero() {
		from = feed.AtTime(s.Since)
	}
	reader, err := s.Connect(ctx, from)
	if lost, ok := errors.AsType[*feed.Error](err); ok && lost.Kind == feed.Compacted {
		reader, err = s.Connect(ctx, feed.Earliest()) // the log is shorter
	}
	if err != nil {
		return err
	}
	defer reader.Close()
	for {
		item, err := reader.Next()
		switch {
		case errors.Is(err, io.EOF), err == nil && s.Covers(item.Stamp):
			return nil
		case err != nil:
			return err
		case item.Event != nil:
			visit(item)
		}
	}
}
