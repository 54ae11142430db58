// Package contents answers questions about the content of one of the two sides of a comparison: which
// keys it has, and with what content and versions.
//
// Digests are sums over keys, so they don't depend on partitions. Two sides can be compared if both
// were asked with the same Scope. A side's own watermark may have passed that of the Scope; then
// its answer wraps ErrWatermark, and both sides must be asked again with the higher one.
package contents

import (
	"context"
	"errors"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// Scope selects keys, and the parameters of their digests. See store.DigestOf.
type Scope struct {
	From, To  []byte // From ≤ key < To; a nil To is above all keys
	Watermark int64  // ns
	Wall      int64  // ms
	Content   bool   // compare only what clients see
}

// WatermarkError means that a side has forgotten tombstones that the Scope wants to compare.
type WatermarkError struct{ Own int64 }

func (e *WatermarkError) Error() string {
	return fmt.Sprintf("the tombstone watermark advanced to %d during the comparison", e.Own)
}

// Version is the time of a write and the cluster that made it.
type Version struct {
	Time    int64  `json:"time"` // ns
	Cluster string `json:"cluster"`
}

// Later reports whether v is later than w: by time, then by cluster.
func (v Version) Later(w Version) bool {
	return v.Time > w.Time || v.Time == w.Time && v.Cluster > w.Cluster
}

// State is the state of one key.
type State struct {
	Digest store.Sum `json:"digest"`
	// Type is 0 if the key is absent. The other fields are those of its tombstone then.
	Type    event.Type `json:"type"`
	Version Version    `json:"version"`
	// Floor is the version of the last write of the whole key, Expiry that of the last change of
	// its expiry.
	Floor    Version `json:"floor"`
	Expiry   Version `json:"expiry"`
	ExpireAt int64   `json:"expire_at,omitempty"` // ms
	// Count is the number of elements, or of a string's bytes.
	Count uint64 `json:"count,omitempty"`
	// Preview is the beginning of the content: see comparepb.State.
	Preview [][]byte `json:"preview,omitempty"`
	// Position is the place of the latest write in the log of the cluster that made it, as
	// CLUSTER/PARTITION TERM-INDEX; "" if it isn't known.
	Position string `json:"position,omitempty"`
}

// Exists reports whether clients see the key.
func (s *State) Exists() bool { return s.Type != event.TypeNone }

// Newest returns the latest of the key's versions.
func (s *State) Newest() Version {
	newest := s.Version
	for _, v := range []Version{s.Floor, s.Expiry} {
		if v.Cluster != "" && v.Later(newest) {
			newest = v
		}
	}
	return newest
}

// Present returns Newest if the key exists, and the zero Version if it doesn't. A deletion's version is
// forgotten some day, so it can't tell later whether the key has changed.
func (s *State) Present() Version {
	if !s.Exists() {
		return Version{}
	}
	return s.Newest()
}

// Side is one side of a comparison. It may be used from any goroutine.
type Side interface {
	// Name returns the side's name for people.
	Name() string
	// Cluster returns the id of the cluster that the content is from.
	Cluster() string
	// Partitions returns the number of partitions.
	Partitions() int
	// Digests returns the digests of the buckets into which the keys are divided by hash. ahead is a
	// key above of.To such that each partition has at most about count keys in between, or nil if
	// fewer are left.
	Digests(ctx context.Context, of Scope, buckets, count uint32) (sums []store.Sum, ahead []byte, err error)
	// Ahead returns the same key for a range that begins at from.
	Ahead(ctx context.Context, from []byte, count uint32) ([]byte, error)
	// List returns the keys of some buckets with their digests.
	List(ctx context.Context, of Scope, buckets uint32, wanted []uint32) (map[string]store.Sum, error)
	// States returns the present states of keys, in their order. preview is the number of bytes
	// wanted of each content.
	States(ctx context.Context, of Scope, keys [][]byte, preview uint32) ([]State, error)
}

// ErrSum means that a node's answer has the wrong size.
var ErrSum = errors.New("contents: the digests in an answer aren't of the size that was asked for")
