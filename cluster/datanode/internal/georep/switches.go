package georep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/duration"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition/primacy"
	"github.com/zankv/zankv/cluster/store"
)

const (
	// awaitFor is how long a request waits for checkpoints. The tool then shows the progress, and asks again.
	awaitFor = time.Second
	// maxSwitchBody holds the ends of a thousand partitions in 16 databases, for several namespaces.
	maxSwitchBody = 16 << 20
	// namespacesAtOnce bounds the namespaces of one request that are served in parallel.
	namespacesAtOnce = 32
)

// Switches serves the calls with which tools switch namespaces. Any node answers, for any number of
// namespaces at once.
type Switches struct {
	*leaders
	cluster string
}

// Routes adds the routes for tools, and those for the other nodes.
func (s *Switches) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET /switch", s.serve)
	mux.HandleFunc("POST /switch", s.serve)
	mux.HandleFunc("GET /switch/{partition}", s.serveHere)
	mux.HandleFunc("POST /switch/{partition}", s.serveHere)
}

func (s *Switches) serveHere(w http.ResponseWriter, req *http.Request) {
	var r request
	if req.Method == http.MethodPost {
		if err := nodeapi.ReadBody(w, req, maxSwitchBody, &r); err != nil {
			nodeapi.Refuse(w, http.StatusBadRequest, fmt.Errorf("the body: %w", err))
			return
		}
	}
	a, ok := s.answerHere(w, req, r)
	if !ok {
		a.Error = "this node couldn't serve it as the leader"
	}
	r.audit(req.Context(), replicas.PartitionID(req.PathValue("partition")).Namespace, a.Refusal, a.Error)
	if ok {
		nodeapi.Reply(w, a)
	}
}

// serve answers GET /switch[?namespace=<name>…] and POST /switch with a nodeapi.Switched for each namespace.
// The parameter within shortens the wait for partitions without a leader.
func (s *Switches) serve(w http.ResponseWriter, req *http.Request) {
	asks, err := s.parse(w, req)
	within := roleWait
	if text := req.URL.Query().Get("within"); text != "" && err == nil {
		if within, err = duration.Parse(text); err != nil || within <= 0 || within > roleWait {
			err = fmt.Errorf("within=%.40q: want a time of at most %s", text, roleWait)
		}
	}
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, err)
		return
	}
	var mu sync.Mutex
	var group errgroup.Group
	group.SetLimit(namespacesAtOnce)
	all := map[string]nodeapi.Switched{}
	for name, ask := range asks {
		f, ok := s.family(name, within)
		if !ok {
			continue
		}
		group.Go(func() error {
			result := f.serve(req.Context(), ask)
			mu.Lock()
			defer mu.Unlock()
			all[name] = result
			return nil
		})
	}
	_ = group.Wait() // each result carries its own error
	auditSwitches(req.Context(), asks, all)
	nodeapi.Reply(w, all)
}

func (s *Switches) parse(w http.ResponseWriter, req *http.Request) (asks map[string]nodeapi.Switch, err error) {
	if req.Method == http.MethodPost {
		if err := nodeapi.ReadBody(w, req, maxSwitchBody, &asks); err != nil {
			return nil, fmt.Errorf("the body: %w", err)
		}
		for name, ask := range asks {
			if err := ask.Validate(); err != nil {
				return nil, fmt.Errorf("namespace %.80q: %w", name, err)
			}
		}
		return asks, nil
	}
	names := req.URL.Query()["namespace"]
	if len(names) == 0 {
		names = slices.Collect(maps.Keys(s.meta.View().Namespaces))
	}
	asks = map[string]nodeapi.Switch{}
	for _, name := range names {
		asks[name] = nodeapi.Switch{}
	}
	return asks, nil
}

// family is a namespace with its databases, for one request.
type family struct {
	*Switches
	name   string
	cut    store.Partitioning
	ids    []meta.PartitionID // partition 0 of the namespace comes first
	within time.Duration
	// growing excludes a planned switch, because a grant names the histories of both clusters. A failover goes on.
	growing bool
}

// family returns false if the name is that of no namespace, or of a database.
func (s *Switches) family(name string, within time.Duration) (*family, bool) {
	view := s.meta.View()
	ns := view.Namespaces[name]
	if ns == nil || ns.Database != 0 || ns.Deleted() {
		return nil, false
	}
	ids, err := metacache.PartitionsNamed(view, name)
	cut := store.Partitioning{Hash: ns.PartitionHash, Partitions: uint32(len(ns.Partitions))}
	return &family{s, name, cut, ids, within, ns.Growing.Partitions != 0}, err == nil
}

