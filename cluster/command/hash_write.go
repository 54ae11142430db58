package command

import (
	"bytes"
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

const (
	// ErrHashInteger and ErrHashFloat are the errors of HINCRBY and HINCRBYFLOAT for a field that
	// isn't such a number.
	ErrHashInteger = "ERR hash value is not an integer"
	ErrHashFloat   = "ERR hash value is not a float"
	// ErrNaNArgument is the error of HINCRBYFLOAT for an increment that isn't finite.
	ErrNaNArgument = "ERR value is NaN or Infinity"
)

func runHSet(c *Context) error {
	added, ok, err := c.writeFields()
	if ok {
		c.Reply.Int(int64(added))
	}
	return err
}

func runHMSet(c *Context) error {
	_, ok, err := c.writeFields()
	if ok {
		c.Reply.OK()
	}
	return err
}

// writeFields writes the field-value pairs Args[2:] and returns the number of new fields. If a
// field is named several times, its last value counts. ok is false if an error was replied or
// returned.
func (c *Context) writeFields() (added int, ok bool, err error) {
	if len(c.Args)%2 != 0 {
		c.Reply.Error(arityError(c.Spec.Name))
		return 0, false, nil
	}
	if !c.batchFits((len(c.Args)-2)/2) || !c.subKeysFit(2, 2) {
		return 0, false, nil
	}
	key := c.Args[1]
	r, ok, err := c.lookType(key, event.TypeHash)
	if !ok {
		return 0, false, err
	}
	m := c.change(event.OpHSet, key, r)
	again := findRepeats(c.Args, 2, 2)
	for i := 2; i < len(c.Args); i += 2 {
		if again.repeatedLater(i) {
			continue
		}
		fresh, err := c.writeField(m, r, c.Args[i], c.Args[i+1])
		if err != nil {
			return 0, false, err
		}
		added += fresh
	}
	c.emitFields(m, r, 0)
	return added, true, nil
}

// writeField adds a field to an OpHSet, unless the field already has that value and no expiry. It returns 1
// for a new field.
func (c *Context) writeField(m *event.Mutation, r *row, field, value []byte) (fresh int, err error) {
	e, ok, err := c.element(m.Key, r, field)
	if err != nil || ok && bytes.Equal(e.Value, value) && e.Score == 0 {
		return 0, err
	}
	putField(m, field, value, &e, ok, 0)
	return int(oneIf(!ok)), nil
}

func runHSetNX(c *Context) error {
	if !c.subKeysFit(2, 2) {
		return nil
	}
	key := c.Args[1]
	r, ok, err := c.lookType(key, event.TypeHash)
	if !ok {
		return err
	}
	e, ok, err := c.element(key, r, c.Args[2])
	if err != nil {
		return err
	}
	c.replyBool(!ok)
	if !ok {
		c.emitField(r, &e, false, c.Args[3])
	}
	return nil
}

// emitField writes the field Args[2] of the hash at Args[1], and keeps its expiry. exists says whether the field
// exists. e is the result of reading it, whose Version is the mutation's Prev even if the field is absent.
func (c *Context) emitField(r *row, e *Element, exists bool, value []byte) {
	m := c.change(event.OpHSet, c.Args[1], r)
	when := int64(0)
	if exists {
		when = int64(e.Score)
	}
	putField(m, c.Args[2], value, e, exists, when)
	c.emitChange(m)
}

func runHDel(c *Context) error { return c.removeElements(event.OpHDel) }

// removeElements removes the elements Args[2:] of the hash or set at Args[1], and replies how many
// of them existed.
func (c *Context) removeElements(op event.Op) error {
	if !c.batchFits(len(c.Args) - 2) {
		return nil
	}
	key := c.Args[1]
	r, ok, err := c.lookType(key, op.ElementType())
	if !ok {
		return err
	}
	if !r.live {
		c.Reply.Int(0)
		return nil
	}
	m := c.change(op, key, r)
	again := findRepeats(c.Args, 2, 1)
	for i := 2; i < len(c.Args); i++ {
		if again.repeatedLater(i) {
			continue
		}
		e, ok, err := c.element(key, r, c.Args[i])
		if err != nil {
			return err
		}
		if ok {
			dropField(m, c.Args[i], &e)
		}
	}
	c.Reply.Int(int64(len(m.Elements)))
	c.emitChange(m)
	return nil
}

// The errors of HGETDEL, HTTL and HPERSIST for their part "FIELDS numfields field ...".
const (
	errFieldsWord  = "ERR Mandatory argument FIELDS is missing or not at the right position"
	errFieldsCount = "ERR Number of fields must be a positive integer"
	errFieldsMatch = "ERR The `numfields` parameter must match the number of arguments"
)

// fieldsArg returns the fields of "FIELDS numfields field ...", which begins at Args[at].
func (c *Context) fieldsArg(at int) (fields [][]byte, ok bool) {
	n, number := ParseInt(c.Args[at+1])
	fields = c.Args[at+2:]
	switch {
	case !equalFold(c.Args[at], "fields"):
		c.Reply.Error(errFieldsWord)
	case !number || n < 1:
		c.Reply.Error(errFieldsCount)
	case n != int64(len(fields)):
		c.Reply.Error(errFieldsMatch)
	default:
		return fields, c.batchFits(len(fields))
	}
	return nil, false
}

func runHGetDel(c *Context) error {
	key := c.Args[1]
	r, ok, err := c.lookType(key, event.TypeHash)
	if !ok {
		return err
	}
	fields, ok := c.fieldsArg(2)
	if !ok {
		return nil
	}
	c.Reply.Array(len(fields))
	m := c.change(event.OpHDel, key, r)
	backwards := slices.Clone(fields)
	slices.Reverse(backwards)
	again := findRepeats(backwards, 0, 1)
	for i, field := range fields {
		var e Element
		found := false
		if r.live && !again.repeatedLater(len(fields)-1-i) { // the first of equal fields removes it
			if e, found, err = c.element(key, r, field); err != nil {
				return err
			}
		}
		if !found {
			c.Reply.Null()
			continue
		}
		c.Reply.Bulk(e.Value)
		dropField(m, field, &e)
	}
	c.emitChange(m)
	return nil
}

func runHIncrBy(c *Context) error {
	n, ok := c.intArg(3)
	if !ok || !c.subKeysFit(2, 2) {
		return nil
	}
	r, e, found, ok, err := c.lookField()
	if !ok {
		return err
	}
	if c.increase(e.Value, found, n, ErrHashInteger) {
		c.emitNumber(r, &e, found)
	}
	return nil
}

func runHIncrByFloat(c *Context) error {
	n, ok := parseLongDouble(c.Args[3])
	switch {
	case !ok:
		c.Reply.Error(ErrNotFloat)
		return nil
	case n.inf != 0:
		c.Reply.Error(ErrNaNArgument)
		return nil
	case !c.subKeysFit(2, 2):
		return nil
	}
	r, e, found, ok, err := c.lookField()
	if !ok {
		return err
	}
	var old longDouble
	if found {
		if old, ok = parseLongDouble(e.Value); !ok {
			c.Reply.Error(ErrHashFloat)
			return nil
		}
	}
	sum, ok := old.add(n)
	if !ok {
		c.Reply.Error(ErrNaN)
		return nil
	}
	c.text = sum.appendText(c.text[:0])
	c.Reply.Bulk(c.text)
	c.emitNumber(r, &e, found)
	return nil
}

// lookField reads the field Args[2] of the hash at Args[1] for a write. ok is false if an error was
// replied or returned.
func (c *Context) lookField() (r *row, e Element, found, ok bool, err error) {
	r, ok, err = c.lookType(c.Args[1], event.TypeHash)
	if !ok {
		return nil, e, false, false, err
	}
	e, found, err = c.element(c.Args[1], r, c.Args[2])
	return r, e, found, err == nil, err
}

// emitNumber writes the number in c.text to the field that lookField returned as e. It emits
// nothing if the field already has that text.
func (c *Context) emitNumber(r *row, e *Element, found bool) {
	if !found || !bytes.Equal(e.Value, c.text) {
		c.emitField(r, e, found, c.text)
	} else {
		c.touch(event.OpHSet, c.Args[1], r)
	}
}

// repeats finds arguments that a command line contains more than once.
type repeats struct {
	args [][]byte
	step int
	// The last index of each word; nil for few words, which are faster to search.
	last map[string]int
}

// fewWords is the largest number of words for which comparing all pairs is faster than building a
// map.
const fewWords = 16

// findRepeats examines args[first], args[first+step] and so on.
func findRepeats(args [][]byte, first, step int) repeats {
	p := repeats{args: args, step: step}
	if n := (len(args) - first) / step; n > fewWords {
		p.last = make(map[string]int, n)
		for i := first; i < len(args); i += step {
			p.last[string(args[i])] = i
		}
	}
	return p
}

// repeatedLater reports whether args[i] is repeated later.
func (p *repeats) repeatedLater(i int) bool {
	if p.last != nil {
		return p.last[string(p.args[i])] != i
	}
	for j := i + p.step; j < len(p.args); j += p.step {
		if bytes.Equal(p.args[i], p.args[j]) {
			return true
		}
	}
	return false
}
