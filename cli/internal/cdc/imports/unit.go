package imports

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/zankv/zankv/cdc/client/replaypb"
)

// Field numbers in cdc/client/import.proto. The generated code would allocate nine times for a SET.
const (
	fieldOffset   = 1 // ImportUnit
	fieldStep     = 2
	fieldTime     = 3
	fieldCommands = 4
	fieldSlots    = 5

	fieldArgs = 1 // ImportCommand

	// fieldBytes bounds a tag with a length or a number.
	fieldBytes = 11
)

// unit is a command, or one partition's share of a transaction.
type unit struct {
	offset, step int64
	wire         []byte // an ImportUnit
}

// appendCommand appends the wire form of an ImportCommand.
func appendCommand(b []byte, args [][]byte) []byte {
	size := 0
	for _, arg := range args {
		size += 1 + protowire.SizeBytes(len(arg))
	}
	b = slices.Grow(b, size)
	for _, arg := range args {
		b = appendField(b, fieldArgs, arg)
	}
	return b
}

func appendField(b []byte, number protowire.Number, data []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, number, protowire.BytesType), data)
}

func appendNumber(b []byte, number protowire.Number, n int64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, number, protowire.VarintType), uint64(n))
}

// add copies a command in wire form. The unit gets its place, because the last value of a field counts.
func (u *unit) add(at place, command []byte) {
	b := slices.Grow(u.wire, 4*fieldBytes+len(command))
	b = appendNumber(appendNumber(appendNumber(b, fieldOffset, at.offset), fieldStep, at.step), fieldTime, at.time)
	u.offset, u.step, u.wire = at.offset, at.step, appendField(b, fieldCommands, command)
}

// limitTo limits a FLUSHDB to some slots; nil means all.
func (u *unit) limitTo(slots []byte) { u.wire = appendField(u.wire, fieldSlots, slots) }

func (u *unit) decode() (*replaypb.ImportUnit, error) {
	pb := new(replaypb.ImportUnit)
	return pb, proto.Unmarshal(u.wire, pb)
}
