package imports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/wait"
	clusters "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/store"
)

const (
	// callWithin bounds the wait for an answer.
	callWithin = 20 * time.Second
	// unknownFor is how long a node may not know a new database.
	unknownFor = 10 * time.Second
	retryPause = 250 * time.Millisecond
	atOnce     = 64 // partitions
)

// target is the namespace with its databases. Any goroutine may call its methods.
type target struct {
	cluster   *client.Cluster
	topology  *replaypb.TopologyResponse // as of the start
	namespace string
	cut       store.Partitioning
	owner     uint64
	// trouble has the errors of the calls that are being repeated, by partition.
	trouble sync.Map

	opening sync.Mutex // held while a database is opened; before mu
	mu      struct {
		sync.Mutex
		marked map[int]bool
	}
}

// partitionID names a partition of one of the target's databases.
type partitionID struct {
	database int
	number   uint32
}

// home is the partition with the record.
var home = partitionID{}

func findTarget(ctx context.Context, cluster *client.Cluster, namespace string) (*target, error) {
	top, err := cluster.Topology(ctx, namespace)
	if err != nil {
		return nil, err
	}
	if d := clusters.DatabaseOf(top, namespace); d.Number != 0 {
		return nil, failure.New(failure.Invalid, "name "+d.Home, "%s is a database, and an import takes all", namespace)
	}
	t := &target{
		cluster: cluster, topology: top, namespace: namespace, owner: rand.Uint64() | 1,
		cut: store.Partitioning{Hash: top.GetHash(), Partitions: uint32(len(top.GetPartitions()))},
	}
	t.mu.marked = map[int]bool{}
	return t, nil
}

// call calls a partition's leader until it answers or refuses, or ctx ends.
func (t *target) call(ctx context.Context, p partitionID, do func(context.Context, replaypb.ImportClient) error) error {
	return t.repeat(ctx, p, func(c replaypb.ImportClient) error {
		ctx, cancel := context.WithTimeout(ctx, callWithin)
		defer cancel()
		return do(ctx, c)
	})
}

// repeat is call for a function that has its own deadline.
func (t *target) repeat(ctx context.Context, p partitionID, do func(replaypb.ImportClient) error) error {
	name := database.Name(t.namespace, p.database)
	defer t.trouble.Delete(p)
	for began := time.Now(); ; {
		err := t.cluster.AtLeader(ctx, name, p.number, func(conn *grpc.ClientConn) error {
			return do(replaypb.NewImportClient(conn))
		})
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		slow := status.Code(err) == codes.DeadlineExceeded
		f := failure.Of(client.Wrong(fmt.Sprintf("%s-%d", name, p.number), err))
		switch {
		case slow, f.Code == failure.Unavailable, f.Code == failure.NotFound && time.Since(began) < unknownFor:
			t.trouble.Store(p, f.Message)
		case status.Code(err) == codes.FailedPrecondition:
			return failure.New(failure.Refused, "", "%s", refusalText(err))
		default:
			return f
		}
		if err := wait.For(ctx, retryPause); err != nil {
			return err
		}
	}
}

func refusalText(err error) string {
	if e, ok := errors.AsType[*clusters.NodeError](err); ok {
		err = e.Err
	}
	return status.Convert(err).Message()
}

// problem returns the error of a call that is being repeated, or "".
func (t *target) problem() string {
	for _, text := range t.trouble.Range {
		return fmt.Sprint(text)
	}
	return ""
}

// markCall is a method of the service about a partition's mark.
type markCall func(replaypb.ImportClient, context.Context, *replaypb.ImportRequest,
	...grpc.CallOption) (*replaypb.ImportState, error)

func (t *target) mark(ctx context.Context, p partitionID, method markCall, status []byte, finished bool,
) (state *replaypb.ImportState, err error) {
	err = t.call(ctx, p, func(ctx context.Context, c replaypb.ImportClient) (err error) {
		state, err = method(c, ctx, &replaypb.ImportRequest{
			Namespace: database.Name(t.namespace, p.database), Partition: p.number, Owner: t.owner,
			Status: status, Finished: finished,
		})
		return err
	})
	return state, err
}

