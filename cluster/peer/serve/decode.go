package serve

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"unsafe"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/partition/intake"
)

// Field numbers of Range, Slice and Chunk in replay.proto, and those fields of Event and Mutation
// in event.proto whose count decides how much memory a decoded event needs. They are parsed in
// place, because protobuf's generated code would copy them.
const (
	fieldSlices = 1 // Range

	fieldTerm    = 1 // Slice
	fieldIndex   = 2
	fieldNumbers = 3
	fieldEvent   = 4

	fieldEvents = 1 // Chunk

	fieldClusters  = 4 // Event
	fieldMutations = 5
	fieldOwn       = 6

	fieldOrigin   = 24 // Mutation
	fieldElements = 29
)

func malformed(format string, args ...any) error {
	return problem.New(problem.Invalid, "replay: malformed: "+format, args...)
}

// fields calls visit for each field of a message, with its number and either the bytes of a
// length-delimited field or the value of a varint. It skips fields of other types.
func fields(b []byte, visit func(number protowire.Number, data []byte, value uint64) error) error {
	for len(b) > 0 {
		number, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return malformed("%v", protowire.ParseError(n))
		}
		b = b[n:]
		var data []byte
		var value uint64
		switch kind {
		case protowire.BytesType:
			data, n = protowire.ConsumeBytes(b)
		case protowire.VarintType:
			value, n = protowire.ConsumeVarint(b)
		default:
			n = protowire.ConsumeFieldValue(number, kind, b)
		}
		if n < 0 {
			return malformed("field %d: %v", number, protowire.ParseError(n))
		}
		if b = b[n:]; kind != protowire.BytesType && kind != protowire.VarintType {
			continue
		}
		if err := visit(number, data, value); err != nil {
			return err
		}
	}
	return nil
}

// census counts the values that get a struct when a message is decoded.
type census struct {
	slices, numbers, mutations, elements, origins, clusters, own int
}

// bytes returns the memory that they need. Slices that grow during decoding count with the smaller
// arrays that they leave behind.
func (c *census) bytes() int64 {
	size := func(n int, one uintptr) int64 { return int64(n) * int64(one) }
	return size(c.slices, unsafe.Sizeof(intake.Slice{})+unsafe.Sizeof(event.Event{})) + size(c.numbers, 4) +
		size(c.mutations, unsafe.Sizeof(event.Mutation{})) + size(3*c.elements, unsafe.Sizeof(event.Element{})) +
		size(c.origins, unsafe.Sizeof(event.Origin{})) + size(2*c.clusters, unsafe.Sizeof(event.ClusterName{})) +
		size(2*c.own, unsafe.Sizeof(event.OwnChange{}))
}

// countRange counts the contents of a Range.
func countRange(b []byte) (c census, err error) {
	err = fields(b, func(number protowire.Number, data []byte, _ uint64) error {
		if number != fieldSlices {
			return nil
		}
		c.slices++
		return fields(data, func(number protowire.Number, data []byte, _ uint64) error {
			switch number {
			case fieldNumbers:
				c.numbers += max(len(data), 1) // packed numbers, or a single one
			case fieldEvent:
				return c.event(data)
			}
			return nil
		})
	})
	return c, err
}

// countChunk counts the contents of a Chunk.
func countChunk(b []byte) (c census, err error) {
	err = fields(b, func(number protowire.Number, data []byte, _ uint64) error {
		if number != fieldEvents {
			return nil
		}
		c.slices++
		return c.event(data)
	})
	return c, err
}

// event counts the contents of a logged event. The first byte is the format version.
func (c *census) event(logged []byte) error {
	if len(logged) == 0 || logged[0] > event.Format {
		return nil // decoding will report it
	}
	for b := logged[1:]; len(b) > 0; {
		number, size, n := skim(b)
		if n < 0 {
			return malformed("an event: %v", protowire.ParseError(n))
		}
		switch number {
		case fieldClusters:
			c.clusters++
		case fieldOwn:
			c.own++
		case fieldMutations:
			c.mutations++
			if err := c.mutation(b[n-size : n]); err != nil {
				return err
			}
		}
		b = b[n:]
	}
	return nil
}

func (c *census) mutation(b []byte) error {
	for len(b) > 0 {
		number, _, n := skim(b)
		if n < 0 {
			return malformed("a mutation: %v", protowire.ParseError(n))
		}
		switch number {
		case fieldElements:
			c.elements++
		case fieldOrigin:
			c.origins++
		}
		b = b[n:]
	}
	return nil
}

// skim skips one field and returns its length n. If the field is length-delimited, its last size
// bytes are the content. A negative n is protowire's error code.
func skim(b []byte) (number protowire.Number, size, n int) {
	tag, n := uint64(b[0]), 1
	if tag >= 0x80 {
		if tag, n = protowire.ConsumeVarint(b); n < 0 {
			return 0, 0, n
		}
	}
	number = protowire.Number(min(tag>>3, math.MaxInt32)) // no field has a larger number
	if tag&7 != uint64(protowire.BytesType) {
		m := protowire.ConsumeFieldValue(number, protowire.Type(tag&7), b[n:])
		if m < 0 {
			return 0, 0, m
		}
		return number, 0, n + m
	}
	length, m := protowire.ConsumeVarint(b[n:])
	if m < 0 {
		return 0, 0, m
	}
	if length > uint64(len(b)-n-m) {
		return 0, 0, errTruncated
	}
	return number, int(length), n + m + int(length)
}

