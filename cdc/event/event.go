package event

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// Position names one raft entry of one partition: the term in which it was proposed and its index
// in the log. Within a partition positions are totally ordered; a committed position never changes
// its content. The zero Position is before every entry.
type Position struct {
	Term  uint64
	Index uint64
}

// String returns the form that people see, term-index: "2-1041".
func (p Position) String() string {
	return strconv.FormatUint(p.Term, 10) + "-" + strconv.FormatUint(p.Index, 10)
}

// Compare orders positions of one partition: by index, and by term where indexes are equal (only an
// uncommitted entry can share its index with another).
func (p Position) Compare(q Position) int {
	if c := cmp.Compare(p.Index, q.Index); c != 0 {
		return c
	}
	return cmp.Compare(p.Term, q.Term)
}

// IsZero reports whether p is before every entry.
func (p Position) IsZero() bool { return p == Position{} }

// ParsePosition reads the form that String writes.
func ParsePosition(s string) (Position, error) {
	term, index, ok := strings.Cut(s, "-")
	if !ok {
		return Position{}, fmt.Errorf("position %q: want term-index, as in 2-1041", s)
	}
	t, err := strconv.ParseUint(term, 10, 64)
	if err != nil {
		return Position{}, fmt.Errorf("position %q: term: %w", s, err)
	}
	i, err := strconv.ParseUint(index, 10, 64)
	if err != nil {
		return Position{}, fmt.Errorf("position %q: index: %w", s, err)
	}
	return Position{Term: t, Index: i}, nil
}

// MarshalText returns the same text as String, so that JSON shows positions as people see them.
func (p Position) MarshalText() ([]byte, error) { return p.Append(nil), nil }

// UnmarshalText reads the form that String writes.
func (p *Position) UnmarshalText(text []byte) (err error) {
	*p, err = ParsePosition(string(text))
	return err
}

// ClusterNumber is a partition's own small number for a cluster id. Numbers start at 1, are
// assigned by an event (Event.Clusters) and never change. 0 is no cluster.
type ClusterNumber uint32

// Version is the time at which a register was written, on the hybrid clock of the cluster that
// wrote it. Versions are compared by time, then by the *id* of the cluster. The number doesn't
// serve for that, because numbers differ between partitions. The zero Version means absent.
type Version struct {
	Time    int64 // nanoseconds since 1970 on the hybrid clock
	Cluster ClusterNumber
}

// IsZero reports whether v means absent.
func (v Version) IsZero() bool { return v == Version{} }

// Op is the kind of a mutation. The numbers are on disk and on the wire: never renumber. The table
// in ops.go says what each op does, and how to add one.
type Op uint8

const (
	// OpSet writes a string as a whole key: value, expiry and floor.
	OpSet Op = 1
	// OpValue writes a string's value and keeps its expiry and floor (APPEND, INCR, SETRANGE …).
	OpValue Op = 2
	// OpDel removes a key, whatever its type.
	OpDel Op = 3
	// OpExpire removes a key whose expiry has passed. It takes no new version and is never replayed
	// elsewhere.
	OpExpire Op = 4
	// OpExpireAt sets the expiry of an existing key.
	OpExpireAt Op = 5
	// OpPersist removes the expiry of an existing key.
	OpPersist Op = 6
	// OpRange removes the keys in [Key, Value). An empty Value means to the end.
	OpRange Op = 7

	// The following ops change elements of a collection. Element says which of its fields each op
	// uses. An op that leaves Count at 0 removes the key.

	// OpHSet writes fields of a hash.
	OpHSet Op = 8
	// OpHDel removes fields of a hash.
	OpHDel Op = 9
	// OpSAdd adds members to a set.
	OpSAdd Op = 10
	// OpSRem removes members of a set.
	OpSRem Op = 11
	// OpZAdd writes the scores of members of a sorted set.
	OpZAdd Op = 12
	// OpZRem removes members of a sorted set.
	OpZRem Op = 13
	// OpLPush puts items in front of a list, one after the other, so the last one becomes the first
	// item.
	OpLPush Op = 14
	// OpRPush appends items to a list, one after the other.
	OpRPush Op = 15
	// OpLPop removes items from the front of a list, OpRPop from its end. Elements are in the order
	// of removal.
	OpLPop Op = 16
	OpRPop Op = 17
	// OpLSet replaces items of a list.
	OpLSet Op = 18
	// OpLInsert puts one item into a list. Index is the item's index after the insertion.
	OpLInsert Op = 19
	// OpLRem removes items from within a list. Their indexes are those before the removal, in
	// ascending order.
	OpLRem Op = 20
	// OpBits writes segments of a bitmap.
	OpBits Op = 21
	// OpXSet writes and removes rows of a stream (see stream.go). Events need format 2 for it.
	OpXSet Op = 22
)

