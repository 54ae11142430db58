package feed

import (
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// Kind is the reason why a stream can't continue. The numbers are those of Problem.Kind in
// feed.proto.
type Kind uint8

const (
	Compacted Kind = Kind(feedpb.Problem_COMPACTED) // final: no replica has the position
	Elsewhere Kind = Kind(feedpb.Problem_ELSEWHERE) // stale: another replica has it, or may
	Unknown   Kind = Kind(feedpb.Problem_UNKNOWN)   // the namespace or partition doesn't exist
	Ahead     Kind = Kind(feedpb.Problem_AHEAD)     // the position is beyond the applied entries
	Mismatch  Kind = Kind(feedpb.Problem_MISMATCH)  // the position belongs to another history
)

// ErrUnconfirmed means that a replica's log was read to its end, but the replica isn't the leader.
var ErrUnconfirmed = errors.New("no leader confirms the end of the log, so its last writes may be missing")

// Error is a problem that a server reports.
type Error struct {
	Kind Kind
	// Oldest is the event before the oldest retained one, so reading after it works. It is set for
	// Compacted and Elsewhere.
	Oldest event.Position
	// Addresses are the replicas that have the position, or may have it. They are set for
	// Elsewhere.
	Addresses []string
	// Applied is the replica's applied index. It is set for Ahead.
	Applied uint64
	// History is the partition's history. It is set for Mismatch, unless the server didn't name it.
	History event.History
	// Grown is set for Mismatch if the namespace has grown since the position: the time of that, in ns since 1970.
	Grown int64
	What  string
	// Damaged is set for Compacted if a damaged file has cost the position.
	Damaged bool
}

func (e *Error) Error() string { return e.What }

// kinds maps each kind to its gRPC status code.
var kinds = map[Kind]codes.Code{
	Compacted: codes.OutOfRange, Elsewhere: codes.FailedPrecondition, Unknown: codes.NotFound, Ahead: codes.OutOfRange, Mismatch: codes.FailedPrecondition,
}

// GRPCStatus returns the status in which gRPC sends the error.
func (e *Error) GRPCStatus() *status.Status {
	st := status.New(kinds[e.Kind], e.What)
	detail := &feedpb.Problem{Kind: feedpb.Problem_Kind(e.Kind), Oldest: feedpb.PositionOf(e.Oldest), Addresses: e.Addresses, Applied: e.Applied, History: uint64(e.History)}
	detail.Grown, detail.Damaged = e.Grown, e.Damaged
	if with, err := st.WithDetails(detail); err == nil {
		return with
	}
	return st
}

// fromStatus returns the problem that a call's error carries, if any.
func fromStatus(err error) (*Error, bool) {
	st, ok := status.FromError(err)
	if !ok {
		return nil, false
	}
	for _, detail := range st.Details() {
		if p, ok := detail.(*feedpb.Problem); ok && kinds[Kind(p.Kind)] != 0 {
			return &Error{
				Kind: Kind(p.Kind), Oldest: p.Oldest.Event(), Addresses: p.Addresses, Applied: p.Applied, History: event.History(p.History), What: st.Message(),
				Grown: p.Grown, Damaged: p.Damaged,
			}, true
		}
	}
	return nil, false
}

func compacted(name, wanted string, oldest event.Position, afterDamage bool) *Error {
	cause := "was compacted away on every replica"
	if afterDamage {
		cause = "was lost with a damaged file of the log, and no other replica has it"
	}
	return &Error{Kind: Compacted, Oldest: oldest, Damaged: afterDamage, What: fmt.Sprintf(
		"feed %s: %s %s; what follows %s is the oldest left: start after it, or take a snapshot first",
		name, wanted, cause, oldest)}
}

func elsewhere(name, wanted string, oldest event.Position, addresses []string) *Error {
	return &Error{Kind: Elsewhere, Oldest: oldest, Addresses: addresses,
		What: fmt.Sprintf("feed %s: this replica doesn't have %s; ask %s", name, wanted, strings.Join(addresses, ", "))}
}

func ahead(name string, wanted event.Position, applied uint64) *Error {
	return &Error{Kind: Ahead, Applied: applied,
		What: fmt.Sprintf("feed %s: position %s is beyond what is applied here, index %d", name, wanted, applied)}
}

// beyond returns the error for a position after the applied index. Terms never fall, so an entry of an earlier term
// can't come any more.
func beyond(name string, wanted, applied event.Position) *Error {
	if wanted.Term == 0 || wanted.Term >= applied.Term {
		return ahead(name, wanted, applied.Index)
	}
	return mismatch(name, wanted, "the log has reached "+applied.String()+" without it")
}

func mismatch(name string, wanted event.Position, found string) *Error {
	return &Error{Kind: Mismatch,
		What: fmt.Sprintf("feed %s: position %s doesn't belong to this partition's history: %s; it comes from "+
			"another cluster, or from before a restore or a loss of writes", name, wanted, found)}
}

// sameHistory refuses a position that is known to belong to another history than the partition's.
// The same position there names another entry.
func sameHistory(name string, position event.Position, of, own event.History) error {
	if !of.Differs(own) {
		return nil
	}
	return &Error{Kind: Mismatch, History: own,
		What: fmt.Sprintf("feed %s: position %s belongs to history %s, but the partition has %s: the partition was "+
			"recreated, or the position is another cluster's; start from a snapshot or the earliest event",
			name, position, of, own)}
}
