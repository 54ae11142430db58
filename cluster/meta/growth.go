package meta

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/event"
)

// A namespace grows in place: cluster/placedriver/growth/DESIGN.md says how. The result is another namespace of the
// same name, with its own magic code and raft groups.

// MaxGrownPartitions bounds the partitions of a namespace and its databases after a growth, which is one transaction.
const MaxGrownPartitions = 2000

// Growing orders a namespace and its databases to multiply their partitions. Only database 0 has it.
type Growing struct {
	// Partitions is the new count, or 0 if there is no order. Began is the order's time, in ns since 1970.
	Partitions int   `json:"PartitionNum,omitempty"`
	Began      int64 `json:"Began,omitempty"`
	// DropReaders allows the loss of consumer groups, and of registered consumers that are no changefeeds.
	DropReaders bool `json:"DropReaders,omitempty"`
	// AllowFullSync allows the growth although links are stopped or behind. Their targets then get a full sync.
	AllowFullSync bool `json:"AllowFullSync,omitempty"`
	// Attempt numbers the latest attempt to seal the partitions, and only grows. Sealing says that it is under way.
	// Otherwise it was withdrawn, and will never be committed.
	Attempt uint64 `json:"Attempt,omitempty"`
	Sealing bool   `json:"Sealing,omitempty"`
}

// Withdrawn returns the number up to which attempts will never be committed.
func (g Growing) Withdrawn() uint64 {
	if g.Sealing {
		return g.Attempt - 1
	}
	return g.Attempt
}

// Patience returns how long an attempt may take in a namespace with so many databases in use.
func (g Growing) Patience(databases int) time.Duration {
	return 3*time.Second + time.Duration(databases*g.Partitions)*20*time.Millisecond
}

// Withdraw returns the change of a namespace that withdraws an attempt, unless that is over.
func Withdraw(attempt uint64) func(*Namespace) error {
	return func(n *Namespace) error {
		if n.Growing.Attempt == attempt {
			n.Growing.Sealing = false
		}
		return nil
	}
}

// Growth is a growth that was committed.
type Growth struct {
	event.Growth
	Attempt uint64 `json:"Attempt"`
	// MagicCode and MinGID are those of the namespace before.
	MagicCode int64  `json:"MagicCode"`
	MinGID    uint64 `json:"MinGID"`
	// Ends are those of the former partitions, by number. Release 1.2.0 records none, and drops them when it
	// writes the namespace. A link that needs them then does a full sync.
	Ends []event.End `json:"Ends,omitempty"`
}

// FirstHistory returns the history with which a partition began after the growth with an index. Nobody draws it,
// because the first state is read before any entry.
func (n *Namespace) FirstHistory(growth, partition int) event.History {
	magic := n.MagicCode
	if growth+1 < len(n.Growths) {
		magic = n.Growths[growth+1].MagicCode
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %d", n.Name, magic, partition))
	return event.History(binary.LittleEndian.Uint64(sum[:]) | 1<<63)
}

// LastGrowth returns the growth that has made the namespace, or nil.
func (n *Namespace) LastGrowth() *Growth {
	if len(n.Growths) == 0 {
		return nil
	}
	return &n.Growths[len(n.Growths)-1]
}

// FirstMagicCode returns the magic code with which the namespace was created. Unlike MagicCode, it outlasts growths.
func (n *Namespace) FirstMagicCode() int64 {
	if len(n.Growths) == 0 {
		return n.MagicCode
	}
	return n.Growths[0].MagicCode
}

// Replaces reports whether the namespace has grown out of the one with a magic code.
func (n *Namespace) Replaces(magic int64) bool {
	return slices.ContainsFunc(n.Growths, func(g Growth) bool { return g.MagicCode == magic })
}

// Regrown returns a namespace that a restored store has, with the growths that have followed and that known has.
func Regrown(stored, known *Namespace) Namespace {
	ns := *stored
	ns.Partitions, ns.MagicCode, ns.MinGID, ns.Growths = known.Partitions, known.MagicCode, known.MinGID, known.Growths
	ns, _ = NewestSettings(&ns, known)
	return ns
}

// Family returns a namespace and its databases, in the order of their numbers. It is empty for an unknown name.
func (v *View) Family(name string) (all []*NamespaceView) {
	for number := range database.Count {
		ns := v.Namespaces[database.Name(name, number)]
		if ns == nil && number == 0 {
			return nil
		}
		if ns != nil && (number == 0 || ns.Database == number) {
			all = append(all, ns)
		}
	}
	return all
}

// Growing returns the order of a namespace, or of the one that it is a database of.
func (v *View) Growing(ns *Namespace) Growing {
	if home := v.Namespaces[database.Home(ns.Name, ns.Database)]; home != nil {
		return home.Growing
	}
	return Growing{}
}

// Successor is a namespace that replaces the stored one of its name. The store assigns MinGID if it is 0.
type Successor struct {
	Namespace
	Placements []Placement
}

// ValidateSuccessors returns an error if the namespaces can't replace those that v shows.
func ValidateSuccessors(v *View, all []Successor) error {
	partitions := 0
	for i := range all {
		next := &all[i]
		if stored := v.Namespaces[next.Name]; stored == nil || !next.Replaces(stored.MagicCode) {
			return fmt.Errorf("meta: grow namespace %s: %w: it isn't the one that was copied", next.Name, ErrStale)
		}
		if err := ValidateCreation(next.Namespace, next.Placements); err != nil {
			return err
		}
		if partitions += next.Partitions; partitions > MaxGrownPartitions {
			return fmt.Errorf("meta: grow namespace %s: want at most %d partitions in all databases together",
				all[0].Name, MaxGrownPartitions)
		}
	}
	return nil
}

// ValidateDatabase returns ErrStale if a new database has the count that its namespace had before a growth.
func ValidateDatabase(ns, home *Namespace) error {
	if home.LastGrowth() != nil && home.Partitions != ns.Partitions {
		return fmt.Errorf("meta: create namespace %s: %w: %s has grown meanwhile", ns.Name, ErrStale, home.Name)
	}
	return nil
}
