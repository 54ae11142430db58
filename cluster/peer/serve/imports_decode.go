package serve

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/zankv/zankv/cluster/partition"
)

// Field numbers in import.proto. The generated code would allocate nine times for a SET.
const (
	fieldOffset   = 1 // ImportUnit
	fieldStep     = 2
	fieldTime     = 3
	fieldCommands = 4
	fieldSlots    = 5

	fieldArgs = 1 // ImportCommand
)

// unitDecoder decodes units in place. All of them share its arrays.
type unitDecoder struct {
	commands [][][]byte
	args     [][]byte
}

// importUnits decodes units. ok is false if one is malformed, or lacks a command or a command's name.
func importUnits(encoded [][]byte) (units []partition.ImportUnit, ok bool) {
	const argsOfSet = 3
	units = make([]partition.ImportUnit, len(encoded))
	d := unitDecoder{make([][][]byte, 0, len(encoded)), make([][]byte, 0, argsOfSet*len(encoded))}
	for i, b := range encoded {
		if d.unit(&units[i], b) != nil || len(units[i].Commands) == 0 {
			return nil, false
		}
	}
	return units, true
}

func (d *unitDecoder) unit(u *partition.ImportUnit, b []byte) error {
	first := len(d.commands)
	err := fields(b, func(number protowire.Number, data []byte, value uint64) error {
		switch number {
		case fieldOffset:
			u.Offset = int64(value)
		case fieldStep:
			u.Step = int64(value)
		case fieldTime:
			u.Time = int64(value)
		case fieldCommands:
			return d.command(data)
		case fieldSlots:
			u.Slots = data
		}
		return nil
	})
	u.Commands = slices.Clip(d.commands[first:])
	return err
}

func (d *unitDecoder) command(b []byte) error {
	first := len(d.args)
	err := fields(b, func(number protowire.Number, data []byte, _ uint64) error {
		if number == fieldArgs {
			d.args = append(d.args, slices.Clip(data)) // a command may append to its arguments
		}
		return nil
	})
	if err == nil && len(d.args) == first {
		return malformed("a command without a name")
	}
	d.commands = append(d.commands, slices.Clip(d.args[first:]))
	return err
}
