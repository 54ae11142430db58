package command

import (
	"math"
	"math/bits"
	"slices"
	"strconv"

	"github.com/zankv/zankv/cluster/store/jsondoc"
)

// jsonEdit changes all values of some kinds that a path finds. Other found values stay, and their part of
// the reply is null.
type jsonEdit struct {
	path  *jsondoc.Path
	kinds []jsondoc.Kind
	// name is the path in the error of a legacy path that finds no such value, and wrong the end of that
	// error.
	name, wrong string
	// adds is the most that an edit adds to a value, in bytes.
	adds int
	// edit appends the new value to dst. result is this value's part of the reply. A problem ends the
	// command with an error.
	edit func(dst, value []byte) (next []byte, result func(*Reply), problem string)
	// reply replaces the reply: by default an array of all results, and for a legacy path the last one.
	reply func(results []func(*Reply))
}

func (c *Context) editJSON(e *jsonEdit) error {
	key := c.Args[1]
	r, ok, err := c.lookJSON(key)
	if !ok {
		return err
	}
	if !r.live {
		c.Reply.Error(errJSONNone)
		return nil
	}
	found, ok := c.find(e.path, r.Value)
	if !ok || !c.jsonLength(found.Len()*e.adds) {
		return nil
	}
	results := make([]func(*Reply), found.Len())
	problem := ""
	next := found.Edit(nil, func(i int, dst, value []byte) []byte {
		if problem != "" || !slices.Contains(e.kinds, jsondoc.KindOf(value)) {
			return append(dst, value...)
		}
		dst, results[i], problem = e.edit(dst, value)
		return dst
	})
	if problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	if !c.jsonFits(next) {
		return nil
	}
	if e.path.Legacy {
		results = slices.DeleteFunc(results, func(one func(*Reply)) bool { return one == nil })
		if len(results) == 0 {
			c.Reply.Error(pathMissingOr(e.name, e.wrong))
			return nil
		}
	}
	switch {
	case e.reply != nil:
		e.reply(results)
	case e.path.Legacy:
		results[len(results)-1](c.Reply)
	default:
		c.replyResults(results)
	}
	if slices.ContainsFunc(results, func(one func(*Reply)) bool { return one != nil }) {
		c.emitJSON(key, next, r, false)
	}
	return nil
}

func (c *Context) replyResults(results []func(*Reply)) {
	c.Reply.Array(len(results))
	for _, one := range results {
		if one == nil {
			c.Reply.Null()
		} else {
			one(c.Reply)
		}
	}
}

func intResult(n int) func(*Reply) { return func(r *Reply) { r.Int(int64(n)) } }

func runJSONIncrease(c *Context) error {
	return c.calculateJSON(func(a, b int64) (int64, bool) {
		sum := a + b
		return sum, (sum > a) == (b > 0)
	}, func(a, b float64) float64 { return a + b })
}

func runJSONMultiply(c *Context) error {
	return c.calculateJSON(mulInt, func(a, b float64) float64 { return a * b })
}

func runJSONPower(c *Context) error { return c.calculateJSON(powInt, math.Pow) }

// mulInt multiplies. ok is false if the product overflows.
func mulInt(a, b int64) (product int64, ok bool) {
	hi, lo := bits.Mul64(magnitude(a), magnitude(b))
	return a * b, hi == 0 && (lo <= math.MaxInt64 || lo == 1<<63 && (a < 0) != (b < 0))
}

// powInt raises base to a power. ok is false if the result overflows or the exponent is negative.
func powInt(base, exponent int64) (power int64, ok bool) {
	if magnitude(base) <= 1 && exponent > 2 { // only its parity matters
		exponent = 2 - exponent%2
	}
	for power, ok = 1, exponent >= 0; ok && exponent > 0; exponent-- {
		power, ok = mulInt(power, base)
	}
	return power, ok
}

func magnitude(n int64) uint64 {
	if n < 0 {
		return -uint64(n)
	}
	return uint64(n)
}

