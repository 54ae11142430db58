package command

import "math"

// setOptions are the options of SET, MSETEX and GETEX.
type setOptions struct {
	nx, xx, get, keepTTL, persist bool
	// The argument of EX, PX, EXAT or PXAT; nil if there is none.
	when     []byte
	unit     int64  // unit of when in ms
	relative bool   // when counts from now
	timed    string // which of the four options was given
	// IFEQ, IFNE, IFDEQ or IFDNE with its argument; nil if there is none.
	compare *comparison
	operand []byte
}

// optionSet selects the command whose options are parsed. All share the options for times and
// differ in the others.
type optionSet uint8

const (
	forSet optionSet = iota + 1
	forGet
	forMSet
)

// setOptions parses the options from Args[i] on. As in Redis, an option for a time excludes the
// other three, KEEPTTL and PERSIST. A condition excludes the other conditions. An option may be
// repeated, and the last one counts.
func (c *Context) setOptions(i int, set optionSet) (o setOptions, ok bool) {
	for ; i < len(c.Args); i++ {
		opt := c.Args[i]
		more := i+1 < len(c.Args)
		switch {
		case set == forGet && o.getOnly(opt), set != forGet && o.setOnly(opt):
		case set == forSet && equalFold(opt, "get"):
			o.get = true
		case more && o.time(opt):
			i++
			o.when = c.Args[i]
		case more && set == forSet && o.comparison(opt):
			i++
			o.operand = c.Args[i]
		default:
			c.Reply.Error(ErrSyntax)
			return o, false
		}
	}
	return o, true
}

func (o *setOptions) setOnly(opt []byte) bool {
	switch {
	case equalFold(opt, "nx") && !o.xx && o.compare == nil:
		o.nx = true
	case equalFold(opt, "xx") && !o.nx && o.compare == nil:
		o.xx = true
	case equalFold(opt, "keepttl") && o.timed == "":
		o.keepTTL = true
	default:
		return false
	}
	return true
}

func (o *setOptions) getOnly(opt []byte) bool {
	if !equalFold(opt, "persist") || o.timed != "" {
		return false
	}
	o.persist = true
	return true
}

// comparison parses the name of IFEQ, IFNE, IFDEQ or IFDNE.
func (o *setOptions) comparison(opt []byte) bool {
	how := comparisonNamed(opt)
	if how == nil || o.nx || o.xx || o.compare != nil && o.compare != how {
		return false
	}
	o.compare = how
	return true
}

// allows reports whether NX and XX allow a write of the key.
func (o *setOptions) allows(r *row) bool { return r.live && !o.nx || !r.live && !o.xx }

// time parses the name of EX, PX, EXAT or PXAT.
func (o *setOptions) time(opt []byte) bool {
	var name string
	var unit int64
	switch {
	case equalFold(opt, "ex"):
		name, unit = "ex", 1000
	case equalFold(opt, "px"):
		name, unit = "px", 1
	case equalFold(opt, "exat"):
		name, unit = "exat", 1000
	case equalFold(opt, "pxat"):
		name, unit = "pxat", 1
	default:
		return false
	}
	if o.keepTTL || o.persist || (o.timed != "" && o.timed != name) {
		return false
	}
	o.timed, o.unit, o.relative = name, unit, len(name) == 2
	return true
}

// expireTime returns the requested expiry in ms since 1970, or 0 for none. It replies any error.
func (c *Context) expireTime(o *setOptions) (int64, bool) {
	if o.when == nil {
		return 0, true
	}
	n, ok := ParseInt(o.when)
	if !ok {
		c.Reply.Error(ErrNotInteger)
		return 0, false
	}
	if n <= 0 || n > math.MaxInt64/o.unit {
		c.Reply.Error(expireTimeError(c.Spec.Name))
		return 0, false
	}
	n *= o.unit
	if o.relative {
		if n, ok = addInt(n, c.Now); !ok {
			c.Reply.Error(expireTimeError(c.Spec.Name))
			return 0, false
		}
	}
	return n, true
}

// wrongType reports whether the key exists and isn't a string.
func (r *row) wrongType() bool { return r.live && !r.isString() }
