package paired

import (
	"errors"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

func random(t *testing.T) *rand.Rand { return rand.New(rand.NewPCG(testkit.Seed(t), 0)) }

// Each pair has one turn of each server, each goes first about half of the time, and each result
// lands on its own side.
func TestTake(t *testing.T) {
	const n = 1000
	var order []string
	turn := func(name string) Turn {
		return func() (float64, error) {
			order = append(order, name)
			return float64(len(order) - 1), nil
		}
	}
	pairs, err := Take(n, random(t), turn("ours"), turn("base"))
	if err != nil || len(pairs) != n || len(order) != 2*n {
		t.Fatalf("%d pairs of %d turns, %v", len(pairs), len(order), err)
	}
	oursFirst, repeats := 0, 0
	for i, p := range pairs {
		ours, base := int(p.Ours), int(p.Base)
		if order[ours] != "ours" || order[base] != "base" || ours/2 != i || base/2 != i {
			t.Fatalf("pair %d has the turns %d and %d of %s", i, ours, base, strings.Join(order[:2*i+2], " "))
		}
		if ours < base {
			oursFirst++
		}
		if i > 0 && order[2*i] == order[2*i-2] {
			repeats++
		}
	}
	if min(oursFirst, repeats) < 400 || max(oursFirst, repeats) > 600 {
		t.Errorf("of %d pairs, %d begin with ours, and %d like the one before", n, oursFirst, repeats)
	}
}

func TestTakeStopsAtAnError(t *testing.T) {
	broken, calls := errors.New("broken"), 0
	turn := func() (float64, error) {
		calls++
		return 0, broken
	}
	if _, err := Take(5, random(t), turn, turn); !errors.Is(err, broken) || calls != 1 {
		t.Errorf("got %v after %d turns", err, calls)
	}
}

// The logarithms are ±ln 2 around ln 3, so their mean has a standard error of ln 2 / √5. Tables
// give t = 2.571 for five degrees of freedom.
func TestCompare(t *testing.T) {
	got := Compare([]Pair{{6, 1}, {3, 2}, {60, 10}, {30, 20}, {12, 2}, {1.5, 1}})
	factor := math.Exp(2.571 * math.Ln2 / math.Sqrt(5))
	for _, c := range [][2]float64{{got.Mean, 3}, {got.Low, 3 / factor}, {got.High, 3 * factor}} {
		if math.Abs(c[0]/c[1]-1) > 0.01 {
			t.Errorf("%+v: got %.3f, want %.3f", got, c[0], c[1])
		}
	}
}

// A modelled machine halves and doubles its speed every ten turns or so, and each turn has 5 % of
// noise. The interval is narrow nevertheless, and holds the true ratio in 95 of 100 runs.
func TestIntervalOnVaryingMachine(t *testing.T) {
	const runs, truth = 2000, 1.05
	r, speed := random(t), 1.0
	server := func(own float64) Turn {
		return func() (float64, error) {
			if r.IntN(10) == 0 {
				speed = 1 + r.Float64()
			}
			return own * speed * math.Exp(0.05*r.NormFloat64()), nil
		}
	}
	held, width := 0, 0.0
	for range runs {
		pairs, _ := Take(100, r, server(truth), server(1))
		got := Compare(pairs)
		if width += (got.High - got.Low) / runs; got.Low < truth && truth < got.High {
			held++
		}
	}
	if share := float64(held) / runs; share < 0.925 || share > 0.975 || width > 0.06 {
		t.Errorf("%.3f of the intervals hold the truth, and they are %.3f wide", share, width)
	}
}
