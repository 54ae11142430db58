package event

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// The logged form is drawn in event.proto: one byte with the format version, then one protobuf
// message. Append and Decode are written by hand because they run for every write, on every replica
// and for every reader. A test compares them with generated code in both directions.

// Format is the newest format of the feed's events that this program knows. The first byte of an entry's
// data has the format that the entry needs. event.proto says when a new one is due.
const Format = 4

// StreamFormat is the format from which on events may have streams.
const StreamFormat = 2

// JSONFormat is the format from which on events may have JSON documents.
const JSONFormat = 3

// FieldExpiryFormat is the format from which on fields of hashes may have an expiry.
const FieldExpiryFormat = 4

// ExpiredFormat is the format of entries with an OwnExpired change. Those entries aren't events of
// the feed, so only replicas have to know it.
const ExpiredFormat = 5

// SetBackFormat is the format of entries with an OwnSetBack change. Only replicas have to know it, too.
const SetBackFormat = 6

// IndexFormat is the format of entries with an OwnIndex change. Only replicas have to know it, too.
const IndexFormat = 7

// IndexOptionsFormat is the format of entries that define an index with INDEXMISSING or INDEXEMPTY. Only
// replicas have to know it, too.
const IndexOptionsFormat = 8

// RestoredFormat is the format of entries with an OwnRestored change. Only replicas have to know it, too.
const RestoredFormat = IndexOptionsFormat

// ImportFormat is the format of entries that change the mark of an import. Only replicas have to know it, too.
const ImportFormat = 9

// SwitchFormat is the format of entries with an OwnSwitch change. Only replicas have to know it, too.
const SwitchFormat = 10

// GrowthFormat is the format of entries with an OwnSeal change, and the newest that Decode reads. Only replicas have
// to know it, too.
const GrowthFormat = 11

// Format returns the format from which on events may have keys of this type.
func (t Type) Format() byte {
	switch t {
	case TypeStream:
		return StreamFormat
	case TypeJSON:
		return JSONFormat
	}
	return firstFormat
}

const (
	// firstFormat is the format of events that name none.
	firstFormat = 1
	// leanFormat is the first format in which a change of the expiry leaves out a long value.
	leanFormat = 2
	// leanValue is the length in bytes from which a value is left out.
	leanValue = 4 << 10
)

// ErrFormat is wrapped when the first byte names a format that this build doesn't know. The data
// isn't damaged: a newer build wrote it.
var ErrFormat = errors.New("unknown event format")

// ErrCorrupt is wrapped when data starts with a known format and can't be read.
var ErrCorrupt = errors.New("corrupt event")

const (
	varintType  = uint64(protowire.VarintType)
	fixed64Type = uint64(protowire.Fixed64Type)
	bytesType   = uint64(protowire.BytesType)
)

// Tags of event.proto: field number and wire type.
const (
	tagTime     = 1<<3 | fixed64Type
	tagWall     = 2<<3 | varintType
	tagTerm     = 3<<3 | varintType
	tagClusters = 4<<3 | bytesType
	tagMutation = 5<<3 | bytesType
	tagOwn      = 6<<3 | bytesType
	tagReceipts = 7<<3 | bytesType

	tagNameNumber = 1<<3 | varintType
	tagNameID     = 2<<3 | bytesType

	tagOwnKind  = 1<<3 | varintType
	tagOwnID    = 2<<3 | bytesType
	tagOwnValue = 3<<3 | bytesType

	tagOriginCluster   = 1<<3 | varintType
	tagOriginPartition = 2<<3 | varintType
	tagOriginTerm      = 3<<3 | varintType
	tagOriginIndex     = 4<<3 | varintType

	tagOp               = 1<<3 | varintType
	tagType             = 2<<3 | varintType
	tagKey              = 3<<3 | bytesType
	tagValue            = 4<<3 | bytesType
	tagMarks            = 5<<3 | varintType
	tagVersionCluster   = 6<<3 | varintType
	tagVersionTime      = 7<<3 | fixed64Type
	tagPrevCluster      = 8<<3 | varintType
	tagPrevTime         = 9<<3 | fixed64Type
	tagGroup            = 10<<3 | varintType
	tagCommand          = 11<<3 | bytesType
	tagBeforeExists     = 12<<3 | varintType
	tagBeforeType       = 13<<3 | varintType
	tagBeforeExpireAt   = 14<<3 | varintType
	tagExpireAt         = 15<<3 | varintType
	tagFloorCluster     = 16<<3 | varintType
	tagFloorTime        = 17<<3 | fixed64Type
	tagExpiryCluster    = 18<<3 | varintType
	tagExpiryTime       = 19<<3 | fixed64Type
	tagGeneration       = 20<<3 | varintType
	tagCount            = 21<<3 | varintType
	tagTombstone        = 22<<3 | varintType
	tagBeforeGeneration = 23<<3 | varintType
	tagOrigin           = 24<<3 | bytesType
	tagBeforeCluster    = 25<<3 | varintType
	tagBeforeTime       = 26<<3 | fixed64Type
	tagBeforeValue      = 27<<3 | bytesType
	tagBeforeExpiring   = 28<<3 | varintType
	tagElement          = 29<<3 | bytesType
	tagKeyCluster       = 30<<3 | varintType
	tagKeyTime          = 31<<3 | fixed64Type
	tagGenerationAge    = 32<<3 | varintType
	tagExpired          = 35<<3 | varintType
	tagBeforeContent    = 36<<3 | bytesType

	tagSub            = 1<<3 | bytesType
	tagElementValue   = 2<<3 | bytesType
	tagScore          = 3<<3 | fixed64Type
	tagIndex          = 4<<3 | varintType
	tagElementMarks   = 5<<3 | varintType
	tagElementCluster = 6<<3 | varintType
	tagElementTime    = 7<<3 | fixed64Type
	tagWas            = 8<<3 | fixed64Type
)

