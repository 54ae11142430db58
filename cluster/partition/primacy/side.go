package primacy

import (
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

// Side is a namespace with its databases in one cluster, as a node has just read it from the leaders.
type Side struct {
	Cluster string `json:"cluster"`
	Hash    string `json:"partition_hash,omitempty"`
	// Recorded says that the namespace has the format for a record. Otherwise Record only mirrors the role.
	Recorded bool `json:"recorded"`
	// Record is the current one. Its State is "" if partition 0 didn't answer.
	Record
	// Partitions begin with partition 0 of the namespace. There are none if the cluster didn't answer.
	Partitions []Part `json:"partitions"`
	// Former are the histories that partition 0 had before its growths.
	Former []event.History `json:"former_histories,omitempty"`
}

// Part is one partition of a Side.
type Part struct {
	Namespace string `json:"namespace"`
	Number    uint32 `json:"partition"`
	// Error is the reason why the role isn't known. The fields below are empty then.
	Error  string `json:"error,omitempty"`
	Closed bool   `json:"closed"`
	// Since is the position of the entry that switched the role.
	Since   event.Position `json:"since,omitzero"`
	History event.History  `json:"history,omitzero"`
	// Revision is that of the last order, and LastEvent the last event before an order closed the partition.
	Revision  uint64         `json:"revision,omitempty"`
	LastEvent event.Position `json:"last_event,omitzero"`
}

func (s *Side) all(want func(Part) bool) bool {
	return len(s.Partitions) > 0 && !slices.ContainsFunc(s.Partitions, func(p Part) bool {
		return p.Error != "" || !want(p)
	})
}

// Known reports whether all partitions have answered.
func (s *Side) Known() bool { return s.all(func(Part) bool { return true }) }

// Open reports whether clients can write to all partitions.
func (s *Side) Open() bool { return s.all(func(p Part) bool { return !p.Closed }) }

// Closed reports whether clients can write to no partition.
func (s *Side) Closed() bool { return s.all(func(p Part) bool { return p.Closed }) }

// SomeOpen reports whether a partition has answered that clients can write to it.
func (s *Side) SomeOpen() bool {
	return slices.ContainsFunc(s.Partitions, func(p Part) bool { return p.Error == "" && !p.Closed })
}

// Agreed reports whether all partitions have taken the record's order.
func (s *Side) Agreed() bool { return s.all(func(p Part) bool { return p.Revision >= s.Ordered }) }

// Rank returns that of the cluster's last opening.
func (s *Side) Rank() Rank { return Rank{s.Generation, s.Cluster, s.Sole} }

// Peer returns what a call to another cluster says about this one.
func (s *Side) Peer() Peer {
	p := Peer{Rank: s.Rank(), Heard: s.Heard, Open: s.State.Open() || s.SomeOpen()}
	if s.Known() {
		p.State, p.History = s.State, s.Partitions[0].History
	}
	return p
}

// Ends returns the last events if every partition has closed on the record's order, and otherwise nil.
func (s *Side) Ends() *Ends {
	if !s.all(func(p Part) bool { return p.Closed && p.Revision == s.Ordered }) {
		return nil
	}
	e := &Ends{Cluster: s.Cluster, Hash: s.Hash}
	for _, p := range s.Partitions {
		e.Partitions = max(e.Partitions, p.Number+1)
		if !p.LastEvent.IsZero() {
			e.Logs = append(e.Logs, End{p.Namespace, p.Number, p.History, p.LastEvent})
		}
	}
	return e
}

// After returns the state of the record after a call, or the cluster's Refusal. It leaves the revisions alone.
func (s *Side) After(c *Call, found Evidence) (Record, error) {
	d := decision{Record: s.Record, Holder: &Holder{Cluster: s.Cluster, History: s.Peer().History}, call: c}
	err := d.apply(found, 0)
	return d.Record, err
}

// GrownSince reports whether the namespace has grown since a grant was made for it. g may be nil.
func (s *Side) GrownSince(g *Grant) bool { return g != nil && slices.Contains(s.Former, g.History) }

// Check returns the Refusal that the cluster would give a call, without the checks that need Evidence.
func (s *Side) Check(c *Call) error {
	_, err := s.After(c, Evidence{Ends: new(Ends), ClosedAt: s.Ordered, Covered: true, Grown: s.GrownSince(c.Grant)})
	return err
}