// Type is a key's type. The numbers are on disk and on the wire: never renumber.
type Type uint8

const (
	TypeNone   Type = 0
	TypeString Type = 1
	TypeHash   Type = 2
	TypeList   Type = 3
	TypeSet    Type = 4
	TypeZSet   Type = 5
	// TypeBitmap is a string that is kept in segments. Clients see it as a string.
	TypeBitmap Type = 6
	TypeStream Type = 7
	// TypeJSON is a JSON document. OpSet and OpValue write it as they write a string. Its text is compact.
	// Events need format 3 for it.
	TypeJSON Type = 8
)

// SegmentBytes is the number of bytes of a bitmap in one segment. Segment n begins at byte
// n·SegmentBytes.
const SegmentBytes = 512

// segmentNumberBytes is the length of a segment's Sub.
const segmentNumberBytes = 4

// Element is one element of a collection in a mutation. Each op uses these fields, besides Sub:
//
//	OpHSet      Value, Score, Prev, Exists, Was   Sub is the field, Score its expiry
//	OpHDel      Prev, Exists, Was          Sub is the field
//	OpSAdd      Prev, Exists               Sub is the member
//	OpSRem      Prev, Exists               Sub is the member
//	OpZAdd      Score, Prev, Exists, Was   Sub is the member
//	OpZRem      Prev, Exists, Was          Sub is the member
//	OpLPush …   Value                      Sub is the item key, which orders the list's items
//	OpLPop …    –                          Sub as in OpLPush
//	OpLSet      Index, Value               Sub as in OpLPush
//	OpLInsert   Index, Value               Sub as in OpLPush
//	OpLRem      Index                      Sub as in OpLPush
//	OpBits      Value, Prev, Exists        Sub is the segment's number, 4 bytes big-endian
//	OpXSet      Value, Exists              Sub is the row's name; stream.go has both formats
//
// The Value of a segment is its bytes without trailing zeros. It is empty if the segment is all
// zeros, or one zero byte where the segment must keep its version for other clusters. cluster/command (list.go) describes item keys. The feed doesn't show them, because the op,
// the items and the indexes tell an outside reader everything.
type Element struct {
	Sub   []byte
	Value []byte
	// Score is a member's score, never NaN. For a field of a hash it is the time when the field expires, in
	// ms since 1970, or 0 (see field.go).
	Score float64
	// Index is a list item's index, counted from 0 at the front.
	Index int64
	// Prev is the element's version before the mutation; the zero Version means absent. If Exists
	// is false, Prev is the version of a tombstone.
	Prev Version
	// Exists reports whether the element had a row before the mutation. Was is the Score in that
	// row. Both are for the projection, and the feed doesn't show them.
	Exists bool
	Was    float64
}

// Origin is the cluster, partition and position at which a mutation was first made. A mutation made
// in this partition has none: its origin is the event that holds it.
type Origin struct {
	Cluster   ClusterNumber
	Partition uint32
	Position  Position
}

// Before is the state of the key when the leader evaluated a mutation. With it a follower maintains
// indexes and counts without reading. The feed doesn't show it.
type Before struct {
	Exists     bool   // the key had a meta row, expired or not
	Type       Type   // its type
	ExpireAt   int64  // its expiry in ms since 1970, 0 for none
	Generation uint64 // its generation, for collections
	// Version is the version of the key's value. OpExpireAt and OpPersist need it, because
	// Mutation.Version is the expiry's version there. Other ops may leave it out.
	Version Version
	// Value is the old Meta.Value, for OpExpireAt and OpPersist only: they write the whole meta row
	// again.
	Value []byte
	// Stored says that Value was left out of the log, because it is long. It is the Value in the
	// key's row.
	Stored bool
	// Expiring is the number of removed keys that had an expiry, for OpRange only. Mutation.Count
	// is the number of all removed keys.
	Expiring uint64
	// Content is all that the key held, as AppendContent writes it; empty if that isn't known. No
	// replica needs it. A leader adds it to a key's first mutation in an event, while a consumer
	// wants old values (OldValuesMark).
	Content []byte
}

