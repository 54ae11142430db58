package psync

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/resp"
)

const (
	// infoPatience is how long Info waits for the partitions, and infoAtOnce how many it asks at a time.
	infoPatience = 2 * time.Second
	infoAtOnce   = 8
)

// of returns the replicas of a namespace and its databases, and those that were refused lately. ""
// stands for all namespaces.
func (s *Source) of(home string) (links []*link, refusals []refused) {
	s.mu.Lock()
	defer s.mu.Unlock()
	other := func(r resp.Replica) bool { return home != "" && r.Home != home }
	links = slices.DeleteFunc(slices.Clone(s.mu.links), func(l *link) bool { return other(l.replica) })
	return links, slices.DeleteFunc(slices.Clone(s.mu.refused), func(r refused) bool {
		return other(r.replica) || time.Since(r.until) > shown
	})
}

// Replicas returns the number of a namespace's replicas at this node. It asks no partition.
func (s *Source) Replicas(home string) int {
	links, _ := s.of(home)
	return len(links)
}

// Info returns the lines of INFO replication about a namespace's replicas at this node.
//
// A replica's offset equals master_repl_offset only if it has applied every write that was acknowledged
// before the call. The bytes that were sent can't prove that, because a change may still be on its way
// through the feed. So Info asks the leaders, and adds a byte for each partition that has more, and one
// if any doesn't answer.
//
// Each replica has a stream of its own. master_repl_offset is the length of the longest one, and the
// offsets of the others are shifted so that the difference is what the replica lacks.
func (s *Source) Info(ctx context.Context, home string) []resp.InfoField {
	ctx, cancel := context.WithTimeout(ctx, infoPatience)
	defer cancel()
	links, refusals := s.of(home)
	heads, lags, master := map[string]*head{}, make([]lag, len(links)), int64(0)
	for i, l := range links {
		name := l.replica.Namespace
		if heads[name] == nil {
			heads[name] = s.head(ctx, name)
		}
		lags[i] = l.lag(heads[name])
		master = max(master, lags[i].end)
	}
	var fields []resp.InfoField
	add := func(name, format string, args ...any) {
		fields = append(fields, resp.InfoField{Name: name, Value: fmt.Sprintf(format, args...)})
	}
	add("connected_slaves", "%d", len(links))
	for i, l := range links {
		offset := int64(0)
		if lags[i].state == stateOnline {
			offset = master - lags[i].end + lags[i].acknowledged
		}
		add("slave"+strconv.Itoa(i), "ip=%s,port=%d,state=%s,offset=%d,lag=%d",
			l.replica.IP, l.replica.Port, lags[i].state, offset, lags[i].silent/time.Second)
	}
	if len(links) > 0 {
		add("master_repl_offset", "%d", master)
	}
	for i, r := range refusals {
		// Clients split a line at commas and equal signs.
		add("refused_slave"+strconv.Itoa(i), "ip=%s,port=%d,reason=%s",
			r.replica.IP, r.replica.Port, separators.Replace(r.err.Error()))
	}
	return fields
}

var separators = strings.NewReplacer(",", `\x2c`, "=", `\x3d`)

// head is what a namespace has at one moment.
type head struct {
	parts     []*part
	ends      []event.Position
	libraries library.Digest
	complete  bool // every partition has answered
}

func (s *Source) head(ctx context.Context, namespace string) *head {
	parts, err := s.parts(ctx, namespace, s.directory.Databases(namespace)...)
	if err != nil {
		return &head{}
	}
	h := &head{parts: parts, ends: make([]event.Position, len(parts))}
	var group errgroup.Group
	group.SetLimit(infoAtOnce)
	for i, p := range parts {
		group.Go(func() (err error) {
			if h.ends[i], err = s.end(ctx, p); err == nil && i == 0 {
				h.libraries, err = s.librarySum(ctx, p)
			}
			return err
		})
	}
	h.complete = group.Wait() == nil
	return h
}

// lag is how far a replica is.
type lag struct {
	state             string
	end, acknowledged int64
	silent            time.Duration
}

func (l *link) lag(h *head) lag {
	p := &l.progress
	p.Lock()
	defer p.Unlock()
	end := p.offset
	if p.state != stateOnline || !h.complete || h.libraries != p.libraries {
		end++
	}
	for i, part := range h.parts {
		if h.ends[i].Compare(p.positions[part.partID]) > 0 {
			end++
		}
	}
	return lag{p.state, end, p.acknowledged, time.Since(p.heard)}
}
