package primary

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/resp"
	"github.com/zankv/zankv/cluster/resp/sentinel"
)

// Front is the part of the Redis front end that this package needs.
type Front interface {
	Dismiss(namespace string)
	Holds() *resp.Holds
	Contact() *resp.Contact
	Admits(nc net.Conn, namespace, user string, password []byte) bool
}

// Options configure a Finder. All are required. The caller may set Front until it calls Run.
type Options struct {
	ID        meta.NodeID
	ClusterID string
	Meta      meta.Watcher
	Table     *replicas.Table
	Roles     Roles
	Front     Front
	// Nodes reaches the HTTP APIs of the own cluster, and Peers those of any cluster.
	Nodes, Peers *http.Client
	// Ports are the Sentinel ports by namespace. Run closes them.
	Ports  map[string]net.Listener
	Logger *slog.Logger
	// Avoids is fitness.Meter.Avoids.
	Avoids func(namespace string) bool
	// StepsAside is reach.Checker.StepsAside.
	StepsAside func(namespace string) bool
	// Now is the system's clock, like time.Now.
	Now func() time.Time

	started chan struct{} // closed when the watches from the node's start have asked their peers
	drain   *drain
}

// Finder watches the namespaces of a node. Any goroutine may call its methods.
type Finder struct {
	Options
	sentinels map[string]*sentinel.Server
	roles     sync.Map // namespace → *knownRole
	watches   sync.Map // namespace → *watch
}

// New returns a Finder.
func New(o Options) *Finder {
	o.started, o.drain = make(chan struct{}), new(drain)
	f := &Finder{Options: o, sentinels: map[string]*sentinel.Server{}}
	for name := range o.Ports {
		f.sentinels[name] = sentinel.New(sentinel.Options{
			Namespace: name,
			View:      func(ctx context.Context) sentinel.View { return f.view(ctx, name) },
			Admits: func(nc net.Conn, user string, password []byte) bool {
				return f.Front.Admits(nc, name, user, password)
			},
		})
	}
	return f
}

// view asks for a namespace's role, and returns what its Sentinel needs.
func (f *Finder) view(ctx context.Context, namespace string) sentinel.View {
	w := f.watch(namespace)
	if w == nil {
		return sentinel.View{}
	}
	v := w.refresh(ctx)
	return sentinel.View{Master: v.Master, Silent: v.silent, InContact: v.InContact, Self: v.Sentinel, Others: v.others}
}

func (f *Finder) watch(namespace string) *watch {
	w, _ := f.watches.Load(namespace)
	found, _ := w.(*watch)
	return found
}

func (f *Finder) role(namespace string) *knownRole {
	k, _ := f.roles.LoadOrStore(namespace, newKnownRole(&f.Options, namespace))
	return k.(*knownRole)
}

// AwaitStart returns when the node knows its namespaces and has asked their peers, or when ctx ends.
func (f *Finder) AwaitStart(ctx context.Context) { await(ctx, f.started) }

// Standby is resp.Options.Standby.
func (f *Finder) Standby(namespace string) (s resp.Standby) {
	if w := f.watch(namespace); w != nil {
		s = w.verdict.Load().standby
	}
	s.Fenced = s.Fenced || !isClosed(f.started)
	return s
}

// LacksQuorum is resp.Options.LacksQuorum. The node's replicas know best. Without any, a watch may know.
func (f *Finder) LacksQuorum(namespace string) (lacks bool) {
	if ns := f.Table.Lookup(namespace); ns != nil {
		for number := range ns.Replicas {
			if r := ns.Replica(number); r != nil && !r.Late() {
				if lacks = r.LacksQuorum(); !lacks {
					return false
				}
			}
		}
	}
	if w := f.watch(namespace); w != nil && !lacks {
		return !w.verdict.Load().InContact
	}
	return lacks
}

// Run serves the Sentinel ports, and keeps a watch for each namespace that needs one, until ctx ends.
func (f *Finder) Run(ctx context.Context) error {
	var group sync.WaitGroup
	defer f.Peers.CloseIdleConnections() // last, because it ends only the dials that no probe waits for
	defer group.Wait()
	for name, ln := range f.Ports {
		group.Go(func() { f.sentinels[name].Serve(ctx, ln) })
	}
	await(ctx, f.Table.Routed)
	stops := map[int64]context.CancelFunc{} // by first magic code, so that a watch keeps its master through a growth
	for ctx.Err() == nil {
		seen := f.Table.Generation()
		f.adjust(ctx, &group, stops)
		if !isClosed(f.started) {
			for _, w := range f.watches.Range {
				await(ctx, w.(*watch).asked)
			}
			close(f.started)
		}
		_ = f.Table.Await(ctx, func() bool { return f.Table.Generation() != seen }) // the loop sees the end of ctx
	}
	return nil
}

