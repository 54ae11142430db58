package console

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/store"
)

const (
	shownChanges = 100
	// searchWithin bounds the search of a log, which may have gigabytes.
	searchWithin = 10 * time.Second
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
	Changes               []change // the newest first
	Found                 int
	// First and Last are the times of the events that were read. Stopped says that later ones weren't.
	First, Last time.Time
	Stopped     bool
	Command     string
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
	from := feed.Earliest()
	if back := periods[chosen].back; back > 0 {
		from = feed.AtTime(time.Now().Add(-back))
	}
	err = p.search(ctx, c.feedOf(v, nodes, p.Partition, from), []byte(key))
	if lost, ok := errors.AsType[*feed.Error](err); ok && lost.Kind == feed.Compacted && p.First.IsZero() {
		err = p.search(ctx, c.feedOf(v, nodes, p.Partition, feed.Earliest()), []byte(key)) // the log is shorter
	}
	if p.Stopped = err != nil && ctx.Err() != nil && !p.First.IsZero(); err != nil && !p.Stopped {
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

// search reads a log to its end, and keeps the last changes of a key.
func (p *historyPage) search(ctx context.Context, log feed.Config, key []byte) error {
	reader, err := feed.Open(ctx, log)
	if err != nil {
		return err
	}
	defer reader.Close()
	for {
		item, err := reader.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case item.Event == nil:
			continue
		}
		if p.Last = time.Unix(0, item.Event.Time); p.First.IsZero() {
			p.First = p.Last
		}
		for i := range item.Event.Mutations {
			if m := &item.Event.Mutations[i]; m.Concerns(key) {
				p.Found++
				p.Changes = append(p.Changes[max(len(p.Changes)+1-shownChanges, 0):], changeOf(item, m))
			}
		}
	}
}
