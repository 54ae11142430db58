package command

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/zankv/zankv/cdc/event"
)

const (
	errDigest       = "ERR must be exactly 16 hexadecimal characters"
	errDelEXOption  = "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE"
	errDelEXType    = "ERR Key should be of string type if conditions are specified"
	digestHexDigits = 16
)

// stringConditions are the commands that go with the conditions of SET.
var stringConditions = []*Spec{
	{Name: "delex", Syntax: "key [condition=(IFEQ ifeq-value|IFNE ifne-value|" +
		"IFDEQ ifdeq-digest:integer|IFDNE ifdne-digest:integer)]",
		Arity: -2, Flags: Write | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runDelEX,
		KeyAccess: "RW delete variable_flags", AccessFor: delexAccess,
		Summary: "Deletes a key, or a string whose value or digest meets a condition.",
		Since:   "8.4.0", Group: "string", Complexity: "O(N), N being the length of the string that is compared"},
	{Name: "digest", Syntax: "key",
		Arity: 2, Flags: ReadOnly | Fast, FirstKey: 1, LastKey: 1, KeyStep: 1, Scope: ScopeKeys, Run: runDigest,
		KeyAccess: "RO access", Summary: "Returns the XXH3 hash of a string, in hexadecimal digits.",
		Since: "8.4.0", Group: "string", Complexity: "O(N), N being the length of the string"},
}

// comparison is a condition of SET and DELEX on a string's present value.
type comparison struct {
	name   string
	digest bool // the operand is a digest
	equal  bool // the condition holds if value and operand are equal, else if they differ
}

var comparisons = []comparison{
	{name: "ifeq", equal: true}, {name: "ifne"},
	{name: "ifdeq", digest: true, equal: true}, {name: "ifdne", digest: true},
}

// comparisonNamed returns the comparison of an option, or nil.
func comparisonNamed(option []byte) *comparison {
	for i := range comparisons {
		if equalFold(option, comparisons[i].name) {
			return &comparisons[i]
		}
	}
	return nil
}

func hasComparison(args [][]byte) bool {
	return slices.ContainsFunc(args, func(arg []byte) bool { return comparisonNamed(arg) != nil })
}

// compare reports whether a condition holds for a key. An absent key differs from every operand.
// ok is false if an error was replied or returned.
func (c *Context) compare(key []byte, r *row, how *comparison, operand []byte) (holds, ok bool, err error) {
	equal := false
	switch {
	case !r.live:
	case r.wrongType():
		c.Reply.Error(ErrWrongType)
		return false, false, nil
	case how.digest && len(operand) != digestHexDigits:
		c.Reply.Error(errDigest)
		return false, false, nil
	case how.digest:
		digest, err := c.digest(key, r)
		if err != nil {
			return false, false, err
		}
		equal = equalFold(operand, digest)
	case r.size() == int64(len(operand)): // so a bitmap is loaded only if it is as short as an argument
		if ok, err := c.loadContent(key, r); !ok {
			return false, false, err
		}
		equal = bytes.Equal(r.Value, operand)
	}
	return equal == how.equal, true, nil
}

// digest returns the 64-bit XXH3 hash of a live string, in lower-case hexadecimal digits.
func (c *Context) digest(key []byte, r *row) (string, error) {
	if r.Type != event.TypeBitmap {
		return fmt.Sprintf("%016x", xxh3.Hash(r.Value)), nil
	}
	hash, done := xxh3.New(), int64(0)
	zerosUpTo := func(end int64) {
		for done < end {
			n, _ := hash.Write(zeros[:min(end-done, int64(len(zeros)))])
			done += int64(n)
		}
	}
	err := c.visitContent(key, r, 0, r.size(), func(at int64, part []byte) bool {
		zerosUpTo(at)
		n, _ := hash.Write(part)
		done += int64(n)
		return true
	})
	zerosUpTo(r.size())
	return fmt.Sprintf("%016x", hash.Sum64()), err
}

func runDigest(c *Context) error {
	r, ok, err := c.lookText(c.Args[1])
	if !ok {
		return err
	}
	if !r.live {
		c.Reply.Null()
		return nil
	}
	digest, err := c.digest(c.Args[1], r)
	if err == nil {
		c.Reply.BulkString(digest)
	}
	return err
}

func delexAccess(args [][]byte) string {
	if hasComparison(args[2:]) {
		return "RW delete"
	}
	return "RM delete"
}

func runDelEX(c *Context) error {
	if len(c.Args) == 2 {
		return runDel(c)
	}
	if len(c.Args) != 4 {
		c.Reply.Error(arityError(c.Spec.Name))
		return nil
	}
	key, how := c.Args[1], comparisonNamed(c.Args[2])
	r, err := c.look(key)
	switch {
	case err != nil:
		return err
	case !r.live:
		c.Reply.Int(0)
	case r.wrongType():
		c.Reply.Error(errDelEXType)
	case how == nil:
		c.Reply.Error(errDelEXOption)
	default:
		holds, ok, err := c.compare(key, r, how, c.Args[3])
		if !ok {
			return err
		}
		if !holds {
			c.Reply.Int(0)
			return nil
		}
		c.Reply.Int(1)
		c.emitDel(key, r)
	}
	return nil
}
