// Package paired compares the throughput of two servers on a machine whose speed varies.
//
// A shared machine gets a third faster or slower within a second, so two loads of some seconds
// can't show a gain of 5 %. Two short turns that follow each other see nearly the same machine. So
// each such pair gives one ratio, and many pairs give a mean with a confidence interval.
//
// The interval covers the noise between turns. It doesn't cover what stays the same throughout a
// run, such as the place of a process's memory.
package paired

import (
	"math"
	"math/rand/v2"
)

// Turn loads a server for a moment, and returns its throughput. That must be above 0.
type Turn func() (float64, error)

// Pair has the throughputs of two adjacent turns.
type Pair struct{ Ours, Base float64 }

// Take runs n pairs of turns, one turn at a time. It stops at the first error.
func Take(n int, random *rand.Rand, ours, base Turn) ([]Pair, error) {
	pairs := make([]Pair, n)
	for i := range pairs {
		turns, results := [2]Turn{ours, base}, [2]*float64{&pairs[i].Ours, &pairs[i].Base}
		// With a fixed order, a periodic disturbance could always hit the same server.
		for _, side := range random.Perm(len(turns)) {
			var err error
			if *results[side], err = turns[side](); err != nil {
				return nil, err
			}
		}
	}
	return pairs, nil
}

// Ratio is our throughput divided by the base's, with its 95 % confidence interval.
type Ratio struct{ Mean, Low, High float64 }

// MinPairs is the least number of pairs for Compare.
const MinPairs = 6

// Compare returns the geometric mean of the pairs' ratios. An arithmetic mean would favour the
// numerator: 2 and ½ would give 1.25.
func Compare(pairs []Pair) Ratio {
	n := float64(len(pairs))
	var mean, squares float64
	for _, p := range pairs {
		mean += math.Log(p.Ours/p.Base) / n
	}
	for _, p := range pairs {
		squares += math.Pow(math.Log(p.Ours/p.Base)-mean, 2)
	}
	margin := student(n-1) * math.Sqrt(squares/(n-1)/n)
	return Ratio{Mean: math.Exp(mean), Low: math.Exp(mean - margin), High: math.Exp(mean + margin)}
}

// student returns the 97.5th percentile of Student's t distribution. These are the first terms of
// its series, which are within 1 % from five degrees of freedom on.
func student(freedom float64) float64 { return 1.96 + 2.372/freedom + 2.823/(freedom*freedom) }
