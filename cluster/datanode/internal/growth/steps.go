package growth

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/redact"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/store"
)

// Routes adds the routes for the placement driver.
func (s *Service) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET /growth/{namespace}", s.describe)
	mux.HandleFunc("POST /growth/{namespace}/{step}", s.step)
}

func (s *Service) step(w http.ResponseWriter, r *http.Request) {
	ctx, name := r.Context(), r.PathValue("namespace")
	attempt, err := strconv.ParseUint(r.FormValue("attempt"), 10, 64)
	var answer any
	switch step := r.PathValue("step"); {
	case err == nil && step == nodeapi.GrowthFlush:
		err = rehearse(ctx, &s.o, name)
		for _, h := range s.o.held(name) {
			err = errors.Join(err, h.Growth().Flush())
		}
	case err == nil && step == nodeapi.GrowthHold:
		err = s.awaitQuiet(ctx, name, attempt)
	case err == nil && step == nodeapi.GrowthSeal:
		answer, err = s.seal(ctx, name, attempt)
	default:
		nodeapi.Refuse(w, http.StatusBadRequest, errors.New("want the step flush, hold or seal, and an attempt's number"))
		return
	}
	if err != nil {
		nodeapi.Refuse(w, http.StatusConflict, errors.New(redact.Data(err.Error()))) // it becomes a finding
		return
	}
	nodeapi.Reply(w, answer)
}

// await waits for something during an attempt. done returns what is missing, or nil. await returns that when the
// attempt is over.
func (s *Service) await(ctx context.Context, name string, attempt uint64, done func() error) error {
	for {
		err := done()
		ns := s.o.Meta.View().Namespaces[name]
		if err == nil || ns == nil || ns.Growing.Withdrawn() >= attempt || wait.For(ctx, hurriedEvery) != nil {
			return err
		}
	}
}

var errNotHeld = errors.New("the node doesn't hold its clients for this attempt")

func (s *Service) awaitQuiet(ctx context.Context, name string, attempt uint64) error {
	cause := errNotHeld // it outlasts the hold, for the operator
	return s.await(ctx, name, attempt, func() error {
		if s.holds.of(name, attempt) != nil {
			cause = s.o.Front.Rounds(name).Quiet()
		}
		return cause
	})
}

// seal seals the partitions that this node leads, and waits for the others.
func (s *Service) seal(ctx context.Context, name string, attempt uint64) (*nodeapi.Sealed, error) {
	if s.holds.of(name, attempt) == nil {
		return nil, errNotHeld
	}
	all := s.o.held(name)
	ends := make([]store.State, len(all))
	var group errgroup.Group
	for i, h := range all {
		group.Go(func() (err error) {
			if ends[i], err = s.sealReplica(ctx, name, attempt, h); err != nil {
				err = fmt.Errorf("partition %s: %w", h.Name(), err)
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	sealed := &nodeapi.Sealed{Leads: map[string]bool{}, Created: s.o.Feeds.Growth().Created()}
	sealed.Ends = map[string]event.End{}
	for i, h := range all {
		sealed.Leads[h.Name()] = h.Leadership().Leading
		sealed.Ends[h.Name()] = event.End{History: ends[i].History, Born: ends[i].Born, Last: ends[i].LastEvent}
		sealed.Highest.Term = max(sealed.Highest.Term, ends[i].Applied.Term)
		sealed.Highest.Index = max(sealed.Highest.Index, ends[i].Applied.Index)
	}
	return sealed, nil
}

// sealReplica returns the replica's last state.
func (s *Service) sealReplica(ctx context.Context, name string, attempt uint64, h replicas.Held) (store.State, error) {
	var refusal error
	err := s.await(ctx, name, attempt, func() error {
		if h.Growth().Sealed() != attempt && h.Leading() {
			refusal = h.Growth().Seal(ctx, attempt)
		}
		if errors.Is(refusal, partition.ErrNotLeader) || errors.Is(refusal, partition.ErrUnknownOutcome) {
			refusal = nil
		}
		if refusal == nil && h.Growth().Sealed() != attempt {
			return errors.New("its leader hasn't sealed it")
		}
		return nil
	})
	if err = errors.Join(err, refusal); err != nil {
		return store.State{}, err
	}
	s.o.Logger.Info("a partition is sealed for a growth", "partition", h.Name(), "attempt", attempt)
	p := s.o.Meta.View().Partition(replicas.PartitionID(h.Name()))
	if p == nil {
		return store.State{}, errNotHeld
	}
	if err := s.copies.changing.Acquire(ctx, 1); err != nil {
		return store.State{}, err
	}
	last, err := h.Growth().Finish(attempt, len(p.Placement.Nodes))
	s.copies.changing.Release(1)
	if err != nil {
		return store.State{}, err
	}
	ns := &h.Namespace.Meta
	if o := s.o.Feeds.Growth().Unlinked(ns, h.Growth().Peers()); o != nil && !s.o.Meta.View().Growing(ns).AllowFullSync {
		return last, errors.New(o.Reason) // the peer was registered after the check
	}
	return last, s.await(ctx, name, attempt, func() error {
		return s.o.Feeds.Growth().Drained(ns, s.o.Meta.View().Growing(ns), h.Partition(), last.LastEvent)
	})
}
