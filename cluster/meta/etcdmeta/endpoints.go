package etcdmeta

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/wait"
)

// etcd's client takes turns among the members that it has a connection to. A member that has lost its peers keeps its
// connections, and lets each request time out. So the store asks each member whether it has a leader, and gives the
// client only those that do. Until it knows, such a member refuses the requests (send).

const (
	// probeEvery is the time between two probes of a member, and the time for its answer.
	probeEvery = time.Second
	// awayAfter is the number of probes in a row that no member must pass, until etcd counts as away. An election
	// takes less.
	awayAfter = 4
)

var errAway = errors.New("no member of etcd answers and has a leader")

// alarm tells the running requests of an event. Any goroutine may call its methods.
type alarm struct {
	mu     sync.Mutex
	next   context.Context
	cancel context.CancelFunc
}

// until returns a context that ends with ctx, or with the cause at the next ring.
func (a *alarm) until(ctx context.Context, cause error) (context.Context, context.CancelFunc) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.next == nil {
		a.next, a.cancel = context.WithCancel(context.Background())
	}
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(a.next, func() { cancel(cause) })
	return ctx, func() { stop(); cancel(nil) }
}

func (a *alarm) ring() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.next != nil {
		a.cancel()
		a.next = nil
	}
}

// endpoints keeps a client with the members that work.
type endpoints struct {
	// dropped rings when a member is taken from the client, and away when etcd begins to count as away.
	dropped, away alarm
}

// watch probes the client's endpoints until ctx ends.
func (e *endpoints) watch(ctx context.Context, client *clientv3.Client, log *slog.Logger) {
	all := client.Endpoints()
	conns := map[string]*grpc.ClientConn{}
	for _, address := range all {
		conn, err := client.Dial(address)
		if err != nil {
			return // the store is closed: the client itself was made of the same address
		}
		defer conn.Close()
		conns[address] = conn
	}
	for failed, next := 0, time.Now().Add(probeEvery); wait.For(ctx, time.Until(next)) == nil; {
		next = time.Now().Add(probeEvery)
		led, used := withLeader(ctx, all, conns), client.Endpoints()
		if len(led) == 0 {
			if failed++; failed == awayAfter {
				e.away.ring()
			}
			continue
		}
		if failed = 0; !slices.Equal(led, used) && ctx.Err() == nil {
			log.Info("requests go to the members of etcd that have a leader", "members", led, "configured", len(all))
			client.SetEndpoints(led...)
			if slices.ContainsFunc(used, func(address string) bool { return !slices.Contains(led, address) }) {
				e.dropped.ring()
			}
		}
	}
}

// withLeader returns the addresses whose members answer and have a leader. The probe needs no login and no quorum.
func withLeader(ctx context.Context, all []string, conns map[string]*grpc.ClientConn) []string {
	ctx, cancel := context.WithTimeout(clientv3.WithRequireLeader(ctx), probeEvery)
	defer cancel()
	led := slices.Clone(all)
	var asking sync.WaitGroup
	for i, address := range all {
		asking.Go(func() {
			_, err := grpc_health_v1.NewHealthClient(conns[address]).Check(ctx, &grpc_health_v1.HealthCheckRequest{})
			if status.Code(err) == codes.Unavailable || err != nil && ctx.Err() != nil ||
				status.Code(err) == codes.DeadlineExceeded {
				led[i] = ""
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(led, func(address string) bool { return address == "" })
}
