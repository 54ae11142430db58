package imports

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client/replaypb"
)

// fakePartition applies a batch when its answer is read.
type fakePartition struct {
	replaypb.ImportClient
	grpc.ClientStream
	t *testing.T
	// old: it lacks ApplyMany. cutAt is the number of the batch whose answer is lost.
	old   bool
	cutAt int

	step          int64
	ran           []int64
	waiting       []*replaypb.ImportBatch
	ended         bool
	batches, most int // most counts unanswered batches
}

func (p *fakePartition) Apply(_ context.Context, b *replaypb.ImportBatch, _ ...grpc.CallOption,
) (*replaypb.ImportResult, error) {
	if p.ended = b.GetFrom().GetStep() != p.step; !p.ended {
		for _, wire := range b.Units {
			u, err := (&unit{wire: wire}).decode()
			must(p.t, err)
			p.step, p.ran = u.Step, append(p.ran, u.Step)
		}
	}
	if p.batches++; p.batches == p.cutAt {
		return nil, errCut
	}
	return &replaypb.ImportResult{Checkpoint: &replaypb.ImportCheckpoint{Copy: 1, Step: p.step}}, nil
}

var errCut = errors.New("cut")

func (p *fakePartition) ApplyMany(context.Context, ...grpc.CallOption) (batchStream, error) {
	p.waiting, p.ended = nil, false
	return p, nil
}

func (p *fakePartition) Send(b *replaypb.ImportBatch) error {
	if p.ended {
		return io.EOF
	}
	p.waiting = append(p.waiting, b)
	p.most = max(p.most, len(p.waiting))
	return nil
}

func (p *fakePartition) CloseSend() error { return nil }

func (p *fakePartition) Recv() (*replaypb.ImportResult, error) {
	switch {
	case p.old:
		return nil, status.Error(codes.Unimplemented, "unknown method")
	case p.ended:
		return nil, io.EOF
	case len(p.waiting) == 0:
		p.t.Fatal("the sender waits for an answer that isn't due")
	}
	b := p.waiting[0]
	p.waiting = p.waiting[1:]
	return p.Apply(p.t.Context(), b)
}

// Whatever the partition has and the call suffers, each unit runs once.
func TestFlights(t *testing.T) {
	const units, perBatch = 41, 4
	for name, c := range map[string]struct {
		partition fakePartition
		most      int
	}{
		"empty":         {fakePartition{}, 9},
		"resumed":       {fakePartition{step: 22}, 4},
		"lost answer":   {fakePartition{cutAt: 3}, 9},
		"release 1.4.0": {fakePartition{old: true, cutAt: 3}, 1},
	} {
		to, w := &c.partition, &wave{}
		p := &pipeline{target: &target{}, copy: 1, id: func() string { return "" }}
		p.ctx, p.fail = context.WithCancelCause(t.Context())
		s := &sender{pipeline: p, parts: []part{{make([]unit, units), w}}}
		w.parts.Add(1)
		var want []int64
		for i := range int64(units) {
			s.parts[0].units[i].add(place{step: i + 1}, appendCommand(nil, line{make([]byte, batchBytes/perBatch-1000)}))
			want = append(want, i+1)
		}
		to.t, want = t, want[to.step:]
		for len(s.parts) > 0 {
			if err := s.call(p.ctx, to); !errors.Is(err, errCut) {
				must(t, err)
			}
		}
		if err := context.Cause(p.ctx); err != nil || !slices.Equal(to.ran, want) || to.most != c.most {
			t.Errorf("%s: %v; %v ran, with %d batches in flight, want %d", name, err, to.ran, to.most, c.most)
		}
	}
}