// calculateJSON changes numbers by the number Args[3]. Two integers give an integer, all else a fraction. The reply
// is JSON in RESP2.
func (c *Context) calculateJSON(whole func(a, b int64) (int64, bool), fraction func(a, b float64) float64) error {
	p, ok := c.path(2)
	if !ok {
		return nil
	}
	by, ok := c.parseJSON(3)
	if !ok {
		return nil
	}
	if kind := jsondoc.KindOf(by); kind != jsondoc.Integer && kind != jsondoc.Number {
		c.Reply.Error(errJSONInput)
		return nil
	}
	e := jsonEdit{path: p, kinds: []jsondoc.Kind{jsondoc.Integer, jsondoc.Number}, name: p.JSONPath, wrong: "does not contains a number"}
	e.edit = func(dst, value []byte) ([]byte, func(*Reply), string) {
		at := len(dst)
		a, first := jsondoc.Int(value)
		b, second := jsondoc.Int(by)
		if first && second {
			n, ok := whole(a, b)
			if !ok {
				return dst, nil, ErrOverflow
			}
			dst = strconv.AppendInt(dst, n, 10)
		} else {
			f := fraction(jsondoc.Float(value), jsondoc.Float(by))
			if math.IsInf(f, 0) || math.IsNaN(f) {
				return dst, nil, errJSONNumber
			}
			dst = jsondoc.AppendFloat(dst, f)
		}
		text := slices.Clone(dst[at:])
		return dst, func(r *Reply) {
			n, whole := jsondoc.Int(text)
			switch {
			case !r.RESP3:
				r.Buf = append(r.Buf, text...)
			case whole:
				r.Int(n)
			default:
				r.Double(jsondoc.Float(text))
			}
		}, ""
	}
	e.reply = func(results []func(*Reply)) {
		if c.Reply.RESP3 {
			c.replyResults(results)
			return
		}
		var text Reply
		if p.Legacy {
			results[len(results)-1](&text)
			c.Reply.Bulk(text.Buf)
			return
		}
		text.Buf = append(text.Buf, '[')
		for i, one := range results {
			if i > 0 {
				text.Buf = append(text.Buf, ',')
			}
			if one == nil {
				text.Buf = append(text.Buf, "null"...)
			} else {
				one(&text)
			}
		}
		c.Reply.Bulk(append(text.Buf, ']'))
	}
	return c.editJSON(&e)
}

func runJSONToggle(c *Context) error {
	p, ok := c.path(2)
	if !ok {
		return nil
	}
	return c.editJSON(&jsonEdit{path: p, kinds: []jsondoc.Kind{jsondoc.Bool}, name: p.JSONPath, wrong: "not a bool", adds: 1,
		edit: func(dst, value []byte) ([]byte, func(*Reply), string) {
			now := string(value) == "false"
			return strconv.AppendBool(dst, now), func(r *Reply) {
				if p.Legacy {
					r.BulkString(strconv.FormatBool(now))
				} else {
					r.Int(oneIf(now))
				}
			}, ""
		}})
}

func runJSONStrAppend(c *Context) error {
	last := len(c.Args) - 1
	if last > 3 {
		c.Reply.Error(arityError(c.Spec.Name))
		return nil
	}
	at := 2
	if last == 2 { // no path
		at = len(c.Args)
	}
	p, ok := c.path(at)
	if !ok {
		return nil
	}
	more, ok := c.parseJSON(last)
	if !ok {
		return nil
	}
	if jsondoc.KindOf(more) != jsondoc.String {
		c.Reply.Error(jsonExpected("string", more))
		return nil
	}
	return c.editJSON(&jsonEdit{path: p, kinds: []jsondoc.Kind{jsondoc.String}, name: p.JSONPath, wrong: "not a string", adds: len(more),
		edit: func(dst, value []byte) ([]byte, func(*Reply), string) {
			length := len(jsondoc.Unquote(value)) + len(jsondoc.Unquote(more))
			return append(append(dst, value[:len(value)-1]...), more[1:]...), intResult(length), ""
		}})
}