// Marks are flags for values that follow from other fields. They save the bytes of those fields.
// The most frequent marks fit into one byte together.
const (
	markVersionTime   = 1  // Version.Time is the event's time plus the mutation's number
	markFloor         = 2  // Floor is Version
	markExpiryVersion = 4  // ExpiryVersion is Version
	markKeyVersion    = 8  // KeyVersion is Version
	markAge           = 16 // the age of Generation is stored instead of Generation
	// Before.Exists is true; Before.Type and Before.Generation are the mutation's
	markBefore      = 32
	markPrevCluster = 64  // Prev.Cluster is Version.Cluster
	markWhole       = 128 // value of Whole
	markTombstones  = 256 // value of ElementTombstones
	markStored      = 512 // value of Before.Stored, from format 2 on

	markExists         = 1 // of an element: value of Exists
	markKeyPrev        = 2 // of an element: Prev is the mutation's Prev
	markElementCluster = 4 // of an element: Prev.Cluster is the mutation's Version.Cluster
)

// marksOf returns a mutation's marks. local is the event's time plus the mutation's number.
func marksOf(m *Mutation, local int64) uint64 {
	var marks uint64
	if m.Version.Time == local && local != 0 {
		marks = markVersionTime
	}
	if m.Before.Exists && m.Before.Type == m.Type && m.Before.Generation == m.Generation {
		marks |= markBefore
	}
	if m.Generation != 0 || m.Whole || m.ElementTombstones || !m.KeyVersion.IsZero() {
		marks |= collectionMarks(m, local)
	}
	if m.Version.IsZero() {
		return marks
	}
	if m.Floor == m.Version {
		marks |= markFloor
	}
	if m.ExpiryVersion == m.Version {
		marks |= markExpiryVersion
	}
	if m.Version.Cluster != 0 && m.Prev.Cluster == m.Version.Cluster {
		marks |= markPrevCluster
	}
	return marks
}

// collectionMarks returns the marks that a string's mutation doesn't have.
func collectionMarks(m *Mutation, local int64) uint64 {
	var marks uint64
	if !m.Version.IsZero() && m.KeyVersion == m.Version {
		marks = markKeyVersion
	}
	if uint64(local)-m.Generation < m.Generation {
		marks |= markAge
	}
	if m.Whole {
		marks |= markWhole
	}
	if m.ElementTombstones {
		marks |= markTombstones
	}
	return marks
}

// elementMarks returns the marks of one of m's elements.
func elementMarks(m *Mutation, e *Element) uint64 {
	var marks uint64
	if e.Exists {
		marks = markExists
	}
	switch {
	case e.Prev.IsZero():
	case e.Prev == m.Prev:
		marks |= markKeyPrev
	case e.Prev.Cluster == m.Version.Cluster && m.Version.Cluster != 0:
		marks |= markElementCluster
	}
	return marks
}

func formatError(got byte) error {
	return fmt.Errorf("event: decode: %w %d: this build reads format %d; a newer build wrote it, upgrade this one", ErrFormat, got, GrowthFormat)
}