// errTruncated is protowire's error code for truncated input.
var errTruncated = protowire.ConsumeFieldValue(1, protowire.BytesType, nil)

// decoder decodes events whose cluster numbers refer to the header's names.
type decoder struct {
	names event.Names
	// free has room for the remaining mutations. Its size comes from the census.
	free []event.Mutation
}

// slices decodes a Range.
func (d *decoder) slices(b []byte, c *census) ([]intake.Slice, error) {
	all := make([]intake.Slice, 0, c.slices)
	events := make([]event.Event, c.slices)
	d.free = make([]event.Mutation, 0, c.mutations)
	err := fields(b, func(number protowire.Number, data []byte, _ uint64) error {
		if number != fieldSlices {
			return nil
		}
		s := intake.Slice{Event: &events[len(all)]}
		if err := d.slice(&s, data); err != nil {
			return fmt.Errorf("slice %d, event %s: %w", len(all), s.Position, err)
		}
		all = append(all, s)
		return nil
	})
	return all, err
}

func (d *decoder) slice(s *intake.Slice, b []byte) error {
	var logged []byte
	err := fields(b, func(number protowire.Number, data []byte, value uint64) (err error) {
		switch number {
		case fieldTerm:
			s.Position.Term = value
		case fieldIndex:
			s.Position.Index = value
		case fieldNumbers:
			s.Numbers, err = numbers(s.Numbers, data, value)
		case fieldEvent:
			logged = data
		}
		return err
	})
	if err != nil {
		return err
	}
	if s.Position.IsZero() || len(logged) == 0 {
		return malformed("a slice without position or event")
	}
	if err := d.event(logged, s.Event); err != nil {
		return err
	}
	return checkNumbers(s)
}

// numbers appends either packed numbers or a single one.
func numbers(to []uint32, packed []byte, one uint64) ([]uint32, error) {
	if packed == nil {
		return append(to, uint32(one)), nil
	}
	if to == nil {
		to = make([]uint32, 0, len(packed))
	}
	for len(packed) > 0 {
		v, n := protowire.ConsumeVarint(packed)
		if n < 0 {
			return nil, malformed("numbers: %v", protowire.ParseError(n))
		}
		to, packed = append(to, uint32(v)), packed[n:]
	}
	return to, nil
}

// checkNumbers checks that the numbers increase, and that there is one for each mutation or none at
// all.
func checkNumbers(s *intake.Slice) error {
	if len(s.Numbers) > 0 && len(s.Numbers) != len(s.Event.Mutations) {
		return malformed("%d numbers for %d mutations", len(s.Numbers), len(s.Event.Mutations))
	}
	for i := 1; i < len(s.Numbers); i++ {
		if s.Numbers[i] <= s.Numbers[i-1] {
			return malformed("mutation %d after %d", s.Numbers[i], s.Numbers[i-1])
		}
	}
	return nil
}

// rows decodes a Chunk.
func (d *decoder) rows(b []byte, c *census) ([]event.Mutation, error) {
	d.free = make([]event.Mutation, 0, c.mutations)
	rows := d.free
	err := fields(b, func(number protowire.Number, data []byte, _ uint64) error {
		if number != fieldEvents {
			return nil
		}
		var ev event.Event // a new one each time, because its elements stay in use
		if err := d.event(data, &ev); err != nil {
			return fmt.Errorf("after %d rows: %w", len(rows), err)
		}
		rows = append(rows, ev.Mutations...)
		return nil
	})
	return rows, err
}

// event decodes a logged event and checks its cluster numbers. It drops the fields that concern
// only the source partition itself.
func (d *decoder) event(logged []byte, ev *event.Event) error {
	ev.Mutations = d.free
	if err := event.Decode(logged, ev); errors.Is(err, event.ErrFormat) {
		return problem.New(problem.Refused, "replay: %v: upgrade this cluster before the one that sends it", err)
	} else if err != nil {
		return problem.New(problem.Invalid, "replay: %v", err)
	}
	ev.Clusters, ev.Own = nil, nil
	if n := len(ev.Mutations); n <= cap(d.free) {
		d.free, ev.Mutations = ev.Mutations[n:n:cap(ev.Mutations)], slices.Clip(ev.Mutations)
	}
	for i := range ev.Mutations {
		if err := d.mutation(&ev.Mutations[i]); err != nil {
			return fmt.Errorf("mutation %d: %w", i, err)
		}
	}
	return nil
}

func (d *decoder) mutation(m *event.Mutation) error {
	if !m.Op.Known() {
		return problem.New(problem.Refused, "replay: op %d isn't known here: upgrade this cluster before the one that sends it", uint8(m.Op))
	}
	for _, v := range [...]*event.Version{&m.Version, &m.Prev, &m.Floor, &m.ExpiryVersion, &m.KeyVersion, &m.Before.Version} {
		if err := d.named(v.Cluster); err != nil {
			return err
		}
	}
	if m.Origin != nil {
		if err := d.named(m.Origin.Cluster); err != nil {
			return err
		}
	}
	for i := range m.Elements {
		if err := d.named(m.Elements[i].Prev.Cluster); err != nil {
			return err
		}
	}
	return nil
}

// named checks that a cluster number has a name. 0 means no cluster.
func (d *decoder) named(c event.ClusterNumber) error {
	if c == 0 || int64(c) < int64(len(d.names)) && d.names[c] != "" {
		return nil
	}
	return malformed("cluster number %d has no name in the header", c)
}