// each calls a method without a status for some partitions, and returns their states.
func (t *target) each(ctx context.Context, ids []partitionID, method markCall) ([]*replaypb.ImportState, error) {
	all := make([]*replaypb.ImportState, len(ids))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	for i, p := range ids {
		group.Go(func() (err error) {
			all[i], err = t.mark(ctx, p, method, nil, false)
			return err
		})
	}
	return all, group.Wait()
}

// partitions lists the partitions of some databases, in their order.
func (t *target) partitions(databases ...int) (all []partitionID) {
	for _, d := range databases {
		for number := range t.cut.Partitions {
			all = append(all, partitionID{d, number})
		}
	}
	return all
}

// existing returns the numbers of the databases that exist, beginning with 0.
func (t *target) existing(ctx context.Context) (all []int, err error) {
	top, err := t.cluster.Topology(ctx, t.namespace)
	for _, d := range clusters.Databases(top, t.namespace) {
		all = append(all, d.Number)
	}
	return all, err
}

// checkEmpty returns an error unless an import can begin.
func (t *target) checkEmpty(ctx context.Context) error {
	databases, err := t.existing(ctx)
	if err != nil {
		return err
	}
	ids := t.partitions(databases...)
	states, err := t.each(ctx, ids, replaypb.ImportClient.Read)
	for i := 0; err == nil && i < len(ids); i++ {
		switch s := states[i]; {
		case !s.GetPossible():
			err = failure.New(failure.Refused, "upgrade all nodes, and run placedriver ctl upgrade formats",
				"the event format of namespace %s is too old for an import", t.namespace)
		case s.GetKeys()+s.GetLibraries() > 0:
			err = failure.New(failure.Refused, "import into another namespace, or empty it: FLUSHALL and FUNCTION FLUSH",
				"namespace %s has keys or function libraries in database %d", t.namespace, ids[i].database)
		}
	}
	return err
}

// claim makes this process the owner of all partitions of the closed namespace. It returns their states.
func (t *target) claim(ctx context.Context, status []byte) ([]*replaypb.ImportState, error) {
	first, err := t.mark(ctx, home, replaypb.ImportClient.Begin, status, false)
	if err != nil {
		return nil, err
	}
	databases, err := t.existing(ctx)
	if err != nil {
		return nil, err
	}
	others, err := t.each(ctx, t.partitions(databases...)[1:], replaypb.ImportClient.Begin)
	t.setMarked(databases...)
	return append(others, first), err
}

// open creates and marks a database, unless that is done. It inherits the closed role.
func (t *target) open(ctx context.Context, number int) error {
	t.opening.Lock()
	defer t.opening.Unlock()
	if slices.Contains(t.marked(), number) {
		return nil
	}
	for {
		err := t.cluster.OpenDatabase(ctx, t.namespace, number)
		if err == nil {
			break
		}
		if failure.Of(err).Code != failure.Unavailable || wait.For(ctx, retryPause) != nil {
			return err
		}
		t.trouble.Store(partitionID{database: number}, err.Error()) // the first call removes it
	}
	if _, err := t.each(ctx, t.partitions(number), replaypb.ImportClient.Begin); err != nil {
		return err
	}
	t.setMarked(number)
	return nil
}

func (t *target) setMarked(databases ...int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, number := range databases {
		t.mu.marked[number] = true
	}
}

// marked returns the numbers of the databases that this process owns.
func (t *target) marked() []int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Sorted(maps.Keys(t.mu.marked))
}

// release opens a namespace whose first mark is finished. That mark goes last, so that a later run can repeat
// the other steps.
func (t *target) release(ctx context.Context) error {
	databases, err := t.existing(ctx)
	if err == nil {
		_, err = t.each(ctx, t.partitions(databases...)[1:], replaypb.ImportClient.End)
	}
	if err == nil {
		_, err = t.cluster.SetRole(ctx, t.namespace, false)
	}
	if err == nil {
		_, err = t.mark(ctx, home, replaypb.ImportClient.End, nil, false)
	}
	return err
}

// adopt makes this process act as the last owner. After the commit point all owners do the same.
func (t *target) adopt(ctx context.Context) error {
	state, err := t.mark(ctx, home, replaypb.ImportClient.Read, nil, false)
	t.owner = cmp.Or(state.GetOwner(), t.owner)
	return err
}
