package serve

import (
	"errors"
	"io"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

// applyMany sends all requests before it reads an answer. The error is nil if the call ended normally.
func (w *world) applyMany(requests ...*replaypb.ApplyRequest) (answers []*replaypb.ApplyResponse, err error) {
	stream, err := w.replay.ApplyMany(w.context())
	for i := 0; err == nil && i < len(requests); i++ {
		err = stream.Send(requests[i])
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = stream.CloseSend()
	}
	for err == nil {
		var answer *replaypb.ApplyResponse
		if answer, err = stream.Recv(); err == nil {
			answers = append(answers, answer)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return answers, err
}

// ranges returns n ranges with this content, one after the other.
func ranges(content []byte, n uint64) (all []*replaypb.ApplyRequest) {
	for i := range n {
		h := header(content)
		h.GetRange().To = cursor(9+i, 1)
		all = append(all, &replaypb.ApplyRequest{Header: h, Data: content, Last: true})
	}
	return all
}

func TestManyRangesInOrder(t *testing.T) {
	content := oneSlice(t, 1000)
	count, err := countRange(content)
	if err != nil {
		t.Fatal(err)
	}
	// The memory is enough for the bytes of two ranges, but only for one in decoded form.
	w := start(t, Options{MemoryBytes: 2*int64(len(content)) + count.bytes(), Patience: limit})
	answers, err := w.applyMany(ranges(content, 20)...)
	if err != nil || len(answers) != 20 {
		t.Fatalf("%d answers, %v", len(answers), err)
	}
	for i, a := range answers {
		if !proto.Equal(a.Reached, cursor(9+uint64(i), 1)) || a.ApplyingNs <= 0 {
			t.Errorf("answer %d: %v", i, a)
		}
	}
}

func TestManyRangesEndAtTheFirstRefusal(t *testing.T) {
	w := start(t, Options{})
	requests := ranges(oneSlice(t, 1), 5)
	requests[2].Header.Partition = 1
	answers, err := w.applyMany(requests...)
	wants(t, err, problem.Elsewhere, "has no replica")
	if len(answers) != 2 || len(w.target.replayed) != 2 {
		t.Errorf("%d answers, %d ranges applied", len(answers), len(w.target.replayed))
	}
	w.target.fail, w.target.replayed = errors.New("the disk is full"), nil
	answers, err = w.applyMany(ranges(oneSlice(t, 1), 5)...)
	wants(t, err, problem.Outcome, "the disk is full")
	if len(answers) != 0 || len(w.target.replayed) != 1 {
		t.Errorf("after a failure: %d answers, %d ranges tried", len(answers), len(w.target.replayed))
	}
}

func TestManyChunksGetTheirPartNumbers(t *testing.T) {
	w := start(t, Options{})
	var requests []*replaypb.ApplyRequest
	for _, keys := range strings.Fields("ab bc xy yz") { // the third doesn't follow the second
		h := header(nil)
		h.Covers = &replaypb.Header_Chunk{Chunk: &replaypb.ChunkHeader{
			Base: &replaypb.Position{Term: 2, Index: 9}, After: []byte(keys[:1]), Through: []byte(keys[1:]), Part: 1,
		}}
		requests = append(requests, &replaypb.ApplyRequest{Header: h, Last: true})
	}
	answers, err := w.applyMany(requests...)
	if got := w.target.chunks; err != nil || len(answers) != 2 || len(got) != 2 || got[0].Part != 1 || got[1].Part != 4 {
		t.Errorf("%d answers, %v; chunks %+v", len(answers), err, got)
	}
}
