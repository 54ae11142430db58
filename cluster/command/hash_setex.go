package command

import (
	"bytes"

	"github.com/zankv/zankv/cdc/event"
)

// fieldOptions are the options of HGETEX and HSETEX.
type fieldOptions struct {
	timed          bool  // EX, PX, EXAT or PXAT is there
	when           int64 // the time, ms since 1970
	persist        bool
	keep, fnx, fxx bool
	nx, xx         bool     // Valkey's conditions on the key
	fields         [][]byte // with their values for HSETEX
}

// fieldOptions parses the arguments of HGETEX, or of HSETEX if per is 2. It replies any error.
func (c *Context) fieldOptions(per int) (o fieldOptions, ok bool) {
	for i := 2; i < len(c.Args); i++ {
		arg := c.Args[i]
		unit, base := int64(1), int64(0)
		switch {
		case equalFold(arg, "fields"):
			if o.fields, ok = c.fieldsAt(i, per, o.fields != nil, arityError(c.Spec.Name), errFieldsNumber); !ok {
				return o, false
			}
			i += 1 + len(o.fields)
			continue
		case equalFold(arg, "persist") && per == 1 && !o.timed && !o.persist:
			o.persist = true
			continue
		case equalFold(arg, "keepttl") && per == 2 && !o.timed && !o.keep:
			o.keep = true
			continue
		case (equalFold(arg, "fxx") || equalFold(arg, "fnx")) && per == 2:
			if o.fxx || o.fnx {
				c.Reply.Error(errFXX)
				return o, false
			}
			o.fxx, o.fnx = equalFold(arg, "fxx"), equalFold(arg, "fnx")
			continue
		case (equalFold(arg, "xx") || equalFold(arg, "nx")) && per == 2:
			if o.xx, o.nx = o.xx || equalFold(arg, "xx"), o.nx || equalFold(arg, "nx"); o.xx && o.nx {
				c.Reply.Error(ErrSyntax)
				return o, false
			}
			continue
		case equalFold(arg, "ex"):
			unit, base = 1000, c.Now
		case equalFold(arg, "px"):
			base = c.Now
		case equalFold(arg, "exat"):
			unit = 1000
		case equalFold(arg, "pxat"), equalFold(arg, "persist") && per == 1, equalFold(arg, "keepttl") && per == 2:
		default:
			c.Reply.Error(unknownArgument(arg))
			return o, false
		}
		switch {
		case o.timed || o.persist || o.keep:
			c.Reply.Error([]string{1: errTimesGet, 2: errTimesSet}[per])
			return o, false
		case i+1 == len(c.Args):
			c.Reply.Error(errNoTime)
			return o, false
		}
		i++
		if o.when, ok = c.fieldTime(c.Args[i], unit, base); !ok {
			return o, false
		}
		o.timed = true
	}
	switch {
	case o.fields == nil:
		c.Reply.Error(errFieldsMissing)
		return o, false
	case o.timed && !c.mayExpire():
		return o, false
	}
	return o, c.batchFits(len(o.fields) / per)
}

func runHGetEx(c *Context) error {
	r, ok, err := c.lookType(c.Args[1], event.TypeHash)
	if !ok {
		return err
	}
	o, ok := c.fieldOptions(1)
	if !ok {
		return nil
	}
	change := c.changeFields(r, o.when)
	c.Reply.Array(len(o.fields))
	for _, field := range o.fields {
		e, found, err := change.read(field)
		switch {
		case err != nil:
			return err
		case !found:
			c.Reply.Null()
			continue
		}
		if c.Reply.Bulk(e.Value); o.timed || o.persist {
			change.set(field, &e)
		}
	}
	change.emit()
	return nil
}

func runHSetEx(c *Context) error {
	o, ok := c.fieldOptions(2)
	if !ok || !c.fieldsFit(o.fields) {
		return nil
	}
	key := c.Args[1]
	r, ok, err := c.lookType(key, event.TypeHash)
	if !ok {
		return err
	}
	if o.nx && r.live || o.xx && !r.live {
		c.Reply.Int(0)
		return nil
	}
	if o.fxx || o.fnx {
		for i := 0; i < len(o.fields); i += 2 {
			_, found, err := c.element(key, r, o.fields[i])
			if err != nil {
				return err
			}
			if found != o.fxx {
				c.Reply.Int(0)
				return nil
			}
		}
	}
	op := event.OpHSet
	if o.timed && o.when <= c.expiredUntil() { // the fields are removed at once
		if op = event.OpHDel; r.live {
			c.touch(event.OpHSet, key, r)
		}
	}
	m := c.change(op, key, r)
	again := findRepeats(o.fields, 0, 2)
	for i := 0; i < len(o.fields); i += 2 {
		if again.repeatedLater(i) {
			continue
		}
		field, value := o.fields[i], o.fields[i+1]
		e, found, err := c.element(key, r, field)
		if err != nil {
			return err
		}
		when := o.when
		if o.keep && found {
			when = int64(e.Score)
		}
		switch {
		case !op.Removes():
			if !found || int64(e.Score) != when || !bytes.Equal(e.Value, value) {
				putField(m, field, value, &e, found, when)
			}
		case found || e.Score != 0:
			dropField(m, field, &e)
		}
	}
	c.Reply.Int(1)
	c.emitFields(m, r, o.when)
	return nil
}

// fieldsFit checks the length of the fields in pairs. If one is too long, it replies an error.
func (c *Context) fieldsFit(pairs [][]byte) bool {
	for i := 0; i < len(pairs); i += 2 {
		if len(pairs[i]) > c.limits().SubKey {
			c.Reply.Error(ErrSubKeySize)
			return false
		}
	}
	return true
}
