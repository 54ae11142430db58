package command

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// dumpStream replies a stream in Redis's serialised form.
func (c *Context) dumpStream(key []byte) error {
	s, _, err := c.lookStream(key)
	if err != nil {
		return err
	}
	w, out, err := rdb.BeginStream(nil, s.Value)
	if err != nil {
		return err
	}
	limit := c.limits().Event
	var failed error
	err = c.View.Elements(key, &s.Meta, Range{}, func(sub []byte, e *Element) bool {
		failed = out.Row(sub, e.Value)
		return failed == nil && w.Len()+out.Held() <= limit
	})
	switch {
	case err != nil || failed != nil:
		return errors.Join(err, failed)
	case w.Len()+out.Held() > limit:
		c.Reply.Error(errDumpLarge)
		return nil
	}
	if err := out.End(); err != nil { // the store is sound, but the last parts of a RESTORE are missing
		c.Reply.Error("ERR the stream is incomplete: " + err.Error())
		return nil
	}
	c.Reply.Bulk(w.End())
	return nil
}

// restoredStream makes a stream of a payload. problem is the error to reply, or "".
func (c *Context) restoredStream(v *rdb.Value) (w whole, problem string) {
	if !c.Streams {
		return w, formatsOff(c.Spec.Name)
	}
	w.Type = event.TypeStream
	if v.Rows != nil {
		w.Value, w.elements = v.Rows.State, v.Rows.Rows
		if !goodRows(v.Rows) {
			return w, errRestoreFormat
		}
	} else {
		ok := false
		if w.Value, w.elements, ok = v.Stream.Rows(); !ok {
			return w, errRestoreFormat
		}
	}
	w.Count = uint64(len(w.elements))
	size := 0
	for i := range w.elements {
		if size += len(w.elements[i].Sub) + len(w.elements[i].Value) + elementOverhead; size > c.limits().Event {
			return w, ErrTooLarge
		}
	}
	return w, ""
}

// errRestorePart is the error for rows that don't continue the key. The program restore begins the key
// anew then.
const errRestorePart = "ERR the payload continues a stream of %d rows, and the key isn't one"

// restorePart adds the rows in a payload to a stream. So a stream can be larger than an event.
func (c *Context) restorePart(key []byte, r *row, payload []byte) error {
	w, before, problem := c.restored(payload)
	if problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	fits := r.live && r.Type == event.TypeStream && r.Count == before
	if fits {
		err := c.View.Elements(key, &r.Meta, Range{From: w.elements[0].Sub}, func([]byte, *Element) bool {
			fits = false
			return false
		})
		if err != nil {
			return err
		}
	}
	if !fits {
		c.Reply.Error(fmt.Sprintf(errRestorePart, before))
		return nil
	}
	m := c.change(event.OpXSet, key, r)
	m.Elements, m.Value = w.elements, w.Value
	m.Count += w.Count
	c.Reply.OK()
	c.emitChange(m)
	return nil
}

// goodRows reports whether rows are those of a stream: in order, and of the form that the commands
// write.
func goodRows(v *rdb.Rows) bool {
	var state streamState
	if !state.parse(v.State) || len(v.Rows) == 0 || v.Before == 0 && !bytes.Equal(v.Rows[0].Sub, anchor) {
		return false
	}
	for i := range v.Rows {
		if i > 0 && bytes.Compare(v.Rows[i-1].Sub, v.Rows[i].Sub) >= 0 || !goodRow(&v.Rows[i]) {
			return false
		}
	}
	return true
}

// rowNumbers tells by a row's first letter which of its strings are numbers.
var rowNumbers = map[byte][]bool{'g': {false, true, true, false}, 'c': {true, true, true}, 'p': {false, true, true}, 'o': {false}}

func goodRow(e *event.Element) bool {
	if event.StreamRowFault(e) != "" {
		return false
	}
	_, texts := event.StreamRow(e.Sub, e.Value)
	if id, ok := event.ParseSub(e.Sub); ok {
		return id != event.StreamID{} && len(texts) > 0 && len(texts)%2 == 0 || id == event.StreamID{} && len(texts) == 1
	}
	numbers, ok := rowNumbers[e.Sub[0]]
	if !ok || len(texts) != len(numbers) {
		return false
	}
	for i, is := range numbers {
		if _, err := strconv.ParseInt(string(texts[i]), 10, 64); is && err != nil {
			return false
		}
	}
	return true
}
