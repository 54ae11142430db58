package store

import (
	"bytes"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/engine"
)

// sumOfParts adds up all parts of about limit bytes.
func sumOfParts(t *testing.T, s *Store, limit int64) (sum Sum) {
	t.Helper()
	snap := s.Sweep()
	defer snap.Close()
	for from := []byte(nil); ; {
		part, err := snap.ChecksumPart(t.Context(), from, nil, limit)
		must(t, err)
		if sum, from = sum.Add(part.Sum), part.End; len(from) == 0 {
			return sum
		}
	}
}

// Replicas agree, however they have committed, cleaned and cut their rows into parts.
func TestPartsOfReplicasAgree(t *testing.T) {
	for _, replicates := range []bool{false, true} {
		r, w := rand.New(rand.NewPCG(testkit.Seed(t), 0)), newWorld()
		w.replicates = replicates
		tidy, lazy := openStore(t, memEngine(t), nil), openStore(t, memEngine(t), nil)
		each, many := tidy.NewApply(), lazy.NewApply()
		for i := range 1000 {
			en := w.step(r)
			if en.ev != nil && i%40 == 0 {
				en.ev.Own = append(en.ev.Own, WatermarkChange(w.clock))
				tidy.reclaiming.swept = math.MinInt64 / 2
			}
			gather(t, each, en)
			each.Mark()
			must(t, each.Commit())
			_, err := tidy.Clean(1 + r.IntN(20))
			must(t, err)
			if gather(t, many, en); i%10 != 0 {
				continue
			}
			must(t, many.Commit())
			if a, b := sumOfParts(t, tidy, 1+r.Int64N(500)), sumOfParts(t, lazy, 1<<30); a != b {
				t.Fatalf("at %s: %s with clean-up, %s without", en.pos, a, b)
			}
		}
	}
}

// Every row that clients read counts: its loss, and a change of its first or last byte.
func TestPartsSeeEveryRow(t *testing.T) {
	r, w := rand.New(rand.NewPCG(1, 2)), newWorld()
	s := openStore(t, memEngine(t), nil)
	a, seen := s.NewApply(), map[byte]bool{}
	write := func(key, row []byte, remove bool) {
		var b engine.Batch
		if b.Put(key, row); remove {
			b.Delete(key)
		}
		must(t, s.engine.Write(&b))
	}
	for range 10 {
		for range 50 {
			gather(t, a, w.step(r))
		}
		must(t, a.Commit())
		_, err := s.Clean(1 << 20)
		must(t, err)
		want := sumOfParts(t, s, 1<<30)
		must(t, scan(s.engine, []byte{famOwn, ownKind}, []byte{famTombstone}, func(key, row []byte) (bool, error) {
			owner := key[1:]
			if key[0] != famMeta {
				owner, _, _ = cutEscaped(nil, key[1:])
			}
			if m := w.keys[string(owner)]; key[0] != famOwn && m.Expired(s.State().Wall) {
				return true, nil
			}
			seen[key[0]] = true
			for _, at := range []int{-1, 0, len(row) - 1} {
				wrong := bytes.Clone(row)
				if at >= 0 && at < len(row) {
					wrong[at] ^= 1
				}
				if write(key, wrong, bytes.Equal(wrong, row)); sumOfParts(t, s, 1<<30) == want {
					t.Errorf("row % x: the sum misses a change at byte %d", key, at)
				}
			}
			write(key, row, false)
			return true, nil
		}))
	}
	if len(seen) != 4 {
		t.Errorf("rows of the families %v, want own, meta, element and score", seen)
	}
}
