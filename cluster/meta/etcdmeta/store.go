// Package etcdmeta is the meta.Store in etcd (v3).
//
// The keys of a cluster are below /ZanRedisDBMetaData/<cluster id>/ and have JSON values:
//
//	ClusterMeta                          {UID, MaxGID, MaxRegID}: the highest ids allocated
//	Namespaces/<ns>/NamespaceMeta        meta.Namespace
//	Namespaces/<ns>/Users/<number>       meta.UserChanges: see record.go
//	Namespaces/<ns>/<number>/ReplicaInfo meta.Placement
//	Namespaces/<ns>/<number>/RealLeader  meta.Leader
//	DataNodes/Node-<id>                  meta.Node and the registering process's Instance; under a lease
//	NodeAddresses/Node-<id>              meta.Node; stays when the lease has ended
//	Claims/<ns>                          MinGID of a creation in progress
//	DeletedNamespaces/<magic code>       meta.Purge, until all nodes have deleted their data
//	Encryption                           secure.Modes
//	Changefeeds/<id>/Spec                changefeed.Spec
//	Changefeeds/<id>/<number>/Progress   changefeed.Progress of a partition
//	Changefeeds/<id>/<number>/Owner      changefeed.Owner: a claim; under the lease of its process
//	Changefeeds/.Changed.<id>            changefeed.View.Changed, a decimal; stays when the changefeed is removed
//	ChangefeedEpochs/<id>/<number>       the last claim's epoch, a decimal; stays when the changefeed is removed
//	PDInfo/PDNodes/Node-<id>             meta.Driver and the registering process's Instance; under a lease
//	PDInfo/PDLeaderSession               the same of the elected driver; under its lease
//	PDInfo/Records/<name>                what elected drivers store for their successors
//	PDLearners/<role>/…                  the same as PDInfo/… for placement drivers with a learner role
//	Compaction                           the revision for the next compaction, a decimal: see compactor
//
// Invariants:
//
//  1. A namespace exists when its NamespaceMeta exists. A creation writes that key last, and only
//     while it still holds its claim. Placements that a crash left behind are never shown, and the
//     next creation removes them.
//  2. Every change is a transaction that compares the values on which the change was decided. (A
//     namespace has up to 1023 partitions, but etcd allows only 128 operations in a transaction.
//     Hence the claim.)
//  3. Every view comes from one listing plus all events after its revision. After a compaction or a
//     broken connection the keys are listed again.
//  4. If the UID in ClusterMeta changes, etcd was emptied or replaced (meta.View.Replaced). If only the
//     revision goes back, it was restored from a backup. In both cases views show its content, and their
//     revisions keep growing.
//  5. A value that can't be decoded changes nothing and is logged.
//  6. Changefeeds are followed separately, and only after the first call of Changefeeds. So their
//     progress, which is saved all the time, wakes no watcher of the cluster. (Their keys sort
//     before all other keys that views show, so one range watch can leave them out.)
//  7. Placement drivers are followed separately, too. The elected one's writes compare the revision
//     of PDLeaderSession, which its election wrote.
//  8. A claim is valid while its Owner key has the revision at which the claim wrote it. Every
//     write under the claim compares that revision.
//
// Concurrency: one goroutine follows etcd, each session has another, changefeeds have two,
// placement drivers one and one for each candidate, one compacts, and one probes the members.
// Close waits for all of them.
//
// Crash safety: this package keeps nothing on disk. A request whose answer was lost may have taken
// effect; it returns meta.ErrUnavailable.
package etcdmeta

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cluster/meta"
)

// Options select the etcd and the cluster. A zero value means the default given here.
type Options struct {
	// Endpoints are etcd's client addresses: host:port, http://host:port or https://host:port.
	Endpoints []string
	ClusterID string
	Access    meta.Access
	// DriverRole is the learner role of this process, if it is a placement driver with one.
	// Drivers then are those of the role, with an election of their own.
	DriverRole string
	// LeaseTTL is how long a node counts as live after its last renewal: 15 s, in whole seconds.
	LeaseTTL time.Duration
	// ClaimTTL is how long a process keeps its claims of changefeed partitions after its last
	// renewal: 5 s, in whole seconds.
	ClaimTTL time.Duration
	// RequestTimeout bounds each request to etcd: 5 s.
	RequestTimeout time.Duration
	// CheckInterval is the interval of the checks that etcd wasn't replaced: 10 s.
	CheckInterval time.Duration
	// CompactAfter is the minimum age of etcd's history before it is compacted. 0 turns compaction
	// off. See compactor.
	CompactAfter time.Duration
	// QuotaBytes is etcd's --quota-backend-bytes, which etcd doesn't report to clients: 2 GiB,
	// etcd's own default.
	QuotaBytes int64
	// Logger: slog.Default.
	Logger *slog.Logger
}