func (f *family) serve(ctx context.Context, ask nodeapi.Switch) (result nodeapi.Switched) {
	var err error
	switch {
	case ask.Call == nil && ask.Await == nil:
		result.Side = f.side(f.askWithDatabases(ctx, f.ids, f.within, false, always(request{Whole: true})))
	case !f.records(f.name):
		err = primacy.ErrUnrecorded
	case f.growing && (ask.Await != nil || ask.Call.Kind == primacy.Begin):
		err = fmt.Errorf("namespace %s of %s is growing: wait for that, or run placedriver ctl namespace grow %s --abort",
			f.name, f.cluster, f.name)
	case ask.Await != nil:
		result.Side, result.Lag = f.await(ctx, ask.Await)
	default:
		result, err = f.call(ctx, ask.Call)
	}
	if refusal, ok := errors.AsType[primacy.Refusal](err); ok {
		result.Refusal = &refusal
	} else if err != nil {
		result.Error = err.Error()
	}
	return result
}

// call gathers the evidence for a call, lets the record decide, and sends its order to all partitions.
func (f *family) call(ctx context.Context, c *primacy.Call) (result nodeapi.Switched, err error) {
	var found primacy.Evidence
	switch c.Kind {
	case primacy.Yield: // also closes the partitions that answer while partition 0 doesn't
		result.Side = f.side(f.byHand(ctx, f.ids, f.within, c))
		return result, nil
	case primacy.Commit:
		result.Side = f.push(ctx)
		found.Ends, found.ClosedAt = result.Ends(), result.Ordered
	case primacy.Accept:
		result.Side, result.Lag = f.await(ctx, &c.Grant.Ends)
		found.Covered, found.Grown = result.Lag.Covered(), result.GrownSince(c.Grant)
	}
	a := f.askEach(ctx, f.ids[:1], f.within, always(request{Request: primacy.Request{Call: c, Evidence: found}}))[0]
	switch {
	case a.Error != "":
		return result, fmt.Errorf("partition %s: %s", a.id, a.Error)
	case a.Refusal != nil:
		return result, *a.Refusal
	case c.Kind == primacy.Commit: // clients wait, and all partitions are closed. Run sends the order.
		result.Record = a.Record
	default:
		result.Side = f.order(ctx, c.Order(a.Record))
	}
	return result, nil
}

// push reads the record, and sends its order to all partitions.
func (f *family) push(ctx context.Context) primacy.Side {
	return f.order(ctx, f.askEach(ctx, f.ids[:1], f.within, always(request{Whole: true}))[0].Record.Order())
}

func (f *family) order(ctx context.Context, o primacy.Order) primacy.Side {
	r := request{Whole: true}
	if o.Revision != 0 {
		r.Order = &o
	}
	return f.side(f.askWithDatabases(ctx, f.ids, f.within, true, always(r)))
}

// await waits for a moment until the checkpoints of all partitions cover another cluster's ends.
func (f *family) await(ctx context.Context, ends *primacy.Ends) (primacy.Side, primacy.Lag) {
	deadline, logs := time.Now().Add(awaitFor), map[string][]primacy.End{}
	for _, end := range ends.Logs {
		logs[end.Namespace] = append(logs[end.Namespace], end)
	}
	all := f.askWithDatabases(ctx, f.ids, f.within, false, func(id meta.PartitionID) request {
		own := *ends
		own.Logs = logs[id.Namespace]
		return request{Await: new(own.Sharing(f.cut, uint32(id.Number))), Patience: time.Until(deadline)}
	})
	var lag primacy.Lag
	for _, a := range all {
		if delete(logs, a.id.Namespace); a.Error != "" {
			a.Lag.Missing = []string{fmt.Sprintf("%s of %s: %s", a.id, f.cluster, a.Error)}
		}
		lag.Add(a.Lag)
	}
	for _, end := range slices.Concat(slices.Collect(maps.Values(logs))...) { // of databases that are missing here
		lag.Add(end.Lag(nil))
	}
	return f.side(all), lag
}

func (f *family) side(all []answer) primacy.Side {
	first := all[0]
	s := primacy.Side{Cluster: f.cluster, Hash: f.cut.Hash, Recorded: f.records(f.name), Record: first.Record}
	if first.Error == "" && !first.Records {
		s.Recorded, s.Record = false, first.Unrecorded()
	}
	if ns := f.meta.View().Namespaces[f.name]; ns != nil {
		for _, g := range ns.Growths {
			if len(g.Ends) > 0 {
				s.Former = append(s.Former, g.Ends[0].History)
			}
		}
	}
	for _, a := range all {
		since, _ := event.ParsePosition(cmp.Or(a.Position, "0-0")) // a leader has written it
		s.Partitions = append(s.Partitions, primacy.Part{
			Namespace: a.id.Namespace, Number: uint32(a.id.Number), Error: a.Error, Closed: a.SyncerWriteOnly,
			Since: since, History: a.History, Revision: a.Order.Revision, LastEvent: a.LastEvent,
		})
	}
	return s
}
