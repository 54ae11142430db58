package console

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/tablestats"
)

// Driver is what the console needs from its placement driver.
type Driver interface {
	// Cluster returns the present picture of the cluster.
	Cluster(ctx context.Context) (*Cluster, error)
	// MayRead returns an error if the sender of a request may not see the keys of a namespace.
	MayRead(r *http.Request, namespace string) error
	// Tables counts the tables of a namespace and its databases.
	Tables(r *http.Request, namespace string) (*tablestats.Report, error)
}

// Options configures a console.
type Options struct {
	Driver             Driver
	Meta               meta.Watcher
	ClusterID, Version string
	// Address is that of the driver's HTTP API, for the commands that pages show.
	Address string
	// HTTP and Dial reach the data nodes as the driver. Token is the operator's token, or "".
	HTTP  *http.Client
	Dial  direct.Dial
	Token string
	// DialPeer reaches the data nodes of other clusters.
	DialPeer direct.Dial
	// Doctor checks the changefeeds and links. It may be nil.
	Doctor Doctor
	// SampleEvery is the time between two points of the plots. With 0 there are no plots.
	SampleEvery time.Duration
	Logger      *slog.Logger
}

// mostReaders bounds the live views and the searches of histories that run at the same time. Each reads
// the logs of data nodes.
const mostReaders = 8

// Console serves the pages. Create it with New.
type Console struct {
	opts    Options
	samples samples
	exams   *examiner
	readers chan struct{} // holds a token for each reader of logs
}

// New returns a console. Its plots stay empty, and its changefeeds unchecked, until Run.
func New(opts Options) *Console {
	c := &Console{opts: opts, readers: make(chan struct{}, mostReaders)}
	c.exams = newExaminer(c.examine)
	return c
}

// Run takes samples, and makes the doctor's checks when pages ask for them, until ctx ends. Then it returns nil.
func (c *Console) Run(ctx context.Context) error {
	var group sync.WaitGroup
	group.Go(func() { c.exams.run(ctx) })
	if c.opts.SampleEvery != 0 {
		c.sample(ctx)
	}
	group.Wait()
	return nil
}

// Routes adds the pages to a mux.
func (c *Console) Routes(mux *http.ServeMux) {
	mux.Handle("GET /{$}", c.page("overview", c.overview))
	mux.Handle("GET /console/partitions", c.page("partitions", c.partitions))
	mux.Handle("GET /console/keys", c.page("keys", c.guarded(c.keys)))
	mux.Handle("GET /console/changefeeds", c.page("changefeeds", c.guarded(c.changefeeds)))
	mux.Handle("GET /console/conflicts", c.page("conflicts", c.guarded(c.conflicts)))
	mux.Handle("GET /console/history", c.page("history", c.guarded(c.history)))
	mux.Handle("GET /console/changes", c.page("changes", c.guarded(c.changes)))
	mux.HandleFunc("GET /console/stream", c.stream)
	mux.HandleFunc("GET /console/static/{file}", serveStatic)
}

// takeReader reserves one of the mostReaders places. The caller calls leave when it is done.
func (c *Console) takeReader() (leave func(), err error) {
	select {
	case c.readers <- struct{}{}:
		return func() { <-c.readers }, nil
	default:
		return nil, refuse(http.StatusServiceUnavailable,
			"%d live views and histories are open at this placement driver: close one", mostReaders)
	}
}
