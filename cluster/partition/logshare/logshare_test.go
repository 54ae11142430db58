package logshare

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

func holding(bytes int64, running bool) *Demand {
	return &Demand{Bytes: bytes, Holds: []Hold{{Index: 7, Bytes: bytes, Running: running}}}
}

func TestOrderOfHolds(t *testing.T) {
	for want, demands := range map[string][]*Demand{
		"[true true]":        {holding(300, false), holding(300, false)},
		"[false true true]":  {holding(400, false), holding(300, false), holding(10, false)},
		"[true false true]":  {holding(400, true), holding(300, false), holding(10, false)},
		"[false true false]": {holding(700, true), holding(10, true), holding(10, false)},
	} {
		var kept []bool
		for _, s := range Divide(Log{Space: 800}, demands) {
			kept = append(kept, s.HoldsFrom <= 7)
		}
		if got := fmt.Sprint(kept); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestQuietNamespaceBesideManyBusyPartitions(t *testing.T) {
	demands := []*Demand{{Namespace: "quiet", Bytes: 500}}
	for range 64 {
		demands = append(demands, holding(120, false))
	}
	if got := Divide(Log{Space: 8000}, demands)[0].Bytes; got < 500 {
		t.Errorf("the quiet namespace keeps %d of 500 bytes", got)
	}
}

func TestSharesFit(t *testing.T) {
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 1))
	for range 1000 {
		demands := make([]*Demand, 1+rng.IntN(6))
		for i := range demands {
			d := &Demand{Namespace: fmt.Sprint(rng.IntN(3)), Bytes: 1 + rng.Int64N(900)}
			for range rng.IntN(3) {
				bytes := rng.Int64N(d.Bytes)
				d.Holds = append(d.Holds, Hold{Index: uint64(d.Bytes - bytes), Bytes: bytes, Running: rng.IntN(2) == 0})
			}
			demands[i] = d
		}
		total := int64(0)
		for i, s := range Divide(Log{Space: 800}, demands) {
			kept := min(s.Bytes, demands[i].Bytes)
			for _, h := range demands[i].Holds {
				if h.Index >= s.HoldsFrom {
					kept = max(kept, h.Bytes)
				}
			}
			total += kept
		}
		if total > 700 {
			t.Fatalf("the shares keep %d of 800 bytes", total)
		}
	}
}

func TestLeft(t *testing.T) {
	quiet, busy := holding(100, false), &Demand{Bytes: 700, Rate: 99}
	quiet.Rate = 1
	shares := Divide(Log{Space: 800, Rate: 100}, []*Demand{quiet, busy})
	if bytes, left := shares[0].Left(100, 0); bytes != 500 || left != 500*time.Second {
		t.Errorf("a quiet partition's consumer has %d bytes and %s left", bytes, left)
	}
	if bytes, left := shares[1].Left(600, 200); bytes != 200 || left != 2*time.Second {
		t.Errorf("a busy partition's consumer has %d bytes and %s left", bytes, left)
	}
}
