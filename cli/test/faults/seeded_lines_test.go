package faults

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/replay/syncer"
)

const (
	// standStill is how long a client, a link or a changefeed may get nothing while a majority is connected.
	standStill = 15 * time.Second
	// lineFaults is the number of faults of lines during which a run demands progress.
	lineFaults = 3
)

// lineFault is a fault of the network that leaves all nodes running and answering.
type lineFault struct {
	what string
	set  func(on bool)
	// sick are the nodes whose own clients may fail meanwhile.
	sick []*Node
	// splits says that it may leave a partition without a majority.
	splits bool
}

func (s *storm) drawLineFault(r *rand.Rand) lineFault {
	a := s.victim(r)
	b := stormPick(r, slices.DeleteFunc(slices.Clone(s.Nodes), func(n *Node) bool { return n == a }))
	lead := func(n, to *Node, on bool) {
		if !on {
			to = n
		}
		n.LeadTo(to)
	}
	slow := func(roundTrip time.Duration, loss float64) func(bool) {
		return func(on bool) {
			if a.SetLines(0, 0); on {
				a.SetLines(roundTrip, loss)
			}
		}
	}
	one, both := []*Node{a}, []*Node{a, b}
	f := stormPick(r, []lineFault{
		{"cut the line between", func(on bool) { a.Block(b, on); b.Block(a, on) }, both, false},
		{"cut the line from the first of", func(on bool) { a.Block(b, on) }, both, false},
		{"cut the line to the first of", func(on bool) { b.Block(a, on) }, both, false},
		{"cut off", a.CutOff, one, false},
		{"cut off, also from etcd,", func(on bool) { a.CutOff(on); a.LoseEtcd(on) }, one, false},
		{"take etcd from", a.LoseEtcd, one, false},
		{"delay the lines of", slow(stormTime(r, 20*time.Millisecond, time.Second), 0), one, false},
		{"lose packets of", slow(0, 0.15), one, false},
		{"swap the addresses of", func(on bool) { lead(a, b, on); lead(b, a, on) }, both, true},
	})
	f.what = fmt.Sprint(f.what, " ", f.sick)
	return f
}

// breakLines is the stormKind that mixes these faults with all others.
func (s *storm) breakLines(r *rand.Rand) string {
	f := s.drawLineFault(r)
	if f.splits { // the run's own questions would reach the wrong node
		f.set(true)
		s.Sleep(stormTime(r, 200*time.Millisecond, 10*time.Second))
		f.set(false)
		s.Web.CloseIdleConnections()
		s.outage = slices.MaxFunc([]time.Time{s.outage, time.Now().Add(stormCatchUp)}, time.Time.Compare)
		return f.what
	}
	if !s.occupy(r, stormLines, "end: "+f.what, func() { f.set(false) }) {
		return ""
	}
	f.set(true)
	return f.what
}

const stormLines = "network of all"

// demandProgress breaks the lines of a repaired cluster, one fault at a time.
func (s *storm) demandProgress() {
	readers := startReaders(s.Cluster, len(s.Groups()))
	for range lineFaults {
		f := s.drawLineFault(s.random)
		s.note(f.what)
		if f.set(true); f.splits {
			s.Sleep(8 * time.Second)
			f.set(false)
			f.sick = nil
		}
		for began := time.Now(); time.Since(began) < 2*standStill; s.Sleep(time.Second) {
			readers.advance(f.sick...)
		}
		f.set(false)
		s.Within(stormRecovery, "the repair", s.Settled)
		readers.advance()
	}
	s.Await("equal replicas", s.Equal)
}

// readers are a changefeed of a cluster, and a link to a standby.
type readers struct {
	*Cluster
	standby            *Node
	partitions, writes int
}

func startReaders(c *Cluster, partitions int) *readers {
	r := &readers{Cluster: c, standby: c.Beside(Options{ID: "standby", Nodes: 1, NoDriver: true}).Nodes[0]}
	r.partitions = partitions
	c.Must(c.Nodes[0].Changefeed("create", "progress"))
	o := syncer.Options{
		Target: []string{r.standby.GRPCAddress()}, Dial: []grpc.DialOption{c.dialOption()},
		Logger: c.journal.logger("syncer"),
	}
	for _, n := range c.Nodes {
		o.Source = append(o.Source, n.GRPCAddress())
	}
	link, err := syncer.Open(c.T.Context(), o)
	c.Must(err)
	ended := make(chan error)
	go func() { ended <- errors.Join(link.Run(c.T.Context()), link.Close()) }()
	c.T.Cleanup(func() { c.Must(<-ended) })
	c.Sleep(5 * time.Second)
	r.advance()
	return r
}

// advance writes to each partition through each node but the sick ones, and waits until both readers have all of it.
func (r *readers) advance(sick ...*Node) {
	r.T.Helper()
	r.writes++
	value, deadline := strconv.Itoa(r.writes), time.Now().Add(standStill)
	var keys []string
	for _, n := range r.Nodes {
		for p := 0; p < r.partitions && !slices.Contains(sick, n); p++ {
			key := keyIn(p, r.partitions, "progress-"+n.Name)
			keys = append(keys, key)
			r.Within(time.Until(deadline), "a write through "+n.Name, func() error {
				_, err := n.Do("SET", key, value)
				return err
			})
		}
	}
	for _, key := range keys {
		r.Within(time.Until(deadline), key, func() error {
			if got, err := r.standby.Do("GET", key); got != value {
				return fmt.Errorf("the standby has %q, want %s: %v", got, value, err)
			}
			if r.Sinks.Changes(key+"="+value) == 0 {
				return errors.New("the changefeed hasn't delivered it")
			}
			return nil
		})
	}
}
