package remote

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/remote/remotepb"
)

// Options are the options of a Registry. Nodes and Process are required.
type Options struct {
	// Nodes are gRPC addresses of some of the cluster's nodes, host:port. These nodes name the
	// others.
	Nodes []string
	// Cluster is the id of the cluster. "" accepts the cluster of the first node that answers.
	// Nodes of another cluster are ignored.
	Cluster string
	// Process names this process for people, in the nodes' logs.
	Process string
	// Dial is added to the gRPC options. Package direct says when connections have TLS.
	Dial   []grpc.DialOption
	Logger *slog.Logger
}

// Pauses in the search for a node: after a round in which none answered, and after a session that
// broke.
const (
	restLeast = 100 * time.Millisecond
	restMost  = 2 * time.Second
)

// Registry gives access to a cluster's registry of changefeeds through its nodes. The caller closes
// it.
type Registry struct {
	*meta.FeedPublisher
	o     Options
	ctx   context.Context // ends with Close
	close context.CancelFunc
	group sync.WaitGroup

	// restarts counts how often the cluster was set up anew. ahead is added to the nodes' revisions, so
	// that they continue.
	restarts, ahead atomic.Int64

	mu struct {
		sync.Mutex
		session *session      // nil while there is none
		changed chan struct{} // closed when session changes
		cluster string
		nodes   []string // candidates: Options.Nodes, then the nodes that a welcome named
		first   int      // index of the node to try next
		last    error    // why there is no session
	}
}

var _ changefeed.Registry = (*Registry)(nil)

// Open returns a registry that looks for a node in the background. Ready waits for it.
func Open(o Options) (*Registry, error) {
	if len(o.Nodes) == 0 || o.Process == "" || len(o.Process) > maxName {
		return nil, errors.New("changefeed registry: want at least one node, host:port, and a name for this process of at most 255 bytes")
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	r := &Registry{FeedPublisher: meta.NewFeedPublisher(), o: o}
	r.ctx, r.close = context.WithCancel(context.Background())
	r.mu.changed, r.mu.cluster, r.mu.nodes = make(chan struct{}), o.Cluster, slices.Clone(o.Nodes)
	r.group.Go(r.run)
	return r, nil
}

// Close ends the session. Claims that weren't released are lost, and the node gives them to others.
func (r *Registry) Close() error {
	r.close()
	r.group.Wait()
	r.FeedPublisher.Close()
	return nil
}

// Restarts returns how often the cluster was found to be set up anew, without its changefeeds.
func (r *Registry) Restarts() int64 { return r.restarts.Load() }

// anewAfter is how long a node's view must be behind before it is shown all the same. A node that only
// lags catches up in that time.
const anewAfter = 3 * time.Second

// show publishes a session's latest view, unless the node lags behind the last one. Nodes don't count
// revisions alike: each adds some when it loses etcd, and a cluster that was set up anew begins again.
func (r *Registry) show(f *follower) {
	if f.latest == nil {
		return
	}
	view, ahead, last := *f.latest, r.ahead.Load(), r.View()
	view.Revision += ahead
	if view.Revision < last.Revision || view.Revision == last.Revision && !reflect.DeepEqual(view.Feeds, last.Feeds) {
		if f.latest.Revision == 0 || time.Since(f.began) < anewAfter { // with 0 the node hasn't read anything yet
			return
		}
		if f.latest.Revision <= (last.Revision-ahead)/2 {
			r.restarts.Add(1)
		}
		r.ahead.Add(last.Revision + 1 - view.Revision)
		view.Revision = last.Revision + 1
	}
	f.latest = nil
	r.Publish(&view)
}

// Ready waits for a session and returns the cluster's id.
func (r *Registry) Ready(ctx context.Context) (cluster string, err error) {
	if _, err := r.current(ctx); err != nil {
		return "", err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.cluster, nil
}

// Nodes returns the known gRPC addresses of the cluster's nodes, those from Options.Nodes first.
func (r *Registry) Nodes() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.mu.nodes)
}

// run keeps one session after the other.
func (r *Registry) run() {
	backoff, told := wait.Backoff{First: restLeast, Longest: restMost, Jitter: true}, false
	for tried := 1; r.ctx.Err() == nil; tried++ {
		began := time.Now()
		node := r.candidate()
		s := newSession(r, node)
		err := s.run()
		if r.ctx.Err() != nil {
			return
		}
		if s.welcomed.Load() {
			r.o.Logger.Warn("the session with a node for changefeeds is over; another one is looked for", "node", node, "lasted", time.Since(began).Round(time.Millisecond), "err", err)
			backoff.Reset()
			tried, told = 0, false
		}
		r.failed(err)
		if tried%len(r.Nodes()) == 0 { // every node was tried, or a session broke
			if tried > 0 && !told {
				r.o.Logger.Warn("no node answers for changefeeds; they are asked again and again", "nodes", strings.Join(r.Nodes(), ","), "err", err)
				told = true
			}
			_ = backoff.Wait(r.ctx) // the loop looks at the context
		}
	}
}

