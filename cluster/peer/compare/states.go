package compare

import (
	"cmp"
	"context"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/peer/compare/comparepb"
	"github.com/zankv/zankv/cluster/store"
)

// maxPreview limits the preview of a key.
const maxPreview = 4 << 10

// States implements the service.
func (s *Server) States(ctx context.Context, req *comparepb.StatesRequest) (*comparepb.StatesResponse, error) {
	if n := len(req.GetKeys()); n > maxKeys {
		return nil, problem.New(problem.Invalid, "compare: %d keys: want at most %d", n, maxKeys)
	}
	resp := &comparepb.StatesResponse{States: make([]*comparepb.State, len(req.GetKeys()))}
	err := s.look(ctx, req.GetScope(), func(ctx context.Context, snap *store.Snapshot) error {
		state, err := snap.State()
		if err != nil {
			return err
		}
		resp.Watermark, resp.Term, resp.Index = state.Watermark, state.Applied.Term, state.Applied.Index
		of := digestOf(req.GetScope())
		of.Since = 0
		sums, err := snap.KeyDigests(ctx, of, req.GetKeys())
		if err != nil {
			return err
		}
		r := stateReader{snap: snap, names: state.Clusters, wall: of.Wall, preview: int(min(req.GetPreview(), maxPreview))}
		for i, key := range req.GetKeys() {
			if resp.States[i], err = r.read(key); err != nil {
				return err
			}
			resp.States[i].Digest = appendSum(nil, sums[i])
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// stateReader reads the states of keys.
type stateReader struct {
	snap    *store.Snapshot
	names   event.Names
	wall    int64
	preview int
}

func (r *stateReader) read(key []byte) (*comparepb.State, error) {
	m, _, ok, err := r.snap.Meta(nil, key)
	if err != nil {
		return nil, err
	}
	if !ok || m.Expired(r.wall) {
		expiry := m.ExpiryVersion
		if m, _, _, err = r.snap.Tombstone(nil, key); err != nil {
			return nil, err
		}
		if ok { // the caller has to wait until the write that lets the key expire has reached the other side
			m.ExpiryVersion = expiry
		}
	}
	out := &comparepb.State{
		Type: uint32(m.Type), Version: r.version(m.Version), Floor: r.version(m.Floor), Expiry: r.version(m.ExpiryVersion), ExpireAt: m.ExpireAt, Count: m.Count,
	}
	if m.Type.OneValue() {
		out.Count = uint64(len(m.Value))
		out.Preview = [][]byte{Clip(m.Value, r.preview)}
		return out, nil
	}
	var in store.Range
	if m.Type == event.TypeStream { // its other rows are an anchor and the consumer groups
		var first event.StreamID
		first, out.Count = command.StreamEntries(&m)
		in.From = cmp.Or(first, event.StreamID{Seq: 1}).AppendSub(nil)
		in.To = append(event.StreamID{Ms: math.MaxUint64, Seq: math.MaxUint64}.AppendSub(nil), 0)
	}
	if m.Type == event.TypeNone || r.preview == 0 {
		return out, nil
	}
	left := r.preview
	err = r.snap.Elements(key, &m, in, func(sub []byte, e *store.Element) bool {
		for _, word := range words(m.Type, sub, e) {
			word = Clip(word, left)
			left -= len(word) + 1
			out.Preview = append(out.Preview, word)
		}
		return left > 0
	})
	return out, err
}

// words returns an element as a person would type it.
func words(t event.Type, sub []byte, e *store.Element) [][]byte {
	switch t {
	case event.TypeHash:
		return [][]byte{sub, e.Value}
	case event.TypeSet:
		return [][]byte{sub}
	case event.TypeZSet:
		return [][]byte{sub, strconv.AppendFloat(nil, e.Score, 'g', -1, 64)}
	}
	if t == event.TypeStream {
		name, texts := event.StreamRow(sub, e.Value)
		return append([][]byte{name}, texts...)
	}
	return [][]byte{e.Value}
}

// Clip copies the beginning of a text. It doesn't cut a character in two.
func Clip(p []byte, most int) []byte {
	if len(p) <= most {
		return append([]byte{}, p...)
	}
	p = p[:max(most, 0)]
	for n := len(p); n > len(p)-utf8.UTFMax && n >= 0; n-- {
		if utf8.Valid(p[:n]) {
			p = p[:n]
			break
		}
	}
	return append([]byte{}, p...)
}

func (r *stateReader) version(v event.Version) *comparepb.Version {
	switch {
	case v.IsZero():
		return nil
	case v.Cluster == 0: // a bound in time that stands for "none"
		return &comparepb.Version{Time: v.Time}
	}
	return &comparepb.Version{Time: v.Time, Cluster: r.names.ID(v.Cluster)}
}
