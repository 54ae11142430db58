package undo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

// logsAtOnce is how many partitions a Sequel reads at the same time. Each has its own connection.
const logsAtOnce = 256

// Sequel reads the logs from where a plan ends, while the plan is applied. An element that a client has removed looks
// like one that the damage has removed, and only the log tells them apart.
//
// Its memory grows with the removals from the plan's keys since the plan was made.
type Sequel struct {
	Ends plan.Ends
	// Warn is called once, when a log can't be read.
	Warn func(text string)

	// watched has the keys of the plan, and asked those that apply may have written.
	watched, asked pitr.Touched
	logs           map[logID]*sequelLog
	warning        sync.Once
}

type logID struct {
	database  int
	partition uint32
}

// sequelLog has what one partition's log shows since the plan.
type sequelLog struct {
	from   feed.From
	err    error // why the log can't be read
	keys   map[string]*apply.Since
	ranges []event.Mutation
}

// Watch takes each line of the plan, before the first call of Since.
func (s *Sequel) Watch(e *plan.Entry) {
	if apply.NeedsSince(e) {
		s.watched.Add(e.Key)
	}
}

// Since is an apply.Options.Since. It reads the logs of the keys to their ends.
func (s *Sequel) Since(ctx context.Context, database int, in *contents.Live, keys [][]byte) ([]*apply.Since, error) {
	all := make([]*apply.Since, len(keys))
	if s.Ends[database] == nil { // an undo file, or a plan of 1.5.0
		return all, nil
	}
	logs := map[uint32]*sequelLog{}
	var group errgroup.Group
	group.SetLimit(logsAtOnce)
	for _, key := range keys {
		if n := in.Cut().PartitionOf(key); logs[n] == nil {
			l := s.log(logID{database, n}, in.Partitions())
			if logs[n] = l; l.err == nil {
				group.Go(func() error { l.err = s.read(ctx, in, n, l); return nil })
			}
		}
	}
	if _ = group.Wait(); ctx.Err() != nil {
		return nil, ctx.Err()
	}
	for i, key := range keys {
		s.asked.Add(key)
		if l := logs[in.Cut().PartitionOf(key)]; l.err == nil {
			all[i] = l.since(key)
		} else {
			s.warning.Do(func() {
				s.Warn(fmt.Sprintf("not checked: what clients have removed since the plan was made, "+
					"because the log of %s can't be read from there: %v", in.Namespace, l.err))
			})
		}
	}
	return all, nil
}

func (s *Sequel) log(id logID, partitions int) *sequelLog {
	if s.logs == nil {
		s.logs = map[logID]*sequelLog{}
	}
	if s.logs[id] != nil {
		return s.logs[id]
	}
	l := &sequelLog{keys: map[string]*apply.Since{}}
	if ends := s.Ends[id.database]; len(ends) != partitions || ends[id.partition] == nil {
		l.err = errors.New("the plan was made for other partitions")
	} else {
		l.from = feed.AfterPosition(ends[id.partition].Position).Of(ends[id.partition].History)
	}
	s.logs[id] = l
	return l
}

func (s *Sequel) read(ctx context.Context, in *contents.Live, partition uint32, l *sequelLog) error {
	r, err := feed.Open(ctx, feed.Config{
		Nodes: in.Peer.Nodes(), Namespace: in.Namespace, Partition: partition, From: l.from, GiveUp: feedPatience,
	})
	if err != nil {
		return err
	}
	defer r.Close()
	for {
		item, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			l.from = r.Resume()
			return nil
		case err != nil:
			return err
		case item.Event == nil:
			continue
		}
		for i := range item.Event.Mutations {
			switch m := &item.Event.Mutations[i]; {
			case m.Op == event.OpRange:
				l.ranges = append(l.ranges, contents.Own(*m))
			case m.Command == "restore" && s.asked.Has(partition, m.Key): // apply's own write
			case s.watched.Has(partition, m.Key):
				l.note(&change{header{Now: item.Event.Wall}, m})
			}
		}
	}
}

// note records a change of a key. A key whose content shows all its changes gets no record.
func (l *sequelLog) note(c *change) {
	replaced := c.replaces() || c.Op == event.OpDel
	// A write may replace an expired key before its removal is logged.
	expired := c.Op == event.OpExpire || c.Whole && c.Before.ExpireAt != 0 && c.Before.ExpireAt <= c.Now
	emptied := divided(c.Type) && c.Op.Removes() && c.Count == 0
	var removed []string
	for i := range c.Elements {
		// The removal of an expired field may be a late effect of the damage. So the write of the expiry counts.
		if e := &c.Elements[i]; divided(c.Type) && !replaced && !c.Expired &&
			(c.Op.Removes() || c.Type == event.TypeHash && e.Score != 0) {
			removed = append(removed, string(e.Sub))
		}
	}
	since := l.keys[string(c.Key)]
	if since == nil {
		if !replaced && !expired && !emptied && removed == nil {
			return
		}
		since = &apply.Since{Removed: map[string]bool{}}
		l.keys[string(c.Key)] = since
	}
	since.Replaced, since.Expired = since.Replaced || replaced, since.Expired || expired
	if since.Emptied = since.Emptied || emptied; c.ExpireAt != 0 || c.Op.ChangesExpiry() || expired {
		since.ExpireAt = c.ExpireAt
	}
	for _, name := range removed {
		since.Removed[name] = true
	}
}

func (l *sequelLog) since(key []byte) *apply.Since {
	for i := range l.ranges {
		if l.ranges[i].Concerns(key) {
			return &apply.Since{Replaced: true}
		}
	}
	if since := l.keys[string(key)]; since != nil {
		return since
	}
	return &apply.Since{}
}
