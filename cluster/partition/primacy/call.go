package primacy

import (
	"fmt"
)

// Kind says what a Call asks for.
type Kind string

// The kinds of calls.
const (
	Begin  Kind = "begin"  // close the primary for a planned switch
	Abort  Kind = "abort"  // undo Begin
	Commit Kind = "commit" // give up being the primary, and make a grant
	Accept Kind = "accept" // use a grant
	Finish Kind = "finish" // forget a switch whose changefeeds are taken over or resumed
	Take   Kind = "take"   // become the sole primary without a grant: a failover
	Yield  Kind = "yield"  // close for another sole primary
	Close  Kind = "close"  // /synceronly?enable=true
	Share  Kind = "share"  // /synceronly?enable=false
)

// ByHand reports whether /synceronly has the call too, so that it works without a record.
func (k Kind) ByHand() bool { return k == Take || k == Yield || k == Close || k == Share }

// Call asks for a change of a namespace's record.
type Call struct {
	Kind Kind `json:"kind"`
	// Revision is the record's revision as the caller read it. A call is valid without it if Kind.ByHand is true.
	Revision *uint64 `json:"revision,omitempty"`
	// Force overrides the refusals that name it.
	Force bool `json:"force,omitempty"`

	// To is the new primary as the caller has just read it, for Begin, Abort and Commit. Others are the
	// remaining clusters, for Begin.
	To     Peer   `json:"to,omitzero"`
	Others []Peer `json:"others,omitempty"`
	// Switch and Nodes are those of the record's Switch, for Begin. Feeds is for Begin and Commit.
	Switch string   `json:"switch,omitempty"`
	Nodes  []string `json:"nodes,omitempty"`
	Feeds  []Feed   `json:"changefeeds,omitempty"`

	Grant *Grant `json:"grant,omitempty"` // for Accept
	// Rank is the other primary's for Yield. For Take it has the lowest generation that will do.
	Rank Rank `json:"rank,omitzero"`
}

// ByHand returns the call of POST /synceronly. generation, unless it is 0, is that of a sole primary: an
// opening makes this cluster that primary, and a closing yields to it.
func ByHand(closes bool, generation int64) *Call {
	kinds := map[[2]bool]Kind{{true, true}: Yield, {true, false}: Close, {false, true}: Take, {false, false}: Share}
	return &Call{Kind: kinds[[2]bool{closes, generation != 0}], Rank: Rank{Generation: generation}}
}

// Order returns the order with which the partitions follow the call's result.
func (c *Call) Order(result Record) Order {
	o := result.Order()
	o.ByHand = c.Kind.ByHand() && c.Kind != Yield
	return o
}

// Evidence is what a node has found out in its own cluster before a call.
type Evidence struct {
	// Ends are the last events of all partitions, if each has closed on the order ClosedAt. Commit needs them.
	Ends     *Ends  `json:"ends,omitempty"`
	ClosedAt uint64 `json:"closed_at,omitempty"`
	// Covered says that the checkpoints of all partitions have reached the grant's ends. Accept needs that.
	Covered bool `json:"covered,omitempty"`
	// Grown says that the grant names a history which a growth has replaced, so the data is still there.
	Grown bool `json:"grown,omitempty"`
}

// Cause says how a caller can go on after a Refusal.
type Cause string

// The causes of a Refusal.
const (
	Stale  Cause = "stale"  // the record has changed: read it again
	Early  Cause = "early"  // partitions or checkpoints aren't there yet: repeat the call
	Unsafe Cause = "unsafe" // an operator has to decide
)

// Refusal is the error of a call that has changed nothing.
type Refusal struct {
	Cause  Cause  `json:"cause"`
	Reason string `json:"reason"`
}

func (r Refusal) Error() string { return r.Reason }

// ErrUnrecorded refuses a call that needs a record, while the namespace lacks the format for one.
var ErrUnrecorded = refuse("the namespace keeps no record of switches: run placedriver ctl upgrade formats")

func refuse(format string, args ...any) error { return Refusal{Unsafe, fmt.Sprintf(format, args...)} }

func errLeaving(to string) error {
	return refuse("a switchover to %s is under way: finish it, or undo it with zankv-repair switchover --abort", to)
}