// Mutation is one change to one register of one key. Its slices are borrowed: those of a decoded
// mutation point into the buffer that it was decoded from, and are valid as long as that buffer.
type Mutation struct {
	Op   Op
	Type Type
	// Key is the logical key, without the namespace.
	Key []byte
	// Value is a string's whole value for OpSet and OpValue, and the end of the range for OpRange.
	// For ops on elements it is the new Meta.Value, which the feed shows only for a stream.
	Value []byte
	// Elements are the elements that the op writes or removes, each of them once.
	Elements []Element
	// Popped is the number of items that OpLPop or OpRPop removed besides Elements. Only Parser
	// sets it, because a line doesn't show the popped items. It isn't in the logged form.
	Popped uint64
	// Whole marks an op on elements as a write of the whole key. The key's old content of any type
	// is gone, and so is its expiry. The op raises Floor to Version, as OpSet does.
	Whole bool
	// Row marks a row of a snapshot, not a change. The first row of a key writes the whole key. A
	// large collection has further rows that add elements to it. Prev of each element is then the
	// element's own version. The logged form has no snapshot rows.
	Row bool
	// PlainKey makes a line show a key that is UTF-8 as text, even if the content is base64. It isn't in
	// the logged form.
	PlainKey bool
	// ExpireAt is the key's expiry after the mutation, ms since 1970, 0 for none.
	ExpireAt int64
	// Version is the register's new version and Prev its old one; the zero Version means absent.
	// OpExpire repeats the version that it removes in both. In ops on elements, Version is the new
	// version of each element, and Prev is the key's old version (Meta.Version). A list has only
	// that one, because the whole list is its register.
	Version Version
	Prev    Version
	// KeyVersion is Meta.Version after an op on elements: the latest version of any of the key's
	// elements. It is zero in other ops.
	KeyVersion Version
	// Floor is the version of the key's last whole-key write after the mutation. OpSet and OpDel
	// raise it to Version.
	Floor Version
	// ExpiryVersion is the version of the expiry register after the mutation.
	ExpiryVersion Version
	// Generation separates the elements of a collection from those of the same key's earlier lives.
	// It is 0 for strings.
	Generation uint64
	// Count is Meta.Count after the mutation. For OpRange it is the number of keys removed.
	Count uint64
	// Group is the same for all mutations that one command or transaction made in an event.
	Group uint32
	// Command is the name of the command that made the mutation, in lower case. It is for
	// information only.
	Command string
	// Tombstone tells the projection to keep the removed key's version, in namespaces that
	// replicate. ElementTombstones does the same for the removed elements.
	Tombstone         bool
	ElementTombstones bool
	// Expired marks an OpHDel that removes fields because they have expired. As with OpExpire, that is no
	// write: Version, Prev and KeyVersion are the key's version, and the fields' tombstones keep theirs.
	Expired bool
	// Origin is nil for a mutation made in this partition.
	Origin *Origin
	Before Before
}

// ClusterName assigns a number to a cluster id in this partition.
type ClusterName struct {
	Number ClusterNumber
	ID     string
}

// Event is the content of one raft entry: the changes of one evaluated batch, all or nothing. It
// holds neither its position nor its partition. The reader of a log adds them (Stamp).
type Event struct {
	// Format is the format in which Append writes the event; 0 means the first. Whoever doesn't know
	// it can't decode the event. Decode doesn't set it.
	Format byte
	// Time is the hybrid clock's time. The version of local mutation i is Time+i.
	Time int64
	// Wall is the leader's wall clock in ms since 1970. Expiry is judged by it. Within a partition
	// it runs backward only at a repair (OwnSetBack).
	Wall int64
	// Term is the term in which the event was evaluated. If the entry has another term, it is
	// rejected as a whole.
	Term uint64
	// Clusters are the cluster numbers that this event assigns.
	Clusters  []ClusterName
	Mutations []Mutation
	// Own holds changes of the partition's own rows. An entry with only these is not an event of
	// the feed.
	Own []OwnChange

	// elements holds the elements of all mutations of a decoded event.
	elements []Element
}

// InFeed reports whether the entry that holds ev is an event of the feed and of the chain.
// entryTerm is the term in which the entry was proposed. Two kinds of entries are excluded: those
// evaluated in another term, which apply rejects as a whole, and those that change only the
// partition's own rows.
func (ev *Event) InFeed(entryTerm uint64) bool {
	return ev.Term == entryTerm && len(ev.Mutations) > 0
}

// OwnKind is the kind of one of the partition's own rows. The numbers are on disk: never renumber.
type OwnKind uint8