func await(ctx context.Context, signal <-chan struct{}) {
	select {
	case <-signal:
	case <-ctx.Done():
	}
}

// adjust starts and ends watches, so that they fit the table.
func (f *Finder) adjust(ctx context.Context, group *sync.WaitGroup, stops map[int64]context.CancelFunc) {
	wanted := map[int64]string{}
	for ns := range f.Table.Configs() {
		if ns.Database == 0 && !ns.Deleted && (ns.FollowsPrimary || f.Ports[ns.Name] != nil) {
			wanted[ns.FirstMagicCode] = ns.Name
		}
	}
	for magic, stop := range stops {
		if wanted[magic] == "" {
			stop()
			delete(stops, magic)
		}
	}
	for name := range f.roles.Range {
		if f.Table.Lookup(name.(string)) == nil {
			f.roles.Delete(name)
		}
	}
	for magic, name := range wanted {
		if stops[magic] != nil {
			continue
		}
		w := newWatch(&f.Options, name, f.role(name), f.sentinels[name])
		watching, stop := context.WithCancel(ctx)
		stops[magic] = stop
		f.watches.Store(name, w)
		group.Go(func() {
			w.run(watching)
			if ctx.Err() == nil {
				f.watches.CompareAndDelete(name, w)
			} else { // the fences need it until the replicas close
				w.stopped.Store(true)
			}
			w.wakeReplicas()
		})
	}
}

// Routes adds the route for load balancers and other nodes.
func (f *Finder) Routes(mux *http.ServeMux) { mux.HandleFunc("GET /primary/{namespace}", f.tell) }

// tell answers with status 200 if this node takes the namespace's writes, and otherwise with 503. With
// drain=true, a stopping node answers 404 in place of 200. HAProxy then keeps its connections, but sends no new ones.
func (f *Finder) tell(w http.ResponseWriter, req *http.Request) {
	name := req.PathValue("namespace")
	ns := f.Table.Lookup(name)
	if ns == nil {
		nodeapi.Refuse(w, http.StatusNotFound, fmt.Errorf("this node serves no namespace %.80q", name))
		return
	}
	var answer nodeapi.Primary
	if watched := f.watch(name); watched != nil {
		answer = watched.verdict.Load().Primary
	} else {
		known := f.role(name)
		known.refresh(req.Context(), ns.Meta.Partitions)
		role, inContact := known.get()
		view := f.Meta.View()
		answer = answerOf(&f.Options, view, &ns.Meta, role, inContact && isClosed(f.started))
		if self := view.Nodes[f.ID]; self != nil && answer.Writable {
			answer.Master = portOf(self, self.NamespacePorts[name])
		}
	}
	status := http.StatusOK
	if drains := req.URL.Query().Get("drain") == "true" && f.drain.check(); !answer.Writable {
		status = http.StatusServiceUnavailable
	} else if drains {
		status = http.StatusNotFound
	}
	nodeapi.ReplyStatus(w, status, answer)
}

// answerOf returns the node's answer as far as a role decides it.
func answerOf(o *Options, view *meta.View, ns *meta.Namespace, role nodeapi.Role, inContact bool) nodeapi.Primary {
	// The role comes over HTTP, and commands go over gRPC. So a leader's answer doesn't prove that they arrive.
	inContact = inContact && !o.StepsAside(ns.Name)
	a := nodeapi.Primary{Cluster: o.ClusterID, InContact: inContact, Generation: role.Generation, Sole: role.Sole}
	self := view.Nodes[o.ID]
	if self != nil {
		a.Sentinel = portOf(self, self.SentinelPorts[ns.Name])
	}
	a.Avoid = o.Avoids(ns.Name) || o.drain.stopping.Load()
	a.Writable = inContact && !role.SyncerWriteOnly && !ns.Deleted() && (self == nil || self.Role == "")
	return a
}
