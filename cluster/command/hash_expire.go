package command

import (
	"math"

	"github.com/zankv/zankv/cdc/event"
)

// The replies of HEXPIRE and its like for a field.
const (
	fieldAbsent   = -2
	fieldLasts    = -1 // it has no expiry
	fieldUnmet    = 0  // the condition isn't met
	fieldExpiring = 1
	fieldRemoved  = 2 // the time has passed
)

// expireFields implements HEXPIRE and its variants. Args[2] is a time in units of unit ms, counted from base.
func (c *Context) expireFields(unit, base int64) error {
	r, ok, err := c.lookType(c.Args[1], event.TypeHash)
	if !ok {
		return err
	}
	when, ok := c.fieldTime(c.Args[2], unit, base)
	if !ok {
		return nil
	}
	cond, fields, ok := c.expireFieldsArgs()
	if !ok || !c.mayExpire() || !c.batchFits(len(fields)) {
		return nil
	}
	change := c.changeFields(r, when)
	c.Reply.Array(len(fields))
	for _, field := range fields {
		e, found, err := change.read(field)
		switch {
		case err != nil:
			return err
		case !found:
			c.Reply.Int(fieldAbsent)
		case !cond.allows(int64(e.Score), when):
			c.Reply.Int(fieldUnmet)
		case change.set(field, &e):
			c.Reply.Int(fieldRemoved)
		default:
			c.Reply.Int(fieldExpiring)
		}
	}
	change.emit()
	return nil
}

// expireFieldsArgs parses the condition and the fields, which follow the time in any order. It replies any error.
func (c *Context) expireFieldsArgs() (cond expireCondition, fields [][]byte, ok bool) {
	for i := 3; i < len(c.Args); i++ {
		switch arg := c.Args[i]; {
		case equalFold(arg, "fields"):
			if fields, ok = c.fieldsAt(i, 1, fields != nil, errFieldsNone, errFieldsPositive); !ok {
				return cond, nil, false
			}
			i += 1 + len(fields)
		case equalFold(arg, "nx"):
			cond.nx = true
		case equalFold(arg, "xx"):
			cond.xx = true
		case equalFold(arg, "gt"):
			cond.gt = true
		case equalFold(arg, "lt"):
			cond.lt = true
		default:
			c.Reply.Error(unknownArgument(arg))
			return cond, nil, false
		}
	}
	switch {
	case fields == nil:
		c.Reply.Error(errFieldsMissing)
	case oneIf(cond.nx)+oneIf(cond.xx)+oneIf(cond.gt)+oneIf(cond.lt) > 1:
		c.Reply.Error(errConditions)
	default:
		return cond, fields, true
	}
	return cond, nil, false
}

// mayExpire reports whether events may have fields with an expiry. Otherwise it replies an error.
func (c *Context) mayExpire() bool {
	if !c.FieldExpiry {
		c.Reply.Error(formatsOff(c.Spec.Name))
	}
	return c.FieldExpiry
}

// Redis's error texts of the commands on fields, besides those of fieldsArg.
const (
	errFieldsMissing  = "ERR missing FIELDS argument"
	errFieldsTwice    = "ERR FIELDS keyword specified multiple times"
	errFieldsNone     = "ERR FIELDS requires at least numfields and one field argument"
	errFieldsPositive = "ERR Parameter `numFields` should be greater than 0"
	errFieldsFew      = "ERR wrong number of arguments"
	errFieldsNumber   = "ERR invalid number of fields"
	errConditions     = "ERR Multiple condition flags specified"
	errFieldTime      = "ERR invalid expire time, must be >= 0"
	errNoTime         = "ERR missing expire time"
	errFXX            = "ERR Only one of FXX or FNX arguments can be specified"
	errTimesSet       = "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"
	errTimesGet       = "ERR Only one of EX, PX, EXAT, PXAT or PERSIST arguments can be specified"
)

func unknownArgument(arg []byte) string { return "ERR unknown argument: " + oneLine(cString(arg)) }

// fieldTime parses the time at which fields expire. It replies any error.
func (c *Context) fieldTime(arg []byte, unit, base int64) (when int64, ok bool) {
	n, ok := ParseInt(arg)
	switch {
	case !ok:
		c.Reply.Error(ErrNotInteger)
	case n < 0:
		c.Reply.Error(errFieldTime)
	case n > event.MaxFieldExpiry/unit || n*unit > event.MaxFieldExpiry-base:
		c.Reply.Error(expireTimeError(c.Spec.Name))
	default:
		return max(n*unit+base, 1), true // 0 would mean none
	}
	return 0, false
}

// fieldsAt returns the fields of "FIELDS numfields field …" at Args[i], where other arguments may follow. per is 2 if
// each has a value. again says that there were some before. If nothing follows, none is the error, and number if
// numfields is wrong.
func (c *Context) fieldsAt(i, per int, again bool, none, number string) (fields [][]byte, ok bool) {
	left := len(c.Args) - i - 2 // behind numfields
	switch {
	case again:
		c.Reply.Error(errFieldsTwice)
		return nil, false
	case left < 0, left == 0 && none == errFieldsNone:
		c.Reply.Error(none)
		return nil, false
	}
	n, ok := ParseInt(c.Args[i+1])
	switch {
	case !ok || n < 1 || n > math.MaxInt32:
		c.Reply.Error(number)
		return nil, false
	case n*int64(per) > int64(left):
		c.Reply.Error(errFieldsFew)
		return nil, false
	}
	return c.Args[i+2 : i+2+int(n)*per], true
}

// fieldsTTL implements HTTL and its variants. It replies each expiry minus base, in units of unit ms.
func (c *Context) fieldsTTL(unit, base int64) error {
	r, ok, err := c.lookType(c.Args[1], event.TypeHash)
	if !ok {
		return err
	}
	fields, ok := c.fieldsArg(2)
	if !ok {
		return nil
	}
	c.Reply.Array(len(fields))
	for _, field := range fields {
		e, found, err := Element{}, false, error(nil)
		if r.live {
			e, found, err = c.readElement(c.Args[1], &r.Meta, field)
		}
		switch {
		case err != nil:
			return err
		case !found:
			c.Reply.Int(fieldAbsent)
		case e.Score == 0:
			c.Reply.Int(fieldLasts)
		default:
			c.Reply.Int((int64(e.Score) - base + unit - 1) / unit)
		}
	}
	return nil
}

func runHPersist(c *Context) error {
	r, ok, err := c.lookType(c.Args[1], event.TypeHash)
	if !ok {
		return err
	}
	fields, ok := c.fieldsArg(2)
	if !ok {
		return nil
	}
	change := c.changeFields(r, 0)
	c.Reply.Array(len(fields))
	for _, field := range fields {
		e, found, err := change.read(field)
		switch {
		case err != nil:
			return err
		case !found:
			c.Reply.Int(fieldAbsent)
		case e.Score == 0:
			c.Reply.Int(fieldLasts)
		default:
			change.set(field, &e)
			c.Reply.Int(fieldExpiring)
		}
	}
	change.emit()
	return nil
}