func (r *Registry) candidate() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.nodes[r.mu.first%len(r.mu.nodes)]
}

// failed moves on to the next node.
func (r *Registry) failed(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.mu.last = fmt.Errorf("%s: %w", r.mu.nodes[r.mu.first], err)
	}
	r.mu.first = (r.mu.first + 1) % len(r.mu.nodes)
}

func (r *Registry) lastFailure() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.last
}

// set makes s the current session.
func (r *Registry) set(s *session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.session = s
	close(r.mu.changed)
	r.mu.changed = make(chan struct{})
}

// unset clears the current session if it is s.
func (r *Registry) unset(s *session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.session == s {
		r.mu.session = nil
	}
}

// join adds the nodes that a welcome names to the candidates. It returns false if the node belongs
// to another cluster.
func (r *Registry) join(w *remotepb.Welcome) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.cluster = cmp.Or(r.mu.cluster, w.GetCluster())
	if w.GetCluster() != r.mu.cluster {
		return false
	}
	first := r.mu.nodes[r.mu.first]
	nodes := slices.Clone(r.o.Nodes)
	for _, n := range w.GetNodes()[:min(len(w.GetNodes()), maxNodes)] {
		if !slices.Contains(nodes, n) {
			nodes = append(nodes, n)
		}
	}
	r.mu.nodes, r.mu.first = nodes, max(slices.Index(nodes, first), 0)
	return true
}

// current waits for a session and returns it.
func (r *Registry) current(ctx context.Context) (*session, error) {
	for {
		r.mu.Lock()
		s, changed := r.mu.session, r.mu.changed
		r.mu.Unlock()
		if s != nil {
			return s, nil
		}
		select {
		case <-changed:
		case <-r.ctx.Done():
			return nil, meta.ErrClosed
		case <-ctx.Done():
			return nil, unavailable("no node has a session for this process", cmp.Or(r.lastFailure(), ctx.Err()))
		}
	}
}

// ask sends a request over the current session. A request that may have reached a node isn't
// repeated.
func (r *Registry) ask(ctx context.Context, request *remotepb.Request) (*remotepb.Response, error) {
	for {
		s, err := r.current(ctx)
		if err != nil {
			return nil, err
		}
		answer, err := s.ask(ctx, request, nil)
		if !errors.Is(err, errNotSent) {
			return answer, err
		}
	}
}

// do is like ask, for requests whose answer is only an error.
func (r *Registry) do(ctx context.Context, request *remotepb.Request) error {
	_, err := r.ask(ctx, request)
	return err
}

// Create implements changefeed.Registry.
func (r *Registry) Create(ctx context.Context, s changefeed.Spec) error {
	value, err := meta.EncodeFeedValue(&s)
	if err != nil {
		return err
	}
	return r.do(ctx, &remotepb.Request{What: &remotepb.Request_Create{Create: value}})
}

// Update implements changefeed.Registry.
func (r *Registry) Update(ctx context.Context, s changefeed.Spec) (changefeed.Spec, error) {
	value, err := meta.EncodeFeedValue(&s)
	if err != nil {
		return s, err
	}
	answer, err := r.ask(ctx, &remotepb.Request{What: &remotepb.Request_Update{Update: value}})
	if err != nil {
		return s, err
	}
	var next changefeed.Spec
	if err := json.Unmarshal(answer.GetSpec(), &next); err != nil {
		return s, unavailable("a node's answer can't be read", err)
	}
	return next, nil
}

// Remove implements changefeed.Registry.
func (r *Registry) Remove(ctx context.Context, id string) error {
	return r.do(ctx, &remotepb.Request{What: &remotepb.Request_Remove{Remove: id}})
}

// SetProgress implements changefeed.Registry.
func (r *Registry) SetProgress(ctx context.Context, id string, partition uint32, p changefeed.Progress) error {
	value, err := meta.EncodeFeedValue(&p)
	if err != nil {
		return err
	}
	return r.do(ctx, &remotepb.Request{What: &remotepb.Request_SetProgress{SetProgress: &remotepb.SetProgress{Changefeed: id, Partition: partition, Progress: value}}})
}

// Claim implements changefeed.Registry. It takes one round trip to the node, besides the node's own
// to etcd.
func (r *Registry) Claim(ctx context.Context, id string, partition uint32, process string) (changefeed.Claim, error) {
	request := &remotepb.Request{What: &remotepb.Request_Claim{Claim: &remotepb.Claim{Changefeed: id, Partition: partition, Process: process}}}
	for {
		s, err := r.current(ctx)
		if err != nil {
			return nil, err
		}
		c, err := s.claim(ctx, request)
		if err == nil {
			return c, nil
		}
		if !errors.Is(err, errNotSent) {
			return nil, err
		}
	}
}
