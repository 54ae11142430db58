package growth

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// Options are the parts of the elected driver that a Grower uses.
type Options struct {
	Meta   meta.Watcher
	Office meta.Catalog
	// Send sends a request to a node, and decodes its answer.
	Send func(ctx context.Context, within time.Duration, n *meta.Node, r nodeapi.Request, answer any) error
	// Settled reports whether all replicas of a partition are caught up, and none is being moved.
	Settled func(*meta.Placement) bool
	// Grown is called after a growth.
	Grown  func()
	Logger *slog.Logger
}

// Grower carries out the orders to grow during one office. Any goroutine may call its methods.
type Grower struct {
	o       Options
	mu      sync.Mutex
	running map[string]*Status
}

// New returns a Grower that does nothing until Run.
func New(o Options) *Grower { return &Grower{o: o, running: map[string]*Status{}} }

// Status describes a growth that is under way.
type Status struct {
	To    int       `json:"to"`
	Began time.Time `json:"began"`
	// Only the elected driver knows the rest. Bytes is the size of all replicas, and Progress the share of it that is
	// copied and compared. Remaining is the time for the rest in seconds, or -1 if it isn't known.
	Bytes     int64   `json:"bytes"`
	Progress  float64 `json:"progress"`
	Remaining int64   `json:"remaining_seconds"`
	// Obstacles keep it from its end.
	Obstacles []nodeapi.Obstacle `json:"obstacles,omitempty"`
}

// Status returns nil unless a namespace has an order. g is nil in a driver that isn't the elected one.
func (g *Grower) Status(ns *meta.Namespace) *Status {
	if ns.Growing.Partitions == 0 {
		return nil
	}
	ordered := newStatus(ns.Growing)
	if g == nil {
		return ordered
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if s := g.running[ns.Name]; s != nil && s.Began.Equal(ordered.Began) {
		return s
	}
	return ordered
}

func newStatus(order meta.Growing) *Status {
	return &Status{To: order.Partitions, Began: time.Unix(0, order.Began).UTC(), Remaining: -1}
}

// Order is what an operator asks for.
type Order struct {
	Namespace  string
	Partitions int
	// AllowSpanning accepts that commands of the clients will span partitions.
	DropReaders, AllowSpanning, AllowFullSync, DryRun bool
}

// Order stores an order, unless it is a dry run or the report has obstacles. It may be repeated, also after the
// growth: then the report is from and to the same count.
func (g *Grower) Order(ctx context.Context, o Order) (*Report, error) {
	v := g.o.Meta.View()
	ns := v.Namespaces[o.Namespace]
	switch {
	case ns == nil:
		return nil, fmt.Errorf("namespace %.40q: %w", o.Namespace, meta.ErrNotFound)
	case ns.Database != 0:
		return nil, fmt.Errorf("%s is a database: grow %s, and all its databases follow", ns.Name,
			database.Home(ns.Name, ns.Database))
	case ns.LastGrowth() != nil && len(ns.Partitions) == o.Partitions:
		return &Report{Namespace: ns.Name, From: o.Partitions, To: o.Partitions}, nil
	}
	order := meta.Growing{Partitions: o.Partitions, DropReaders: o.DropReaders || ns.Growing.DropReaders}
	order.AllowFullSync = o.AllowFullSync || ns.Growing.AllowFullSync
	r := g.look(ctx, v, ns.Name, order, true)
	if len(r.Spanning) > 0 && !o.AllowSpanning {
		r.obstruct("they lose their atomicity or are refused, as partitions.md says; accept that with --allow-spanning",
			"clients have used commands that will span partitions: %s", strings.ToUpper(strings.Join(r.Spanning, ", ")))
	}
	if other := ns.Growing.Partitions; other != 0 && other != o.Partitions {
		r.obstruct("wait for that, or end it with --abort", "it is growing to %d partitions", other)
	} else if other != 0 && !o.DryRun {
		r.Obstacles = r.Obstacles[:0] // the growth waits for them, and shows them
	}
	if o.DryRun || len(r.Obstacles) > 0 {
		return r, nil
	}
	_, err := g.o.Office.Update(ctx, ns.Name, func(stored *meta.Namespace) error {
		was := &stored.Growing
		if stored.MagicCode != ns.MagicCode || was.Partitions != 0 && was.Partitions != o.Partitions {
			return fmt.Errorf("namespace %s: %w: it got another order meanwhile", ns.Name, meta.ErrStale)
		}
		if was.DropReaders, was.AllowFullSync = order.DropReaders, order.AllowFullSync; was.Partitions == 0 {
			was.Partitions, was.Began = o.Partitions, time.Now().UnixNano()
		}
		return nil
	})
	return r, err
}

// Abort removes a namespace's order. meta.ErrStale: it has none.
func (g *Grower) Abort(ctx context.Context, name string) error {
	_, err := g.o.Office.Update(ctx, name, func(ns *meta.Namespace) error {
		if ns.Growing.Partitions == 0 {
			return fmt.Errorf("%w: namespace %s isn't growing, and has %d partitions", meta.ErrStale, name, ns.Partitions)
		}
		return endOrder(ns)
	})
	return err
}

// endOrder also withdraws an attempt.
func endOrder(ns *meta.Namespace) error {
	ns.Growing = meta.Growing{Attempt: ns.Growing.Attempt}
	return nil
}

const lookEvery = 250 * time.Millisecond

// Run follows the orders until ctx ends.
func (g *Grower) Run(ctx context.Context) {
	var group sync.WaitGroup
	defer group.Wait()
	for v := range g.o.Meta.Watch(ctx) {
		g.mu.Lock()
		for name, ns := range v.Namespaces {
			if ns.Growing.Partitions != 0 && g.running[name] == nil {
				g.running[name] = newStatus(ns.Growing)
				group.Go(func() { g.follow(ctx, name) })
			}
		}
		g.mu.Unlock()
	}
}

// follow works on a namespace as long as it has an order.
func (g *Grower) follow(ctx context.Context, name string) {
	var c *course
	for ctx.Err() == nil {
		v := g.ordered(name)
		if v == nil {
			return
		}
		if order := v.Namespaces[name].Growing; c == nil || c.began != order.Began {
			c = &course{g: g, name: name, began: order.Began, attempts: attemptPauses, rehearsals: rehearsalPauses}
		}
		c.advance(ctx, v)
		_ = wait.For(ctx, lookEvery) // the loop looks at ctx
	}
}

// ordered returns the view if a namespace has an order in it. Otherwise Run has to begin again for the next one.
func (g *Grower) ordered(name string) *meta.View {
	g.mu.Lock()
	defer g.mu.Unlock()
	v := g.o.Meta.View()
	if ns := v.Namespaces[name]; ns == nil || ns.Growing.Partitions == 0 {
		delete(g.running, name)
		return nil
	}
	return v
}

func (g *Grower) show(name string, s *Status) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running[name] = s
}

