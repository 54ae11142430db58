package console

import (
	"context"
	"encoding/json"
	"fmt"
	"html/template"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/glob"
	"github.com/zankv/zankv/cdc/feed"
)

const (
	// watchedAtOnce bounds the partitions of a live view. Each has a stream from a data node.
	watchedAtOnce = 32
	// Every liveBeat the browser gets at most rowsInBeat changes. The others are counted.
	liveBeat   = 250 * time.Millisecond
	rowsInBeat = 50
	// longestPattern bounds a filter, which is matched against every key.
	longestPattern = 256
)

// watch says which changes a live view shows. It is the data of the template "changes".
type watch struct {
	Namespace, Pattern, Op string
	Ops                    []string
	// Range is the chosen one of Ranges, which cover all partitions.
	Range   partitionRange
	Ranges  []partitionRange
	Command string
}

type partitionRange struct{ First, Last uint32 }

func watchOf(v *visit) (*watch, error) {
	w := &watch{Namespace: v.ns.Name, Pattern: v.FormValue("match"), Op: v.FormValue("op"), Ops: event.OpNames()}
	partitions := uint32(len(v.ns.Partitions))
	for first := uint32(0); first < partitions; first += watchedAtOnce {
		w.Ranges = append(w.Ranges, partitionRange{first, min(first+watchedAtOnce, partitions) - 1})
	}
	first := v.FormValue("first")
	chosen := slices.IndexFunc(w.Ranges, func(r partitionRange) bool {
		return first == "" || first == strconv.Itoa(int(r.First))
	})
	switch {
	case chosen < 0:
		return nil, refuse(http.StatusBadRequest, "first is %.40q: want a multiple of %d below %d", first, watchedAtOnce, partitions)
	case w.Op != "" && !event.IsOp(w.Op):
		return nil, refuse(http.StatusBadRequest, "there is no op %.40q", w.Op)
	case len(w.Pattern) > longestPattern:
		return nil, refuse(http.StatusBadRequest, "the pattern has %d bytes: want at most %d", len(w.Pattern), longestPattern)
	}
	w.Range = w.Ranges[chosen]
	return w, nil
}

// passes lets a range pass any pattern, because it may remove keys that match.
func (w *watch) passes(m *event.Mutation) bool {
	return (w.Op == "" || m.Op.String() == w.Op) &&
		(w.Pattern == "" || m.Op == event.OpRange || glob.Match([]byte(w.Pattern), m.Key))
}

func (c *Console) changes(v *visit) (any, error) {
	w, err := watchOf(v)
	if err != nil {
		return nil, err
	}
	nodes, err := grpcAddresses(v.view)
	if err != nil {
		return nil, err
	}
	words := []string{
		"zankv-cdc", "tail", "--nodes", nodes[0], "--namespace", w.Namespace, "--partition", "all", "--from", "latest", "--follow",
	}
	if w.Pattern != "" {
		words = append(words, "--key", w.Pattern)
	}
	if w.Op != "" {
		words = append(words, "--op", w.Op)
	}
	w.Command = shell.Command(words...)
	return w, nil
}

// liveUpdate is a server-sent event of the live view.
type liveUpdate struct {
	Rows []template.HTML `json:"rows,omitempty"`
	// Live says that all partitions are being read. Skipped counts the changes for which there was no room.
	Live    bool  `json:"live"`
	Skipped int64 `json:"skipped"`
	// Error ends the view.
	Error string `json:"error,omitempty"`
}

// liveView collects the changes of some partitions.
type liveView struct {
	*watch
	rows             chan change
	waiting, skipped atomic.Int64 // partitions that haven't answered yet; changes
}

// stream sends the changes for a live view, until the browser leaves or its user loses the right to them.
func (c *Console) stream(w http.ResponseWriter, r *http.Request) {
	v, err := c.visit(r)
	if err == nil {
		err = c.mayRead(v)
	}
	view := &liveView{rows: make(chan change, rowsInBeat)}
	if err == nil {
		view.watch, err = watchOf(v)
	}
	if err != nil {
		why := refusalOf(err)
		begin(w, why.Status, "text/plain; charset=utf-8")
		fmt.Fprintln(w, why.Message)
		return
	}
	begin(w, http.StatusOK, "text/event-stream")
	out := http.NewResponseController(w)
	send := func(u liveUpdate) error {
		line, _ := json.Marshal(u)                          // it has nothing that can fail
		_ = out.SetWriteDeadline(time.Now().Add(askWithin)) // so that a stalled browser frees its place
		fmt.Fprintf(w, "data: %s\n\n", line)
		return out.Flush()
	}
	if err := c.follow(v, view, send); err != nil {
		_ = send(liveUpdate{Error: err.Error(), Skipped: view.skipped.Load()}) // the browser may have left
	}
}

func (c *Console) follow(v *visit, view *liveView, send func(liveUpdate) error) error {
	nodes, err := grpcAddresses(v.view)
	if err != nil {
		return err
	}
	leave, err := c.takeReader()
	if err != nil {
		return err
	}
	defer leave()
	var reading sync.WaitGroup
	defer reading.Wait()
	ctx, fail := context.WithCancelCause(c.callContext(v.Context(), v))
	defer fail(nil)
	for number := view.Range.First; number <= view.Range.Last; number++ {
		view.waiting.Add(1)
		log := c.feedOf(v, nodes, number, feed.Latest())
		log.Follow, log.GiveUp = true, 3*askWithin
		reading.Go(func() { fail(fmt.Errorf("partition %d: %w", number, view.read(ctx, log))) })
	}
	beat := time.NewTicker(liveBeat)
	defer beat.Stop()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-beat.C:
		}
		update, err := view.take()
		if err == nil {
			err = c.mayRead(v)
		}
		if err == nil {
			err = send(update)
		}
		if err != nil {
			return err
		}
	}
}

// read passes on the changes of one partition. It returns only with an error.
func (l *liveView) read(ctx context.Context, log feed.Config) error {
	reader, err := feed.Open(ctx, log)
	if err != nil {
		return err
	}
	defer reader.Close()
	answered := sync.OnceFunc(func() { l.waiting.Add(-1) })
	for {
		item, err := reader.Next()
		if err != nil {
			return err
		}
		if answered(); item.Event == nil {
			continue
		}
		for i := range item.Event.Mutations {
			if m := &item.Event.Mutations[i]; l.passes(m) {
				l.offer(item, m)
			}
		}
	}
}

func (l *liveView) offer(item *feed.Item, m *event.Mutation) {
	if len(l.rows) < cap(l.rows) { // spares the formatting
		select {
		case l.rows <- changeOf(item, m):
			return
		default:
		}
	}
	l.skipped.Add(1)
}

// take renders the changes that have come since the last call.
func (l *liveView) take() (liveUpdate, error) {
	u := liveUpdate{Live: l.waiting.Load() == 0, Skipped: l.skipped.Load()}
	for range len(l.rows) {
		row, err := render("change", <-l.rows)
		if err != nil {
			return u, err
		}
		u.Rows = append(u.Rows, row)
	}
	return u, nil
}
