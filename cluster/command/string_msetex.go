package command

import "math"

const (
	errMSetEXKeys  = "ERR invalid numkeys value"
	errMSetEXPairs = "ERR wrong number of key-value pairs"
)

// msetexOptions returns the index of the first option of MSETEX, behind its pairs. problem is the
// error to reply, or "".
func msetexOptions(args [][]byte) (at int, problem string) {
	n, ok := ParseInt(args[1])
	switch {
	case !ok || n < 1 || n > math.MaxInt32:
		return 0, errMSetEXKeys
	case 2*n > int64(len(args)-2):
		return 0, errMSetEXPairs
	}
	return 2 + 2*int(n), ""
}

func msetexHasCondition(args [][]byte) bool {
	at, problem := msetexOptions(args)
	return problem == "" && (hasWord(args[at:], "nx") || hasWord(args[at:], "xx"))
}

func runMSetEX(c *Context) error {
	end, problem := msetexOptions(c.Args)
	if problem != "" {
		c.Reply.Error(problem)
		return nil
	}
	o, ok := c.setOptions(end, forMSet)
	if !ok {
		return nil
	}
	expireAt, ok := c.expireTime(&o)
	if !ok {
		return nil
	}
	for i := 2; i < end && (o.nx || o.xx); i += 2 {
		r, err := c.look(c.Args[i])
		if err != nil {
			return err
		}
		if !o.allows(r) {
			c.Reply.Int(0)
			return nil
		}
	}
	for i := 2; i < end; i += 2 {
		r, err := c.look(c.Args[i])
		if err != nil {
			return err
		}
		if o.keepTTL {
			c.emitSetKeepTTL(c.Args[i], c.Args[i+1], r)
		} else {
			c.emitSet(c.Args[i], c.Args[i+1], r, expireAt)
		}
	}
	c.Reply.Int(1)
	return nil
}