// The pauses after attempts and after rehearsals that have failed. Only an attempt makes clients wait.
var (
	attemptPauses   = wait.Backoff{First: 15 * time.Second, Longest: 30 * time.Minute}
	rehearsalPauses = wait.Backoff{First: time.Second, Longest: 30 * time.Second}
)

// course is what the driver remembers of one order.
type course struct {
	g     *Grower
	name  string
	began int64
	// The remaining time comes from the progress since an earlier look.
	since                time.Time
	progress             float64
	attempts, rehearsals wait.Backoff
	failure              error
	notBefore            time.Time
}

// advance looks at the copies, and makes an attempt if it can succeed.
func (c *course) advance(ctx context.Context, v *meta.View) {
	order := v.Namespaces[c.name].Growing
	if order.Sealing { // another driver's attempt, or one whose withdrawal has failed
		c.g.withdraw(ctx, c.name, order.Attempt)
		return
	}
	r := c.g.look(ctx, v, c.name, order, false)
	c.g.show(c.name, c.status(order, r))
	if !r.complete || len(r.Obstacles) > 0 || time.Now().Before(c.notBefore) {
		return
	}
	log := c.g.o.Logger.With("namespace", c.name, "from", r.From, "to", r.To)
	a := &attempt{g: c.g, view: v, family: v.Family(c.name), order: order}
	if err := a.rehearse(ctx); err != nil {
		c.failure = fmt.Errorf("the check before the pause has failed: %w", err)
		c.notBefore = time.Now().Add(c.rehearsals.Next())
		return
	}
	if err := a.run(ctx); err != nil {
		c.failure = fmt.Errorf("the last attempt to change over has failed: %w", err)
		c.notBefore = time.Now().Add(c.attempts.Next())
		log.Warn("an attempt to grow a namespace has failed, and will be repeated", "err", err)
		return
	}
	log.Info("a namespace has grown")
	c.failure, c.notBefore = nil, time.Now().Add(attemptPauses.First) // the view may still show the order
	c.g.o.Grown()
}

func (c *course) status(order meta.Growing, r *Report) *Status {
	s := newStatus(order)
	s.Bytes, s.Progress, s.Obstacles = int64(r.bytes), r.copied/max(r.bytes, 1), r.Obstacles
	switch {
	case r.complete:
		s.Progress, s.Remaining = 1, 0
	case c.since.IsZero() || s.Progress < c.progress:
		c.since, c.progress = time.Now(), s.Progress
	case s.Progress > c.progress:
		s.Remaining = int64(time.Since(c.since).Seconds() * (1 - s.Progress) / (s.Progress - c.progress))
	}
	if c.failure != nil {
		s.Obstacles = append(s.Obstacles, nodeapi.Obstacle{
			Reason: c.failure.Error(),
			Remedy: "it is repeated from " + c.notBefore.UTC().Format(time.RFC3339) + " on; --abort ends the growth",
		})
	}
	return s
}
