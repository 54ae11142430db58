package scrub

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/store"
)

const (
	// sumWithin bounds a request for a sum, tellWithin the others.
	sumWithin  = 30 * time.Second
	tellWithin = 2 * time.Second
	// silence is how long a node isn't asked after it has let a request time out. Otherwise it
	// would cost each partition the same wait.
	silence = time.Minute
	// refreshEvery is the pause between two calls of refresh.
	refreshEvery = 10 * time.Second
	// mostBytes bounds a part, and a message. Messages hold a few keys of rows.
	mostBytes = 64 << 20
)

var (
	errRelease = errors.New("it runs a release that can't compare with this one")
	errSilent  = errors.New("it doesn't answer in time")
	errDiffers = errors.New("its content differs from that of the other replicas")
)

// request is a leader's message to another voter. It has one of the pointers.
type request struct {
	Magic   int64           `json:"magic"`
	Sum     *sumRequest     `json:"sum,omitempty"`
	Record  *record         `json:"record,omitempty"` // answered with the newer of both records
	Rebuild *rebuildRequest `json:"rebuild,omitempty"`
}

type sumRequest struct {
	At       event.Position
	From, To []byte
	Limit    int64
	Audit    bool
}

type rebuildRequest struct {
	Term     uint64
	Instance string
}

// exchange sends the node's record to the other voters, and keeps a newer one of theirs. A voter
// that misses it gets it with the next.
func (t *turn) exchange(ctx context.Context) {
	own := t.s.recordOf(t.Replica)
	var wg sync.WaitGroup
	for _, node := range t.voters {
		if node != t.s.opts.Node {
			wg.Go(func() {
				if theirs := new(record); t.call(ctx, node, &request{Record: own}, theirs) == nil && theirs.newer(own) {
					t.s.keep(t.Name(), theirs)
				}
			})
		}
	}
	wg.Wait()
}

// refresh exchanges a follower's urgent record with its leader. The follower may have missed the
// record that ended a difference, and would go on reporting itself as odd. Or the leader may have
// missed the difference.
func (s *Scrubber) refresh(ctx context.Context, r Replica) {
	s.scheduleOf(r).notBefore = time.Now().Add(refreshEvery)
	ctx, cancel := context.WithTimeout(ctx, tellWithin)
	defer cancel()
	leader, theirs := meta.NodeID(r.Members()[r.Leadership().Leader]), new(record)
	if s.post(ctx, leader, r.Name(), &request{Magic: r.Magic, Record: s.recordOf(r)}, theirs) == nil {
		s.keep(r.Name(), theirs)
	}
}

// call sends a request to another voter.
func (t *turn) call(ctx context.Context, node meta.NodeID, req *request, answer any) error {
	if since, ok := t.s.silent.Load(node); ok && time.Since(since.(time.Time)) < silence && !t.rec.urgent() {
		return errSilent
	}
	req.Magic = t.Magic
	within := tellWithin
	if req.Sum != nil {
		within = sumWithin
	}
	limited, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	err := t.s.post(limited, node, t.Name(), req, answer)
	if ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded) {
		t.s.silent.Store(node, time.Now())
	}
	return err
}

func (s *Scrubber) post(ctx context.Context, node meta.NodeID, name string, req *request, answer any) error {
	address := s.opts.Address(node)
	if address == "" {
		return errors.New("its address isn't known")
	}
	body, err := json.Marshal(req)
	if err != nil {
		return err
	}
	resp, err := nodeapi.Client{HTTP: s.opts.Peers, Limit: mostBytes}.Do(ctx, nodeapi.Request{
		Method: http.MethodPost, Address: address, Node: node,
		Target: nodeapi.ScrubPath + "/" + name + "/replica", Body: body,
	})
	switch {
	case resp == nil:
		return fmt.Errorf("it doesn't answer: %w", errors.Unwrap(err))
	case err != nil:
		return err
	case resp.StatusCode == http.StatusOK:
		return json.Unmarshal(resp.Body, answer)
	case resp.StatusCode == http.StatusGone:
		return partition.ErrPast
	case resp.Message() == "": // it has no such route
		return errRelease
	}
	return errors.New(resp.Message())
}

// Answer reads a leader's request to this node's replica, and returns the answer. An error comes
// with its HTTP status.
func (s *Scrubber) Answer(ctx context.Context, r Replica, body io.Reader) (any, int, error) {
	var req request
	if err := json.NewDecoder(io.LimitReader(body, mostBytes)).Decode(&req); err != nil {
		return nil, http.StatusBadRequest, fmt.Errorf("the request's body: %w", err)
	}
	switch {
	case req.Magic != r.Magic:
		return nil, http.StatusConflict, errors.New("its replica belongs to another namespace of the same name")
	case req.Record != nil && req.Record.Magic == r.Magic:
		s.keep(r.Name(), req.Record)
		return s.recordOf(r), 0, nil
	case req.Rebuild != nil:
		if r.Leading() || r.Leadership().Term != req.Rebuild.Term || s.instanceOf(r) != req.Rebuild.Instance {
			return nil, http.StatusConflict, errors.New("the leader or the replica has changed since the comparison")
		}
		s.opts.Rebuild(r.Replica, errDiffers)
		return struct{}{}, 0, nil
	case req.Sum == nil || req.Sum.Limit < 1 || req.Sum.Limit > mostBytes:
		return nil, http.StatusBadRequest, errors.New("want a record, a rebuild, or a sum with a limit")
	}
	q := req.Sum
	a, err := s.sum(ctx, r, partition.PartOf{
		At: q.At, Wait: followerWait, From: q.From, To: q.To, Limit: q.Limit, Audit: q.Audit,
	})
	if errors.Is(err, partition.ErrPast) {
		return nil, http.StatusGone, err
	}
	return a, http.StatusServiceUnavailable, err
}

// sum sums up a part of this node's replica. It has the replica rebuilt if its files are damaged.
func (s *Scrubber) sum(ctx context.Context, r Replica, of partition.PartOf) (*answer, error) {
	part, err := r.ChecksumPart(ctx, of)
	if errors.Is(err, engine.ErrCorrupt) {
		s.opts.Rebuild(r.Replica, err)
	}
	if err != nil {
		return nil, err
	}
	s.bytes.Add(part.Bytes)
	return &answer{Part: part, Version: store.PartVersion, Instance: s.instanceOf(r), Copy: s.opts.Copy(r)}, nil
}

// instance names one opening of a replica.
type instance struct {
	of *partition.Replica
	id string
}

func (s *Scrubber) instanceOf(r Replica) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.instances[r.Name()].of != r.Replica {
		s.mu.instances[r.Name()] = instance{r.Replica, rand.Text()}
	}
	return s.mu.instances[r.Name()].id
}
