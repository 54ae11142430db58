package admin

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/tablestats"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// A survey reads keys of this node's replicas for statistics. It takes one replica after the other, and
// divides its time among them.

const (
	// SurveysAtOnce bounds the cores that surveys take from clients.
	SurveysAtOnce = 2
	// overtime is how long a survey goes on after its time, because each replica does some work even
	// without any. Then the remaining replicas are missing.
	overtime = 2 * time.Second
	// emptyWeight is the share of the time that an empty replica gets, in keys.
	emptyWeight = 10_000
)

var (
	errSurveys  = errors.New("this node is reading keys for other requests: try again")
	errOvertime = errors.New("no time was left: raise the parameter timeout")
)

// Surveys is the state that a node's surveys share.
type Surveys struct {
	o       *Options
	running chan struct{} // holds a token for each survey with a turn
	topOff  sync.Map      // *atomic.Bool by namespace
}

// TopKeysOff returns a namespace'sv partition.Options.TopKeysOff.
func (sv *Surveys) TopKeysOff(namespace string) *atomic.Bool {
	off, _ := sv.topOff.LoadOrStore(namespace, new(atomic.Bool))
	return off.(*atomic.Bool)
}

// Turn waits for a turn until end. After nil the caller must call done.
func (sv *Surveys) Turn(ctx context.Context, end time.Time) error {
	select {
	case sv.running <- struct{}{}:
		return nil
	default:
	}
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	select {
	case sv.running <- struct{}{}:
		return nil
	case <-ctx.Done():
		return errSurveys
	}
}

// Done ends a turn.
func (sv *Surveys) Done() { <-sv.running }

// survey calls look for each replica, with a function that tells when the replica's share of the time
// until end is used up. The shares follow the numbers of keys. It returns each replica's error.
func survey(ctx context.Context, local []replicas.Held, end time.Time,
	look func(i int, enough func() bool) error) []error {
	weights, left := make([]float64, len(local)), 0.0
	for i, r := range local {
		keys, _, _ := r.Size()
		weights[i] = float64(keys + emptyWeight)
		left += weights[i]
	}
	errs := make([]error, len(local))
	for i := range local {
		now := time.Now()
		if ctx.Err() != nil || now.Sub(end) > overtime {
			errs[i] = errOvertime
			continue
		}
		until := now.Add(time.Duration(float64(end.Sub(now)) * weights[i] / left))
		left -= weights[i]
		errs[i] = look(i, func() bool { return ctx.Err() != nil || !time.Now().Before(until) })
	}
	return errs
}

// scope holds the replicas that a request is about.
type scope struct {
	replicas []replicas.Held
	// elsewhere names the other partitions of their namespaces, which other nodes answer for.
	elsewhere []string
	missing   tablestats.Missing
}

// scopeOf returns the replicas of a namespace and its databases, or of all namespaces if name is "".
// If only isn't nil, it selects partitions, and those that this node can't answer for are missing.
// An error comes with its HTTP status.
func (sv *Surveys) scopeOf(req *http.Request, name string, only map[meta.PartitionID]bool) (scope, int, error) {
	namespaces, err := sv.o.Table.Family(name)
	if err != nil {
		return scope{}, http.StatusNotFound, err
	}
	s := scope{elsewhere: []string{}, missing: tablestats.Missing{}}
	leadersOnly, left := nodeapi.LeaderOnly(req), maps.Clone(only)
	var refusal error
	admitted := false
	for _, ns := range namespaces {
		refused := sv.o.Auth.MayRead(req, ns)
		for number := range ns.Replicas {
			id := meta.PartitionID{Namespace: ns.Meta.Name, Number: number}
			if only != nil && !only[id] {
				continue
			}
			admitted = admitted || refused == nil
			switch r := ns.Replica(number); {
			case refused != nil:
				refusal = refused
				s.missing.Add(refused.Error(), id.String())
			case r != nil && (r.Leading() || !leadersOnly):
				s.replicas = append(s.replicas, replicas.Held{Namespace: ns, Replica: r})
			case only == nil:
				s.elsewhere = append(s.elsewhere, id.String())
			default:
				continue
			}
			delete(left, id)
		}
	}
	for _, id := range slices.SortedFunc(maps.Keys(left), meta.PartitionID.Compare) {
		s.missing.Add("the node doesn't lead or hold it at the moment", id.String())
	}
	if refusal != nil && !admitted {
		return s, http.StatusForbidden, refusal
	}
	return s, 0, nil
}

// noteErrors names the replicas that a survey couldn't read.
func (s *scope) noteErrors(errs []error) {
	for i, err := range errs {
		if err != nil {
			s.missing.Add(err.Error(), s.replicas[i].Name())
		}
	}
}