const (
	// OwnConsumer registers, moves or (with an empty Value) removes a consumer's position. ID is
	// the consumer's name, Value its position.
	OwnConsumer OwnKind = 1
	// OwnSender is the position up to which the changes of another cluster's partition are applied
	// here.
	OwnSender OwnKind = 2
	// OwnRole is the partition's write role.
	OwnRole OwnKind = 3
	// OwnReplicates says whether the namespace replicates, so that tombstones are kept.
	OwnReplicates OwnKind = 4
	// OwnWatermark is the tombstone watermark.
	OwnWatermark OwnKind = 5
	// OwnConflict is a row of the conflict log.
	OwnConflict OwnKind = 6
	// OwnPeer says how far the peer named by ID has this partition's changes.
	OwnPeer OwnKind = 7
	// OwnHistory is the id of the partition's history and the time when that history began.
	OwnHistory OwnKind = 8
	// OwnSenderHistory is the history to which an OwnSender's position belongs. OwnAbsent is a key
	// that the source of a full sync under way doesn't have.
	OwnSenderHistory OwnKind = 9
	OwnAbsent        OwnKind = 10
	// OwnScript is a script that EVALSHA can name. ID is its SHA-1 in hexadecimal digits, Value its
	// body.
	OwnScript OwnKind = 11
	// OwnLibrary is a library of functions for FCALL. ID is its name, Value its code.
	OwnLibrary OwnKind = 12
	// OwnGroup is a row of a consumer group that reads the partition's events. ID and Value are those
	// of a stream's row (stream.go).
	OwnGroup OwnKind = 13
	// OwnLibraryVersion is the time of a library's last change, and OwnLibraryChange an entry in the list
	// of recent changes. cluster/store (library.go) draws both.
	OwnLibraryVersion OwnKind = 14
	OwnLibraryChange  OwnKind = 15
	// OwnRelay describes the changes of third clusters that an OwnSender passes on.
	OwnRelay OwnKind = 16
	// OwnExpired is no row. It makes each replica remove a page of expired keys, without naming
	// them. cluster/store (expired.go) draws its Value. The entry needs ExpiredFormat.
	OwnExpired OwnKind = 17
	// OwnSetBack sets the partition's wall clock back after it ran ahead. cluster/store (setback.go)
	// draws its Value. The entry needs SetBackFormat.
	OwnSetBack OwnKind = 18
	// OwnIndex is the definition of a secondary index. cluster/store (index.go) describes it. The entry
	// needs IndexFormat or IndexOptionsFormat.
	OwnIndex OwnKind = 19
	// OwnRestored marks a partition that was filled from a backup before its first link. Package intake
	// (restored.go) describes its Value. The entry needs RestoredFormat.
	OwnRestored OwnKind = 20
	// OwnGeneration orders the openings of a namespace across clusters. cluster/store (role.go) draws its Value.
	OwnGeneration OwnKind = 21
	// OwnProfile is what another cluster has beside its keys. ID is that cluster's id, and Value the JSON of
	// package profile.
	OwnProfile OwnKind = 22
	// OwnImport is the mark or a checkpoint of an import from Redis. cluster/store (imports.go) draws both. An
	// entry that changes the mark needs ImportFormat.
	OwnImport OwnKind = 23
	// OwnSwitch is a namespace's record of its role among clusters, or a partition's mark of that record.
	// cluster/store (switch.go) draws both. The entry needs SwitchFormat.
	OwnSwitch OwnKind = 24
	// OwnSeal stops a partition while its namespace grows. cluster/store (seal.go) draws its Value. The entry needs
	// GrowthFormat.
	OwnSeal OwnKind = 25
	// OwnConsumerOwner names who registered the OwnConsumer with the same ID. It means nothing without that row.
	// Only the leader reads it, so earlier releases can store it and need no new format.
	OwnConsumerOwner OwnKind = 26
	// OwnFullSync is the record of the last full sync from the cluster in ID. cluster/store (sync_record.go) draws
	// its Value. Apply doesn't read it, so it needs no new format either.
	OwnFullSync OwnKind = 27
)

// OwnChange puts (or, with an empty Value, removes) one of the partition's own rows.
type OwnChange struct {
	Kind  OwnKind
	ID    []byte
	Value []byte
}

// Meta is the content of a key's meta row: the result of folding the key's mutations, without the
// elements of a collection.
type Meta struct {
	Type Type
	// Version is the version of a string. For a collection it is the latest version of any of its
	// elements, removed ones included.
	Version       Version
	Floor         Version
	ExpireAt      int64 // ms since 1970, 0 for none
	ExpiryVersion Version
	Generation    uint64
	// Count is the number of elements, or the number of bytes of a bitmap.
	Count uint64
	// Value is a string's value. For a collection it is the data that the type keeps in the meta
	// row (see cluster/store), mostly nothing.
	Value []byte
}

// Forgotten reports whether m, a key's tombstone, counts as nonexistent under a tombstone watermark
// (ns). All its versions must be at or below the watermark, so that every cluster has decided them.
// An expiry that the tombstone kept must also have passed, by more than clocks may differ. Until
// then, a cluster in which the key is still alive may write into it, and the key later expires
// together with that write.
func (m *Meta) Forgotten(watermark int64) bool {
	if max(m.Version.Time, m.Floor.Time, m.ExpiryVersion.Time) > watermark {
		return false
	}
	return m.ExpireAt == 0 || m.ExpireAt <= (watermark-clockSlack)/1e6
}

// clockSlack (ns) is longer than clocks may differ.
const clockSlack = 3600 * 1e9

// Expired reports whether the key counts as absent at now (ms since 1970).
func (m *Meta) Expired(now int64) bool { return m.ExpireAt != 0 && m.ExpireAt <= now }