func (o *Options) complete() error {
	if len(o.Endpoints) == 0 {
		return errors.New("etcdmeta: no endpoints: give etcd's client addresses")
	}
	if err := meta.ValidateClusterID(o.ClusterID); err != nil {
		return err
	}
	if err := o.Access.Validate(o.Endpoints); err != nil {
		return fmt.Errorf("etcdmeta: %w", err)
	}
	o.QuotaBytes = cmp.Or(o.QuotaBytes, 2<<30)
	setDefault(&o.LeaseTTL, 15*time.Second)
	setDefault(&o.ClaimTTL, 5*time.Second)
	setDefault(&o.RequestTimeout, 5*time.Second)
	setDefault(&o.CheckInterval, 10*time.Second)
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	return nil
}

func setDefault(d *time.Duration, to time.Duration) {
	if *d <= 0 {
		*d = to
	}
}

// Store gives access to one cluster's metadata.
type Store struct {
	*meta.Publisher
	opts   Options
	keys   layout
	client *clientv3.Client // use it through etcd(): it is nil until connected is closed
	log    *slog.Logger

	tls       *tls.Config // nil for plain connections
	connected chan struct{}
	endpoints endpoints
	refusal   atomic.Pointer[error] // the latest reason why there is no client

	ctx    context.Context // done when the store is closed
	cancel context.CancelFunc
	wg     sync.WaitGroup

	feedsOnce sync.Once
	feeds     *Changefeeds

	driversOnce sync.Once
	drivers     *Drivers
}

var _ meta.Store = (*Store)(nil)

// Open starts to follow the metadata. It doesn't wait for etcd: if etcd can't be reached, the store
// retries until Close.
func Open(opts Options) (*Store, error) {
	if err := opts.complete(); err != nil {
		return nil, err
	}
	config, err := clientConfig(&opts)
	if err != nil {
		return nil, fmt.Errorf("etcdmeta: open %v: %w", opts.Endpoints, err)
	}
	s := &Store{
		Publisher: meta.NewPublisher(),
		opts:      opts,
		keys:      layout{prefix: root + opts.ClusterID + "/", role: opts.DriverRole},
		log:       opts.Logger.With("component", "metadata", "cluster", opts.ClusterID),
		tls:       config.TLS,
		connected: make(chan struct{}),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	if opts.Access.User != "" {
		s.wg.Go(func() { s.connect(config) })
	} else if err := s.dial(config); err != nil { // dial doesn't wait for etcd
		return nil, fmt.Errorf("etcdmeta: open %v: %w", opts.Endpoints, err)
	}
	s.wg.Go(s.clusterFollower().follow)
	if opts.CompactAfter > 0 {
		s.wg.Go(newCompactor(s).run)
	}
	return s, nil
}

// Close stops following etcd and renewing sessions. It doesn't end the sessions' presence;
// Session.Close does that.
func (s *Store) Close() error {
	// From here on, Changefeeds and Drivers start no follower.
	s.feedsOnce.Do(func() {})
	s.driversOnce.Do(func() {})
	s.cancel()
	s.wg.Wait()
	s.Publisher.Close()
	if s.feeds != nil {
		s.feeds.close()
	}
	if s.drivers != nil {
		s.drivers.DriversPublisher.Close()
	}
	if s.client == nil {
		return nil
	}
	if err := s.client.Close(); err != nil && !errors.Is(err, context.Canceled) {
		return fmt.Errorf("etcdmeta: close: %w", err)
	}
	return nil
}

// request returns a context for one request. It ends with ctx, after the timeout, or when the store
// is closed.
func (s *Store) request(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, s.opts.RequestTimeout)
	stop := context.AfterFunc(s.ctx, cancel)
	return ctx, func() { stop(); cancel() }
}

func (s *Store) unavailable(what string, err error) error {
	if s.ctx.Err() != nil {
		return fmt.Errorf("etcdmeta: %s: %w", what, meta.ErrClosed)
	}
	if errors.Is(err, rpctypes.ErrNoSpace) {
		return fmt.Errorf("etcdmeta: %s: %w: %w: free space in etcd (compact, defragment) and disarm its alarm "+
			"NOSPACE", what, meta.ErrUnavailable, meta.ErrFull)
	}
	return fmt.Errorf("etcdmeta: %s: %w: %w", what, meta.ErrUnavailable, err)
}
